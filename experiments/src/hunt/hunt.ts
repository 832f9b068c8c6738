/** Searches for faults that break a scenario, shrinks them and confirms the result. It performs no I/O itself. */
import type { RunRecord } from '@skep/contract';
import type { Roles } from './roles.ts';
import { stepsFrom } from './shrink.ts';
import { type Symptom, symptomsOf } from './symptoms.ts';
import { type HuntPlan, Targets, type Timed } from './targets.ts';
import { baselineTimeline, type Style, timelineOf } from './timelines.ts';

export interface Trial {
  /** `control` has no faults, but is as long as a failing run. `alone` repeats a run without other runs beside it. */
  readonly phase: 'baseline' | Style | 'control' | 'alone' | 'shrink' | 'confirm';
  /** Counted from 1. The baseline and the runs of the search share one count. Each other phase has its own. */
  readonly number: number;
  readonly timeline: readonly Timed[];
  /** The min length of the run. */
  readonly forMs?: number | undefined;
}

export interface TrialResult extends Trial {
  readonly record: RunRecord;
  /** The bundle. Only a run that did not pass has one. */
  readonly bundle?: string | undefined;
  readonly roles?: Roles;
  readonly wasOverloaded?: boolean;
}

export interface Finding {
  /** The number of the run that found it. */
  readonly foundInRun: number;
  /** The best failing run so far. */
  run: TrialResult;
  symptom: Symptom;
  /** Absent until the reruns are done. */
  reruns?: Reruns | undefined;
  /** The number of runs of the search that showed it. */
  alarms: number;
  /** True if a run of the same length fails without faults. */
  needsNoFault: boolean;
}

interface Reruns {
  readonly failed: number;
  readonly of: number;
}

export interface HuntPort {
  /** Rejects if `signal` aborts. */
  run(trial: Trial, signal: AbortSignal): Promise<TrialResult>;
  /** The number of trials that may run at the same time now. */
  jobs(): number;
  /** Whether this trial fits into the hunt's budget, beside those that are running. @default true */
  canAfford?(trial: Trial): boolean;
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
  readonly keepsGoing: boolean;
  /** True if a run with the same seed always has the same result. */
  readonly isRepeatable: boolean;
  /** True if runs share computers whose load is unknown. */
  readonly hidesLoad?: boolean | undefined;
  /** Limits shrinking by its number of runs instead of its time, for machines that need minutes to start. */
  readonly shrinkRuns?: number | undefined;
}

class BudgetSpent extends Error {}

/** Shrinking tries no new timeline after this time. */
const MAX_SHRINK_MS = 3 * 60_000;
const RERUNS = 5;
/** A finding must fail in this many of its reruns, or the hunt looks for a better timeline. */
const RELIABLE_RERUNS = 4;
/** A smaller timeline must fail this many more times in a row. One failure can be luck, such as hitting the leader. */
const PROOFS = 2;
/** The hunt gives up on making a failure repeat after this many alarms. */
const MAX_INVESTIGATIONS = 3;
/** The control runs this much longer than the failing run, which may have ended at its failure. */
const CONTROL_MARGIN_MS = 2_000;

const repeats = ({ reruns }: Finding) => reruns !== undefined && reruns.failed > reruns.of / 2;

export class Hunt {
  readonly findings: Finding[] = [];
  /** The runs of the search, without those that examine a failure. */
  readonly results: TrialResult[] = [];
  /** The failed runs that others may have slowed down, and whose timeline did not fail when it ran alone. */
  readonly dismissed: TrialResult[] = [];
  targets: Targets;
  /** True if the hunt ended because it could not afford its next run. */
  isBudgetSpent = false;
  readonly #port: HuntPort;
  readonly #options: HuntOptions;
  readonly #counts = new Map<Trial['phase'], number>();

  constructor(plan: HuntPlan, port: HuntPort, options: HuntOptions) {
    this.targets = new Targets(plan);
    this.#port = port;
    this.#options = options;
  }

  /** If this rejects, the fields keep what it has found so far. */
  async run(): Promise<void> {
    try {
      await this.#hunt();
    } catch (error) {
      if (!(error instanceof BudgetSpent)) throw error;
      this.isBudgetSpent = true;
    }
  }

  async #hunt(): Promise<void> {
    const endMs = this.#port.now() + this.#options.forMs;
    const goesOn = () => this.#port.now() < endMs;
    const first: Trial = { phase: 'baseline', number: 1, timeline: baselineTimeline(this.targets) };
    const baseline = (await this.#each([first], () => true))!;
    this.results.push(baseline);
    if (baseline.record.verdict !== 'passed') return;
    this.targets = new Targets(this.targets.plan, baseline.record.startupMs, baseline.roles?.metrics);
    for (;;) {
      const alarm = await this.#each(this.#search(), (result) => this.#isAlarm(result), { goesOn });
      if (alarm === undefined) return;
      if (await this.#comesFromOverload(alarm)) this.dismissed.push(alarm);
      else await this.#investigate(alarm);
      if (this.findings.some(repeats) && !this.#options.keepsGoing) return;
    }
  }

  /** An alarm cancels the other runs, so the search later begins again with those that have no result. */
  *#search(): Generator<Trial> {
    const done = new Set(this.results.map(({ number }) => number));
    for (let number = 2; number <= this.#options.runs; number++)
      if (!done.has(number)) yield { number, ...timelineOf(this.targets, this.#options.seed, number - 2) };
  }

  /** Returns true if the run shows a new failure, or one that has not repeated so far. */
  #isAlarm(result: TrialResult): boolean {
    this.results.push(result);
    for (const finding of this.findings) if (this.#shows(result, finding.symptom)) finding.alarms += 1;
    const symptom = this.#firstSymptom(result);
    const known = this.findings.find((each) => each.symptom.key === symptom?.key);
    if (known === undefined) return symptom !== undefined;
    return !repeats(known) && known.alarms <= MAX_INVESTIGATIONS;
  }

  /** The later failures of a run often follow from its first one. */
  #firstSymptom({ record }: TrialResult): Symptom | undefined {
    return symptomsOf(record, this.targets)[0];
  }

  #shows({ record }: TrialResult, symptom: Symptom): Symptom | undefined {
    return symptomsOf(record, this.targets).find(({ key }) => key === symptom.key);
  }

  /** Other runs can starve a correct program. Its failure then counts only if it also happens alone. */
  async #comesFromOverload(failed: TrialResult): Promise<boolean> {
    const mayHaveStarved = this.#options.hidesLoad
      ? this.#firstSymptom(failed)?.dependsOnTime
      : failed.wasOverloaded;
    if (!mayHaveStarved || !failed.record.wasShared) return false;
    const isFailure = ({ record }: TrialResult) => record.verdict === 'failed';
    return (await this.#each(this.#copies('alone', failed, PROOFS), isFailure, { jobs: 1 })) === undefined;
  }

  async #investigate(alarm: TrialResult): Promise<void> {
    const symptom = this.#firstSymptom(alarm)!;
    let finding = this.findings.find((each) => each.symptom.key === symptom.key);
    if (finding === undefined) {
      finding = { foundInRun: alarm.number, run: alarm, symptom, alarms: 1, needsNoFault: false };
      this.findings.push(finding);
      this.#port.onFinding(finding);
    }
    const { isRepeatable } = this.#options;
    const forMs = Math.ceil((alarm.record.durationMs ?? 0) / 1_000) * 1_000 + CONTROL_MARGIN_MS;
    const results = await this.#all([
      ...this.#copies('control', { timeline: [], forMs }, 1),
      ...this.#copies('confirm', alarm, isRepeatable ? 0 : PROOFS),
    ]);
    const control = results.find(({ phase }) => phase === 'control')!;
    if (control.record.verdict === 'failed' && !(await this.#comesFromOverload(control))) {
      Object.assign(finding, { needsNoFault: true, symptom: this.#firstSymptom(control), reruns: undefined });
      await this.#confirm(finding, [control]);
      return;
    }
    const showsAgain = (result: TrialResult) => result.phase === 'confirm' && this.#shows(result, symptom);
    const hasRepeated =
      isRepeatable ||
      results.some(showsAgain) ||
      (await this.#each(this.#copies('confirm', alarm, RERUNS - PROOFS), showsAgain)) !== undefined;
    if (hasRepeated) await this.#confirm(finding, await this.#shrink(finding, alarm));
    else this.#offer(finding, alarm, { failed: 0, of: RERUNS });
  }

  /** Makes this run the finding's, unless that already has one which fails more often. */
  #offer(finding: Finding, run: TrialResult, reruns?: Reruns): void {
    if ((finding.reruns?.failed ?? -1) >= (reruns?.failed ?? 0)) return;
    Object.assign(finding, { run, symptom: this.#shows(run, finding.symptom), reruns });
    this.#port.onFinding(finding);
  }

  /** Returns the failing runs, from the smallest to the first. */
  async #shrink(finding: Finding, alarm: TrialResult): Promise<TrialResult[]> {
    const { shrinkRuns } = this.#options;
    const spent = () => (shrinkRuns === undefined ? this.#port.now() : (this.#counts.get('shrink') ?? 0));
    const end = spent() + (shrinkRuns ?? MAX_SHRINK_MS);
    const goesOn = () => spent() < end;
    const failing = [alarm];
    const tried = new Set<string>();
    const fails = (result: TrialResult) => this.#shows(result, finding.symptom) !== undefined;
    for (;;) {
      const current = failing[0]!;
      const violationMs = this.#shows(current, finding.symptom)!.atMs;
      const steps = stepsFrom(this.targets, current, violationMs).filter(({ id }) => !tried.has(id));
      const take = (result: TrialResult) => {
        tried.add(steps.find(({ timeline }) => timeline === result.timeline)!.id);
        return fails(result);
      };
      const smaller = await this.#each(this.#numbered('shrink', steps), take, { goesOn });
      if (smaller === undefined) return failing;
      const proofs = this.#copies('shrink', smaller, this.#options.isRepeatable ? 0 : PROOFS);
      if ((await this.#each(proofs, (result) => !fails(result))) !== undefined) continue;
      failing.unshift(smaller);
      this.#offer(finding, smaller);
    }
  }

  /** Repeats the smallest timeline. If it is not reliable, tries the one before it, and then the first. */
  async #confirm(finding: Finding, failing: readonly TrialResult[]): Promise<void> {
    const of = this.#options.isRepeatable ? 1 : RERUNS;
    for (const run of new Set([...failing.slice(0, 2), failing.at(-1)!])) {
      const results = await this.#all(this.#copies('confirm', run, of));
      const failed = results.filter((result) => this.#shows(result, finding.symptom)).length;
      this.#offer(finding, run, { failed, of });
      if (failed >= Math.min(of, RELIABLE_RERUNS)) return;
    }
  }

  #copies(phase: Trial['phase'], trial: Pick<Trial, 'timeline' | 'forMs'>, length: number): Iterable<Trial> {
    return this.#numbered(phase, Array<typeof trial>(length).fill(trial));
  }

  /** A trial gets its number only when it starts. */
  *#numbered(phase: Trial['phase'], trials: readonly Pick<Trial, 'timeline' | 'forMs'>[]): Generator<Trial> {
    for (const { timeline, forMs } of trials) {
      const number = (this.#counts.get(phase) ?? 0) + 1;
      this.#counts.set(phase, number);
      yield { phase, number, timeline, forMs };
    }
  }

  async #all(trials: Iterable<Trial>): Promise<TrialResult[]> {
    const results: TrialResult[] = [];
    await this.#each(trials, (result) => {
      results.push(result);
    });
    return results;
  }

  /**
   * Runs several trials at a time, until `take` returns true for a result. Returns that result, and cancels the other
   * trials. Trials start only while `goesOn`. Repeatable results are taken in the order of their trials, so that the outcome
   * does not depend on the number of jobs. Others are taken as they come.
   */
  async #each(
    trials: Iterable<Trial>,
    take: (result: TrialResult) => unknown,
    { goesOn = (): boolean => true, jobs = Infinity } = {},
  ): Promise<TrialResult | undefined> {
    const cancel = new AbortController();
    const waiting = trials[Symbol.iterator]();
    const running = new Map<Trial, Promise<[Trial, PromiseSettledResult<TrialResult>]>>();
    /** The next trial, while it waits for the others to leave some of their budget unused. */
    let unaffordable: Trial | undefined;
    try {
      for (;;) {
        while (running.size < Math.min(jobs, this.#port.jobs()) && goesOn()) {
          const trial: Trial | undefined = unaffordable ?? waiting.next().value;
          if (trial === undefined) break;
          unaffordable = this.#port.canAfford?.(trial) === false ? trial : undefined;
          if (unaffordable && running.size === 0) throw new BudgetSpent();
          if (unaffordable) break;
          const outcome = Promise.allSettled([this.#port.run(trial, cancel.signal)]);
          running.set(
            trial,
            outcome.then(([settled]) => [trial, settled]),
          );
        }
        if (running.size === 0) return undefined;
        const candidates = [...running.values()];
        const [trial, settled] = await Promise.race(
          this.#options.isRepeatable ? candidates.slice(0, 1) : candidates,
        );
        running.delete(trial);
        if (settled.status === 'rejected') throw settled.reason;
        this.#port.onResult(settled.value);
        if (take(settled.value)) return settled.value;
      }
    } finally {
      cancel.abort();
      await Promise.all(running.values());
    }
  }
}
