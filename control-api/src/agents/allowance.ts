/**
 * A rate limiter with one token bucket per machine. A machine that exceeds its limit does not affect other
 * machines, including its own replacement.
 */
import type { MachineId } from '@skep/contract';
import type { Clock } from '@skep/host';
import { type Rate, TokenBucket } from '@skep/host/timing';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import { machineKey } from '../decisions/state/rows.ts';

/** A bucket can go negative, but by no more than it refills in this time. */
const MAX_DEBT_SECONDS = 30;

type RateOf = (record: ClusterRecord, machine: MachineId) => Rate;

export class Allowance {
  readonly #clock: Clock;
  readonly #rateOf: RateOf;
  readonly #buckets = new WeakMap<ClusterRecord, Map<string, TokenBucket>>();

  constructor(clock: Clock, rate: Rate | RateOf) {
    this.#clock = clock;
    this.#rateOf = typeof rate === 'function' ? rate : () => rate;
  }

  /** Returns the machine's balance, which is negative if it has overspent. */
  left(record: ClusterRecord, machine: MachineId): number {
    return this.#bucketOf(record, machine).available(this.#clock.now());
  }

  spend(record: ClusterRecord, machine: MachineId, amount: number): void {
    const maxAmount = this.left(record, machine) + MAX_DEBT_SECONDS * this.#rateOf(record, machine).perSecond;
    this.#bucketOf(record, machine).spend(Math.min(amount, maxAmount), this.#clock.now());
  }

  #bucketOf(record: ClusterRecord, machine: MachineId): TokenBucket {
    const buckets = this.#buckets.get(record) ?? new Map<string, TokenBucket>();
    const key = machineKey(machine.slot, machine.generation);
    const bucket = buckets.get(key) ?? new TokenBucket(this.#rateOf(record, machine), this.#clock.now());
    this.#buckets.set(record, buckets.set(key, bucket));
    return bucket;
  }
}
