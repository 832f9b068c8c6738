/**
 * Explores the interleavings of concurrent actors. Each external call waits at a gate, and a schedule chooses
 * which gate opens next. Tests try either all schedules, depth first, or a seeded random sample.
 */
import type { Clock } from '@skep/host';

export interface Gates {
  /** Resolves when the schedule selects this step. `tag` names the kind of step. */
  pass(tag: string): Promise<void>;
  /** Lets the schedule choose a number from 0 to `count - 1`. */
  choose(count: number): number;
  readonly clock: Clock;
}

export interface Schedule {
  /** Shown in failures so that the run can be reproduced. */
  readonly name: string;
  /** Selects one of `count` options for choice number `index`. */
  readonly choose: (index: number, count: number) => number;
}

/** The number of options at each choice of a run. */
export interface RunTrace {
  readonly counts: readonly number[];
}

interface Waiting {
  readonly tag: string;
  readonly open: () => void;
}

interface Due {
  readonly atMs: number;
  readonly callback: () => void;
}

const WALL_ORIGIN_MS = 1_800_000_000_000;
/** Size of a time jump. It exceeds a launch's time limit (25 s) plus `MARGIN_MS` (30 s). */
const JUMP_MS = 60_000;
const MAX_STEPS = 2_000;

export class InterleavedWorld implements Gates {
  readonly #schedule: Schedule;
  readonly #counts: number[] = [];
  readonly #waiting: Waiting[] = [];
  readonly #timers = new Set<Due>();
  #jumpsLeft: number;
  #nowMs = 0;

  readonly clock: Clock = {
    now: () => this.#nowMs,
    wallTime: () => WALL_ORIGIN_MS + this.#nowMs,
    setTimer: (delayMs, callback) => {
      const due = { atMs: this.#nowMs + Math.max(0, delayMs), callback };
      this.#timers.add(due);
      return { cancel: () => this.#timers.delete(due) };
    },
  };

  /**
   * Time normally advances only when no actor is at a gate. To simulate a stalled actor, the schedule may
   * also advance it up to `jumps` times while an actor waits.
   */
  constructor(schedule: Schedule, { jumps }: { jumps: number }) {
    this.#schedule = schedule;
    this.#jumpsLeft = jumps;
  }

  pass(tag: string): Promise<void> {
    return new Promise((open) => this.#waiting.push({ tag, open }));
  }

  choose(count: number): number {
    if (count === 1) return 0;
    this.#counts.push(count);
    return this.#schedule.choose(this.#counts.length - 1, count);
  }

  /** Runs until the actors have finished and all timers have fired. */
  async run(actors: readonly Promise<unknown>[]): Promise<RunTrace> {
    let isDone = false;
    const done = Promise.all(actors).finally(() => {
      isDone = true;
    });
    // Avoid an unhandled rejection. `done` is awaited after the loop.
    done.catch(() => undefined);
    for (let steps = 0; ; steps++) {
      await settle();
      if (isDone && this.#waiting.length === 0 && this.#timers.size === 0) break;
      if (steps > MAX_STEPS) throw new Error('the actors exceeded the step limit');
      this.#step();
    }
    await done;
    return { counts: this.#counts };
  }

  #step(): void {
    // RunInstances has a timeout, so time cannot jump during it. Any other step may be arbitrarily slow.
    const mayJump =
      this.#jumpsLeft > 0 && this.#waiting.length > 0 && !this.#waiting.some(({ tag }) => tag === 'run');
    const chosen = this.#waiting.length === 0 ? 0 : this.choose(this.#waiting.length + (mayJump ? 1 : 0));
    if (chosen < this.#waiting.length) {
      this.#waiting.splice(chosen, 1)[0]!.open();
      return;
    }
    if (this.#waiting.length === 0) {
      this.#fire();
      return;
    }
    this.#jumpsLeft -= 1;
    const untilMs = this.#nowMs + JUMP_MS;
    while ([...this.#timers].some(({ atMs }) => atMs <= untilMs)) this.#fire();
    this.#nowMs = untilMs;
  }

  #fire(): void {
    const [next] = [...this.#timers].sort((one, other) => one.atMs - other.atMs);
    if (next === undefined) throw new Error('deadlock: no gate or timer is pending');
    this.#timers.delete(next);
    this.#nowMs = Math.max(this.#nowMs, next.atMs);
    next.callback();
  }
}

/** Calls `run` once for every possible schedule. Returns the number of schedules. */
export async function exploreAll(run: (schedule: Schedule) => Promise<RunTrace>): Promise<number> {
  let choices: number[] = [];
  for (let runs = 1; ; runs++) {
    const tried = choices;
    const { counts } = await run(replay(tried));
    const taken = counts.map((_, index) => tried[index] ?? 0);
    const last = counts.findLastIndex((count, index) => taken[index]! + 1 < count);
    if (last < 0) return runs;
    choices = [...taken.slice(0, last), taken[last]! + 1];
  }
}

/** A schedule that follows `choices` and then always takes the first option. */
function replay(choices: readonly number[]): Schedule {
  return { name: JSON.stringify(choices), choose: (index) => choices[index] ?? 0 };
}

export function randomSchedule(seed: number): Schedule {
  let state = seed;
  return {
    name: `seed ${seed}`,
    choose: (_, count) => {
      state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
      return Math.floor((state / 2 ** 32) * count);
    },
  };
}

function settle(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
