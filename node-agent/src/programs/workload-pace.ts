/**
 * Decides when a node starts the next operation of a workload. It does no I/O.
 *
 * During the faults and the recovery, the user's `rate` decides. Before and after them, Skep needs some operations of its
 * own, such as a final read. A node runs those one at a time, because a slow store could never catch up with a fixed rate.
 */
import type { WorkloadState } from '@skep/contract';

export type Kind = 'add' | 'read';

/** While this many operations of a kind are open, a node starts another one only if the newest is overdue. */
const busyAt = { add: 3, read: 1 };
/** The limit during faults. It ends with them, because the open operations may never get an answer. */
const maxOpen = { add: 10, read: 4 };
/** During faults, an operation is overdue after `minMs`. Otherwise that takes some times its usual time, if that is known. */
const overdue = { minMs: 1_000, usualTimes: 3, unknownMs: 5_000 };
/** The number of recent answers that give the usual time. Their median ignores the few that a fault has held up. */
const RECENT_ANSWERS = 9;
/** The pause before a node repeats an operation that it still needs. A shard accepts only some values. */
const pauseMs = { add: 200, read: 500 };

export interface Demand {
  readonly phase: WorkloadState['phase'];
  /** An operation from before this time does not hold up one that is needed, because it may hang for ever. */
  readonly phaseSinceMs: number;
  /** Whether Skep needs an answer in this phase. Otherwise the node only follows the rate. */
  readonly isNeeded: boolean;
  /** The time between two operations at the user's rate. */
  readonly intervalMs: number;
}

/** The operations of one kind on one node. */
export class Pace {
  readonly #kind: Kind;
  /** When each open operation began, oldest first. */
  readonly #openSinceMs: number[] = [];
  #recentMs: number[] = [];
  #lastStartMs = -Infinity;
  #lastEnd = { atMs: -Infinity, tookMs: 0 };

  constructor(kind: Kind) {
    this.#kind = kind;
  }

  /** The time from which the next operation may start. It can change with each start and each end. */
  dueAtMs(demand: Demand): number {
    const { isNeeded, intervalMs, phaseSinceMs } = demand;
    if (!isNeeded) return Math.max(this.#lastStartMs + intervalMs, this.#roomAtMs(demand));
    if (this.#lastStartMs < phaseSinceMs) return -Infinity;
    // A read may be costly for the store, so the node leaves it as much time again for its own work.
    const { atMs, tookMs } = this.#lastEnd;
    const afterPauseMs = atMs + Math.max(pauseMs[this.#kind], this.#kind === 'read' ? tookMs : 0);
    return Math.max(Math.min(afterPauseMs, this.#lastStartMs + intervalMs), this.#roomAtMs(demand));
  }

  /** How long the next operation has been due at the user's rate, if only the open ones keep it from starting. Otherwise 0. */
  heldMs(demand: Demand, nowMs: number): number {
    if (demand.isNeeded || this.#roomAtMs(demand) <= nowMs) return 0;
    return Math.max(0, nowMs - this.#lastStartMs - demand.intervalMs);
  }

  start(nowMs: number): void {
    this.#openSinceMs.push(nowMs);
    this.#lastStartMs = nowMs;
  }

  /** `startMs` is the argument of its `start`. */
  end(startMs: number, nowMs: number, hasSucceeded: boolean): void {
    this.#openSinceMs.splice(this.#openSinceMs.indexOf(startMs), 1);
    const tookMs = nowMs - startMs;
    if (startMs === this.#lastStartMs) this.#lastEnd = { atMs: nowMs, tookMs: hasSucceeded ? tookMs : 0 };
    if (hasSucceeded) this.#recentMs = [...this.#recentMs, tookMs].slice(-RECENT_ANSWERS);
  }

  #roomAtMs({ phase, phaseSinceMs }: Demand): number {
    const kind = this.#kind;
    if (phase === 'faults') {
      const { length } = this.#openSinceMs;
      if (length < busyAt[kind]) return -Infinity;
      return length < maxOpen[kind] ? this.#openSinceMs.at(-1)! + overdue.minMs : Infinity;
    }
    const open = this.#openSinceMs.filter((startMs) => startMs >= phaseSinceMs);
    const extra = open.length - (phase === 'recovery' ? busyAt[kind] : 1);
    // Each further operation waits twice as long. Otherwise a store that has fallen behind would never catch up.
    return extra < 0 ? -Infinity : open.at(-1)! + this.#overdueMs * 2 ** extra;
  }

  get #overdueMs(): number {
    const sorted = this.#recentMs.toSorted((one, other) => one - other);
    const usualMs = sorted[Math.floor((sorted.length - 1) / 2)];
    return usualMs === undefined ? overdue.unknownMs : Math.max(overdue.minMs, overdue.usualTimes * usualMs);
  }
}
