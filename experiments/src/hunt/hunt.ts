/** Searches for faults that break a scenario, shrinks them and confirms the result. It performs no I/O itself. */
import type { RunRecord } from '@skep/contract';
import { stepsFrom } from './shrink.ts';
import { type Symptom, symptomsOf } from './symptoms.ts';
import { type HuntPlan, Targets, type TimedFault } from './targets.ts';
import { randomFaults, singleFaults } from './timelines.ts';

export interface Trial {
  readonly phase: 'baseline' | 'single' | 'random' | 'shrink' | 'confirm';
  /** Counted from 1. The baseline, the single faults and the random timelines share one count. */
  readonly number: number;
  readonly faults: readonly TimedFault[];
}

export interface TrialResult extends Trial {
  readonly record: RunRecord;
  /** The bundle. Only a run that did not pass has one. */
  readonly bundle?: string | undefined;
  readonly wasOverloaded?: boolean;
}

export interface Finding {
  /** The number of the run that found it. */
  readonly foundInRun: number;
  /** The smallest failing run so far. */
  run: TrialResult;
  symptom: Symptom;
  /** Absent until the reruns are done. */
  reruns?: { readonly failed: number; readonly of: number };
  /** The number of runs of the search that showed it. */
  alarms: number;
}

export interface HuntPort {
  /** Rejects if `signal` aborts. It is called for up to `jobs` trials at a time. */
  run(trial: Trial, signal: AbortSignal): Promise<TrialResult>;
  /** Receives the results in the order of their trials. */
  onResult(result: TrialResult): void;
  /** Called for a new finding, and after each change of it. */
  onFinding(finding: Finding): void;
  /** Monotonic milliseconds. */
  now(): number;
}

export interface HuntOptions {
  /** Chooses the timelines. */
  readonly seed: string;
  /** Max runs of the search, with the baseline. */
  readonly runs: number;
  /** The search starts no run after this time. */
  readonly forMs: number;
  readonly jobs: number;
  readonly keepsGoing: boolean;
  /** True if a run with the same seed always has the same result. */
  readonly isRepeatable: boolean;
}

/** Shrinking starts no run after this time, so that its last run usually ends within 10 minutes. */
const MAX_SHRINK_MS = 8.5 * 60_000;
const RERUNS = 5;

export class Hunt {
  readonly findings: Finding[] = [];
  /** The runs of the search, without those that shrink and confirm. */
  readonly results: TrialResult[] = [];
  /** The runs that show a mistake in the test itself, such as a client that crashes. */
  readonly broken: TrialResult[] = [];
  targets: Targets;
  readonly #port: HuntPort;
  readonly #options: HuntOptions;

  constructor(plan: HuntPlan, port: HuntPort, options: HuntOptions) {
    this.targets = new Targets(plan);
    this.#port = port;
    this.#options = options;
  }

  /** If this rejects, the fields keep what it has found so far. */
  async run(): Promise<void> {
    const { runs, forMs, keepsGoing } = this.#options;
    const endMs = this.#port.now() + forMs;
    await this.#each([{ phase: 'baseline', number: 1, faults: [] }], (result) => {
      this.results.push(result);
    });
    const baseline = this.results[0]!;
    if (baseline.record.verdict !== 'passed') {
      this.broken.push(baseline);
      return;
    }
    this.targets = new Targets(this.targets.plan, baseline.record.startupMs);
    for (;;) {
      const alarm = await this.#each(this.#search(runs), (result) => this.#judge(result), endMs);
      if (alarm === undefined) return;
      for (const finding of this.findings.filter(({ reruns }) => !reruns)) {
        const failing = await this.#shrink(finding);
        await this.#confirm(finding, failing);
      }
      if (!keepsGoing) return;
    }
  }

  *#search(runs: number): Generator<Trial> {
    const { seed } = this.#options;
    const singles = singleFaults(this.targets, seed);
    for (let number = this.results.length + 1; number <= runs; number++) {
      // Run 1 is the baseline.
      const index = number - 2;
      const single = singles[index];
      const faults = single ?? randomFaults(this.targets, seed, index - singles.length);
      yield { phase: single ? 'single' : 'random', number, faults };
    }
  }

  /** Returns true if the run shows something new. */
  #judge(result: TrialResult): boolean {
    this.results.push(result);
    const symptoms = symptomsOf(result.record, this.targets);
    if (symptoms.some(({ isOutside }) => isOutside)) {
      this.broken.push(result);
      return true;
    }
    const known = this.findings.filter(({ symptom }) => symptoms.some(({ key }) => key === symptom.key));
    for (const finding of known) finding.alarms += 1;
    // The later failures of a run often follow from its first one.
    const [symptom] = symptoms;
    if (symptom === undefined || known.some((each) => each.symptom.key === symptom.key)) return false;
    this.findings.push({ foundInRun: result.number, run: result, symptom, alarms: 1 });
    this.#port.onFinding(this.findings.at(-1)!);
    return true;
  }

  #shows(finding: Finding, { record }: TrialResult): Symptom | undefined {
    return symptomsOf(record, this.targets).find(({ key }) => key === finding.symptom.key);
  }

  #update(finding: Finding, run: TrialResult, reruns?: Finding['reruns']): void {
    Object.assign(finding, { run, symptom: this.#shows(finding, run), reruns });
    this.#port.onFinding(finding);
  }

  /** Returns the failing runs, from the first to the smallest. */
  async #shrink(finding: Finding): Promise<TrialResult[]> {
    const endMs = this.#port.now() + MAX_SHRINK_MS;
    const failing = [finding.run];
    const tried = new Set<string>();
    for (;;) {
      const steps = stepsFrom(this.targets, finding.run.faults, finding.symptom.atMs).filter(
        ({ id }) => !tried.has(id),
      );
      const first = tried.size + 1;
      const trials = steps.map(
        ({ faults }, index): Trial => ({ phase: 'shrink', number: first + index, faults }),
      );
      const isFailing = (result: TrialResult) => {
        tried.add(steps[result.number - first]!.id);
        return this.#shows(finding, result);
      };
      const smaller = await this.#each(trials, isFailing, endMs);
      if (smaller === undefined) return failing;
      failing.push(smaller);
      this.#update(finding, smaller);
    }
  }

  /** Repeats the smallest timeline. If it rarely fails, tries one from the middle of the shrinking, then the original. */
  async #confirm(finding: Finding, failing: readonly TrialResult[]): Promise<void> {
    const of = this.#options.isRepeatable ? 1 : RERUNS;
    let best = { run: failing.at(-1)!, failed: -1 };
    const middle = failing[Math.floor((failing.length - 1) / 2)]!;
    for (const run of new Set([best.run, middle, failing[0]!])) {
      const { faults } = run;
      const trials = Array.from(
        { length: of },
        (_, index): Trial => ({ phase: 'confirm', number: index + 1, faults }),
      );
      let failed = 0;
      await this.#each(trials, (result) => {
        if (this.#shows(finding, result)) failed += 1;
      });
      if (failed > best.failed) best = { run, failed };
      if (failed > of / 2) break;
    }
    this.#update(finding, best.run, { failed: best.failed, of });
  }

  /**
   * Runs `jobs` trials at a time, until `take` returns true for a result. Returns that result, and cancels the later
   * trials. `take` gets the results in the order of the trials, so the outcome does not depend on `jobs`.
   * No trial starts after `endMs`.
   */
  async #each(
    trials: Iterable<Trial>,
    take: (result: TrialResult) => unknown,
    endMs = Infinity,
  ): Promise<TrialResult | undefined> {
    const cancel = new AbortController();
    const waiting = trials[Symbol.iterator]();
    const running: Promise<PromiseSettledResult<TrialResult>[]>[] = [];
    try {
      for (;;) {
        while (running.length < this.#options.jobs && this.#port.now() < endMs) {
          const { value } = waiting.next();
          if (value === undefined) break;
          running.push(Promise.allSettled([this.#port.run(value, cancel.signal)]));
        }
        const [settled] = (await running.shift()) ?? [];
        if (settled === undefined) return undefined;
        if (settled.status === 'rejected') throw settled.reason;
        this.#port.onResult(settled.value);
        if (take(settled.value)) return settled.value;
      }
    } finally {
      cancel.abort();
      await Promise.all(running);
    }
  }
}
