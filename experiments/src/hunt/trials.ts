/** Starts the runs of a hunt, as many at a time as its jobs and its budget allow. */
import type { RunRecord } from '@skep/contract';
import type { Course } from '../plan/hunt/scenario-text.ts';
import type { Style } from '../plan/hunt/timelines.ts';
import type { Roles } from './roles.ts';

export interface Trial extends Course {
  /**
   * `control` has no faults, but is as long as the smallest failing run. `alone` repeats a run without other runs beside it. `old` has
   * the faults of a finding, but only the old version.
   */
  readonly phase: 'baseline' | Style | 'control' | 'alone' | 'shrink' | 'confirm' | 'old';
  /** Counted from 1. The baseline and the runs of the search share one count. Each other phase has its own. */
  readonly number: number;
  /** See `ScenarioPlan.mayGuess`. */
  readonly mayGuess?: boolean;
}

export interface TrialResult extends Trial {
  readonly record: RunRecord;
  /** The bundle. Only a run that did not pass has one. */
  readonly bundle?: string | undefined;
  readonly roles?: Roles;
  readonly wasOverloaded?: boolean;
}

/** True for the runs that look for a failure, and false for those that examine one. */
export const isSearch = ({ phase }: Trial): boolean =>
  ['baseline', 'series', 'long', 'random', 'update'].includes(phase);

export interface TrialPort {
  /** Rejects if `signal` aborts, unless the run has already ended. */
  run(trial: Trial, signal: AbortSignal): Promise<TrialResult>;
  /** The number of trials that may run at the same time now. */
  jobs(): number;
  /** Whether this trial fits into the hunt's budget, beside those that are running. @default true */
  canAfford?(trial: Trial): boolean;
}

export class BudgetSpent extends Error {}

interface Batch {
  /** Gets the results in the order of their trials. It returns true to end the batch. */
  take?(result: TrialResult): boolean;
  /** Gets each result when its run ends, even before `take` gets an earlier one. It returns true to end the batch. */
  endsAtOnce?(result: TrialResult): boolean;
  /** No trial starts while a result for which this is true waits for an earlier one. */
  isEnough?(result: TrialResult): boolean;
  /** Trials start only while this is true. */
  goesOn?(): boolean;
  readonly jobs?: number;
}

/** A trial whose programs fail at their start is repeated this often, because its timeline has not been tried. */
const MAX_RESTARTS = 2;

interface Listener {
  /**
   * Gets the result of every trial once. If runs are repeatable, it gets them in order and only until a batch ends, so
   * that the hunt does not depend on the number of jobs.
   */
  onResult(result: TrialResult): void;
  /** Offers to repeat a trial after a failed start. If it returns true, `onResult` does not get this result. */
  takesRestart(result: TrialResult): boolean;
}

export class Trials {
  readonly #port: TrialPort;
  readonly #isRepeatable: boolean;
  readonly #listener: Listener;
  readonly #counts = new Map<Trial['phase'], number>();

  constructor(port: TrialPort, isRepeatable: boolean, listener: Listener) {
    this.#port = port;
    this.#isRepeatable = isRepeatable;
    this.#listener = listener;
  }

  /** The number of trials that `numbered` has given out for this phase. */
  count(phase: Trial['phase']): number {
    return this.#counts.get(phase) ?? 0;
  }

  /** A trial gets its number only when it starts. */
  *numbered(phase: Trial['phase'], trials: readonly Course[], mayGuess = false): Generator<Trial> {
    for (const { timeline, forMs, stages } of trials) {
      this.#counts.set(phase, this.count(phase) + 1);
      yield { phase, number: this.count(phase), timeline, forMs, stages, ...(mayGuess && { mayGuess }) };
    }
  }

  copies(phase: Trial['phase'], trial: Course, length: number, mayGuess = false): Generator<Trial> {
    return this.numbered(phase, Array<typeof trial>(length).fill(trial), mayGuess);
  }

  async #perform(trial: Trial, signal: AbortSignal, goesOn: Batch['goesOn']): Promise<TrialResult> {
    for (let restarts = 0; ; restarts++) {
      const result = await this.#port.run(trial, signal);
      if (result.record.failedStart === undefined || restarts === MAX_RESTARTS) return result;
      const isAllowed = !signal.aborted && goesOn?.() !== false && this.#port.canAfford?.(trial) !== false;
      if (!isAllowed || !this.#listener.takesRestart(result)) return result;
    }
  }

  /**
   * Runs trials until a result ends the batch. Returns that result, and cancels the other trials. Rejects with
   * `BudgetSpent` if the next trial does not fit into the budget.
   */
  async run(trials: Iterable<Trial>, batch: Batch = {}): Promise<TrialResult | undefined> {
    const { take, endsAtOnce, isEnough, goesOn, jobs = Infinity } = batch;
    const cancel = new AbortController();
    const waiting = trials[Symbol.iterator]();
    const running = new Map<Trial, Promise<[Trial, PromiseSettledResult<TrialResult>]>>();
    /** The trials that `take` has not got yet, in order. Those that have ended have their result. */
    const untaken = new Map<Trial, TrialResult | undefined>();
    /** The next trial, while it waits for the others to leave some of their budget unused. */
    let unaffordable: Trial | undefined;
    const mayStart = () =>
      running.size < Math.min(jobs, this.#port.jobs()) &&
      goesOn?.() !== false &&
      !untaken.values().some((result) => result && isEnough?.(result));
    const startTrials = () => {
      while (mayStart()) {
        const trial: Trial | undefined = unaffordable ?? waiting.next().value;
        if (trial === undefined) break;
        unaffordable = this.#port.canAfford?.(trial) === false ? trial : undefined;
        if (unaffordable && running.size === 0) throw new BudgetSpent();
        if (unaffordable) break;
        const outcome = Promise.allSettled([this.#perform(trial, cancel.signal, goesOn)]);
        running.set(
          trial,
          outcome.then(([settled]) => [trial, settled]),
        );
        untaken.set(trial, undefined);
      }
    };
    const receive = (result: TrialResult) => {
      this.#listener.onResult(result);
      return endsAtOnce?.(result);
    };
    try {
      for (;;) {
        startTrials();
        if (running.size === 0) return undefined;
        const [ended, settled] = await Promise.race(running.values());
        running.delete(ended);
        if (settled.status === 'rejected') throw settled.reason;
        untaken.set(ended, settled.value);
        if (!this.#isRepeatable && receive(settled.value)) return settled.value;
        for (const [trial, result] of untaken) {
          if (result === undefined) break;
          untaken.delete(trial);
          if (this.#isRepeatable && receive(result)) return result;
          if (take?.(result)) return result;
        }
      }
    } finally {
      cancel.abort();
      // A run can fail just before it is cancelled, and that may be the only time that its failure shows.
      for (const [, settled] of await Promise.all(running.values()))
        if (settled.status === 'fulfilled' && !this.#isRepeatable) this.#listener.onResult(settled.value);
    }
  }
}
