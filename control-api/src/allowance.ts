/**
 * A rate limiter with one token bucket per machine. A machine that exceeds its limit does not affect other
 * machines, including its own replacement.
 */
import type { MachineId } from '@skep/contract';
import type { Clock } from '@skep/p2p-core/host';
import type { ClusterRecord } from './cluster-record.ts';
import { machineKey } from './decisions/rows.ts';

export interface AllowanceOptions {
  readonly perSecond: number;
  readonly max: number;
}

/** A bucket can go negative, but by no more than it refills in this time. */
const maxDebtSeconds = 30;

export class Allowance {
  readonly #clock: Clock;
  readonly #options: AllowanceOptions;
  /** Each machine's balance and the time of its last update. */
  readonly #left = new WeakMap<
    ClusterRecord,
    Map<string, { readonly amount: number; readonly atMs: number }>
  >();

  constructor(clock: Clock, options: AllowanceOptions) {
    this.#clock = clock;
    this.#options = options;
  }

  /** Returns the machine's balance, which is negative if it has overspent. */
  left(record: ClusterRecord, { slot, generation }: MachineId): number {
    const { perSecond, max } = this.#options;
    const known = this.#left.get(record)?.get(machineKey(slot, generation));
    if (known === undefined) return max;
    return Math.min(max, known.amount + ((this.#clock.now() - known.atMs) / 1_000) * perSecond);
  }

  spend(record: ClusterRecord, machine: MachineId, amount: number): void {
    const machines = this.#left.get(record) ?? new Map();
    this.#left.set(record, machines);
    const min = -maxDebtSeconds * this.#options.perSecond;
    const left = { amount: Math.max(min, this.left(record, machine) - amount), atMs: this.#clock.now() };
    machines.set(machineKey(machine.slot, machine.generation), left);
  }
}
