/** The port through which services shape the network in the kernel. kernel-network.ts implements it. */

import type { Conditions, KernelFacts } from '@skep/contract';

/** The rules in the node's own network namespace. */
export interface KernelTarget {
  readonly facts: KernelFacts;
  /** Resolves if the rules stop working, or if any call below fails. */
  readonly lost: Promise<Error>;
  setConditions(conditions: Conditions): Promise<void>;
  counters(): Promise<Counters>;
  /** Without power, the node sends and receives nothing. */
  setPower(hasPower: boolean): Promise<void>;
  /** Replaces the address at which other nodes reach this one. */
  moveTo(address: string): Promise<void>;
}

/** The bytes since the machine started, by the address of the other end. */
export interface Counters extends Record<'sent' | 'received', Record<string, number>> {
  /** Whether the queue that delays packets without netem has ever dropped one. */
  readonly hasOverflowed?: boolean;
  /** How many packets have left that queue how late. See `NodeTraffic`. */
  readonly lateness?: number[];
}
