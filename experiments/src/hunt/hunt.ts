/** Searches for faults that break a scenario, shrinks them and confirms the result. It performs no I/O itself. */

import { isGuess } from '../evidence/workload/guess.ts';
import { wasExcused } from '../judge/excuses.ts';
import { runDuringUpdate } from '../plan/hunt/during-update.ts';
import type { Course } from '../plan/hunt/scenario-text.ts';
import { simplerStages, stagesOf } from '../plan/hunt/stages.ts';
import { endOfTimeline, type HuntPlan, isDuringUpdate, Targets } from '../plan/hunt/targets.ts';
import { baselineTimeline, timelineOf } from '../plan/hunt/timelines.ts';
import { byRole, earlyForm, formsWithoutLuck, type Step, stepsFrom } from './shrink.ts';
import { type Symptom, symptomsOf } from './symptoms.ts';
import { BudgetSpent, isSearch, type Trial, type TrialPort, type TrialResult, Trials } from './trials.ts';

/** A failed run that the hunt must look at. */
export interface Alarm {
  readonly run: TrialResult;
  readonly symptom: Symptom;
  /** The number of the run of the search that raised it, or that the hunt was examining at the time. */
  readonly foundInRun: number;
}

/** An alarm that other work on the same computer may have caused. */
interface Doubt extends Alarm {
  /** The number of times that its timeline has run alone without this symptom. */
  runsAlone: number;
  /** The number of its runs alone that had the symptom, but were disturbed too. */
  excusedAlone: number;
}

export interface Finding extends Alarm {
  /** The best failing run so far. If its timeline is empty, the failure needs no fault. */
  run: TrialResult;
  symptom: Symptom;
  /** The repeats of that run so far. The runs that selected its timeline do not count. */
  reruns?: Reruns | undefined;
  /** The smallest timeline that has failed. That of `run` may be larger, so that it needs no luck. */
  smallest?: Trial['timeline'];
  /** A run as long as the smallest failing one, but without faults. */
  control?: TrialResult | undefined;
  /** With an update: the result of the same faults and restarts with only the old version. */
  oldVersion?: OldVersion;
  /** The number of runs of the search that showed it, and at least 1. */
  alarms: number;
  /** True while the hunt shrinks or repeats it. */
  isInProgress: boolean;
}

interface OldVersion {
  /** Whether one of its runs had the symptom of the finding. */
  readonly failsToo: boolean;
  readonly passed: number;
  readonly of: number;
}

interface Reruns {
  readonly failed: number;
  /** The reruns that failed only with other symptoms. */
  readonly failedOtherwise: number;
  readonly of: number;
}

export interface HuntPort extends TrialPort {
  onResult(result: TrialResult): void;
  /** Called at once, before any other run has checked the alarm. `isInDoubt` says that it must first fail alone. */
  onAlarm(alarm: Alarm, isInDoubt: boolean): void;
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

/** Shrinking tries no new timeline once it has had both this time and this many trials. Slow programs need the trials. */
const shrinkLimit = { forMs: 3 * 60_000, trials: 8 };
const RERUNS = 5;
/** A finding may pass this many of its reruns. After one more, the hunt looks for a better timeline. */
const MAX_MISSES = 1;
/** The accepted chance that the command of a finding passes although the bug is still there. */
const LUCKY_PASS = 0.001;
/** A timeline that may have failed by luck must fail this many more times in a row. */
const PROOFS = 2;
/** The tries of an alarm that is in doubt. */
const RUNS_ALONE = 2;
/** Limits both the tries to make one failure repeat, and the failures that the hunt examines before it searches again. */
const MAX_INVESTIGATIONS = 3;
/** The control runs this much longer than the failing run, which may have ended at its failure. */
const CONTROL_MARGIN_MS = 2_000;

/**
 * The reruns that make a timeline a useful test. One bug can have many symptoms, so other failures count too, but only
 * if the finding's own symptom has come back at least once.
 */
const failuresIn = ({ failed, failedOtherwise }: Reruns) => (failed === 0 ? 0 : failed + failedOtherwise);

/** Whether most reruns of a finding have failed. */
export const repeats = ({ reruns }: Finding): boolean =>
  reruns !== undefined && failuresIn(reruns) > reruns.of / 2;

/** The reruns that did not fail at all. */
export const passesIn = ({ failed, failedOtherwise, of }: Reruns): number => of - failed - failedOtherwise;

/** How many runs of a finding's scenario make it unlikely that they all pass while the bug is still there. */
export function repeatsFor({ reruns }: Finding): number {
  if (reruns === undefined || passesIn(reruns) === 0) return 1;
  // A few reruns are weak evidence. So this adds one pass and one failure to them (Laplace's rule of succession).
  const chanceToPass = (passesIn(reruns) + 1) / (reruns.of + 2);
  return Math.ceil(Math.log(LUCKY_PASS) / Math.log(chanceToPass));
}

const hasFailed = ({ record }: TrialResult) => record.verdict === 'failed';

/** Counts a fault once for each node that it hits. */
const sizeOf = ({ timeline }: Trial) =>
  timeline.reduce((sum, each) => sum + ('fault' in each ? each.fault.nodes.length : 1), 0);

const isLoss = ({ outcome: { reason } }: Symptom) => reason?.kind === 'workload' && reason.problem === 'lost';

function* chain<T>(first: Iterable<T>, second: Iterable<T>): Generator<T> {
  yield* first;
  yield* second;
}

export class Hunt {
  readonly findings: Finding[] = [];
  /** The runs of the search, without those that examine a failure. */
  readonly results: TrialResult[] = [];
  /** The number of runs that have examined a failure. */
  otherRuns = 0;
  /** The runs after the first one in which a program failed before the timeline began. */
  readonly failedStarts: TrialResult[] = [];
  /** The alarms that may come from overload, unless their symptom has since become a finding. */
  doubts: Doubt[] = [];
  targets: Targets;
  /** True if the hunt ended because it could not afford its next run. */
  isBudgetSpent = false;
  readonly #port: HuntPort;
  readonly #options: HuntOptions;
  readonly #trials: Trials;
  readonly #waiting: Alarm[] = [];
  /** The highest number of a run of the search, and how many of those runs it has repeated after a failed start. */
  readonly #started = { number: 1, restarts: 0 };
  /** The alarm that the hunt is examining. */
  #current: Alarm | undefined;

  constructor(plan: HuntPlan, port: HuntPort, options: HuntOptions) {
    this.targets = new Targets(plan);
    this.#port = port;
    this.#options = options;
    this.#trials = new Trials(port, options.isRepeatable, {
      onResult: (result) => this.#receive(result),
      takesRestart: (result) => this.#takesRestart(result),
    });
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

  /** Whether a run has failed, but without the symptom of the finding that the hunt is shrinking or repeating. */
  failsOtherwise(run: TrialResult): boolean {
    const finding = this.findings.find(({ isInProgress }) => isInProgress);
    return finding !== undefined && hasFailed(run) && this.#shows(run, finding.symptom) === undefined;
  }

  async #hunt(): Promise<void> {
    const endMs = this.#port.now() + this.#options.forMs;
    await this.#trials.run([{ phase: 'baseline', number: 1, timeline: baselineTimeline(this.targets) }]);
    const { record, roles } = this.results[0]!;
    if (record.verdict !== 'passed') return;
    this.targets = new Targets(this.targets.plan, record.startupMs, roles?.metrics, record.seed);
    while (!this.#hasFoundEnough) {
      await this.#trials.run(this.#search(), {
        endsAtOnce: () => this.#waiting.length > 0,
        goesOn: () => this.#port.now() < endMs,
      });
      if (this.#waiting.length === 0) return;
      await this.#examineAlarms();
    }
  }

  get #hasFoundEnough(): boolean {
    return !this.#options.keepsGoing && this.findings.some(repeats);
  }

  /** An alarm cancels the other runs, so the search later begins again with those that have no result. */
  *#search(): Generator<Trial> {
    const done = new Set(this.results.map(({ number }) => number));
    let index = -1;
    for (let number = 2; number + this.#started.restarts <= this.#options.runs; number++) {
      this.#started.number = Math.max(this.#started.number, number);
      const { seed } = this.#options;
      // With an update, every second run has its faults during that.
      const during = number % 2 === 1 ? runDuringUpdate(this.targets, seed, (number - 3) / 2) : undefined;
      if (during === undefined) index += 1;
      if (done.has(number)) continue;
      if (during) yield { number, ...during };
      else
        yield {
          number,
          stages: stagesOf(this.targets.plan, seed, index),
          ...timelineOf(this.targets, seed, index),
        };
    }
  }

  /** If the first run cannot start, the test is broken. */
  #takesRestart(run: TrialResult): boolean {
    const started = this.#started;
    if (isSearch(run)) {
      if (run.phase === 'baseline' || started.number + started.restarts >= this.#options.runs) return false;
      started.restarts += 1;
    }
    this.#count(run);
    return true;
  }

  #count(run: TrialResult): void {
    if (run.record.failedStart !== undefined && run.phase !== 'baseline') this.failedStarts.push(run);
    else if (!isSearch(run)) this.otherRuns += 1;
    this.#port.onResult(run);
  }

  /** Every run passes through here, so a new failure raises an alarm in any phase. */
  #receive(run: TrialResult): void {
    this.#count(run);
    const shown = this.findings.filter(({ symptom }) => this.#shows(run, symptom));
    if (isSearch(run)) {
      this.results.push(run);
      for (const finding of shown) finding.alarms += 1;
    }
    if (run.phase === 'shrink') for (const finding of shown) this.#keepIfSmaller(finding, run);
    // The later failures of a run often follow from its first one, so they count only if that one is in doubt.
    const symptoms = symptomsOf(run.record, this.targets);
    const awaited = run.phase === 'alone' ? this.#shows(run, this.#current!.symptom) : undefined;
    const symptom = awaited ?? symptoms.find((each) => !this.#isInDoubt(run, each)) ?? symptoms[0];
    if (symptom === undefined || run.phase === 'baseline') return;
    // Otherwise a busy computer would make the hunt repeat its own repeats for ever.
    if (symptom.outcome.excuse && !isSearch(run)) return;
    const alarm = { run, symptom, foundInRun: isSearch(run) ? run.number : this.#current!.foundInRun };
    const known = this.#findingOf(symptom);
    if (known !== undefined) {
      if (isSearch(run) && !symptom.outcome.excuse && !repeats(known) && known.alarms <= MAX_INVESTIGATIONS)
        this.#waiting.push(alarm);
    } else if (isSearch(run) || awaited || shown.length === 0) this.#raise(alarm);
  }

  /** The trials of one failure can show another. The hunt may end before it shrinks that one too. */
  #keepIfSmaller(finding: Finding, run: TrialResult): void {
    if (finding.isInProgress || this.#isInDoubt(run, this.#shows(run, finding.symptom)!)) return;
    if (sizeOf(run) < sizeOf(finding.run)) this.#offer(finding, run);
  }

  #raise(alarm: Alarm): void {
    const isInDoubt = this.#isInDoubt(alarm.run, alarm.symptom);
    this.#port.onAlarm(alarm, isInDoubt);
    this.#waiting.push(alarm);
    if (isInDoubt) {
      this.doubts.push({ ...alarm, runsAlone: 0, excusedAlone: 0 });
      return;
    }
    this.doubts = this.doubts.filter(({ symptom }) => symptom.key !== alarm.symptom.key);
    const finding = { ...alarm, alarms: 1, isInProgress: false };
    this.findings.push(finding);
    this.#port.onFinding(finding);
  }

  #findingOf({ key }: Symptom): Finding | undefined {
    return this.findings.find(({ symptom }) => symptom.key === key);
  }

  /** An excused failure proves nothing, so it cannot shrink or confirm a finding. */
  #shows({ record }: TrialResult, symptom: Symptom): Symptom | undefined {
    return symptomsOf(record, this.targets).find(
      ({ key, outcome }) => key === symptom.key && !outcome.excuse,
    );
  }

  /**
   * A failure that slowness can cause counts only in a run that was not disturbed. A hunt can afford more doubt than one run, so
   * it also repeats such a failure if its own other runs may have slowed the programs down.
   */
  #isInDoubt(run: TrialResult, { outcome }: Symptom): boolean {
    if (outcome.excuse !== undefined) return true;
    if (outcome.holdsUnderLoad || !run.record.wasShared || run.phase === 'alone') return false;
    return this.#options.hidesLoad === true || run.wasOverloaded === true;
  }

  /** The runs of this step can raise more alarms. Those remain findings, even if the hunt does not examine them. */
  async #examineAlarms(): Promise<void> {
    let investigations = 0;
    while (this.#waiting.length > 0) {
      const alarm = this.#waiting.shift()!;
      this.#current = alarm;
      const finding = this.#findingOf(alarm.symptom);
      if (finding === undefined) await this.#retryAlone(alarm);
      else if (!this.#hasFoundEnough && !repeats(finding) && investigations < MAX_INVESTIGATIONS) {
        investigations += 1;
        await this.#investigate(finding, alarm.run);
      }
    }
  }

  /** A symptom that comes back is less likely to come from overload. So its first timeline gets more tries too. */
  async #retryAlone({ run, symptom }: Alarm): Promise<void> {
    const same = this.doubts.filter((each) => each.symptom.key === symptom.key);
    for (const doubt of new Set([same.find((each) => each.run === run)!, same[0]!])) {
      const take = (result: TrialResult) => {
        if (wasExcused(result.record)) doubt.excusedAlone += 1;
        else doubt.runsAlone += 1;
        return hasFailed(result);
      };
      const copies = this.#trials.copies(
        'alone',
        { ...doubt.run, timeline: byRole(this.targets, doubt.run) },
        RUNS_ALONE,
      );
      // A failure of these runs raises an alarm of its own, which is not in doubt.
      if (await this.#trials.run(copies, { take, jobs: 1 })) return;
    }
  }

  async #investigate(finding: Finding, alarm: TrialResult): Promise<void> {
    finding.isInProgress = true;
    const simplest = await this.#shrinkStages(finding, alarm);
    if (alarm.timeline.length === 0) await this.#confirm(finding, [simplest]);
    else await this.#shrinkAndConfirm(finding, simplest, isLoss(finding.symptom));
    if (finding.run.stages) finding.oldVersion = await this.#tryOldVersion(finding);
    finding.isInProgress = false;
    this.#port.onFinding(finding);
  }

  /** This comes before the faults, because each stage makes every later run longer. Faults during a stage need that stage. */
  async #shrinkStages(finding: Finding, alarm: TrialResult): Promise<TrialResult> {
    if (isDuringUpdate(alarm.timeline)) return alarm;
    const courses = simplerStages(alarm.stages).map((stages) => ({ ...alarm, stages }));
    const take = (result: TrialResult) => this.#shows(result, finding.symptom) !== undefined;
    const found = await this.#trials.run(this.#trials.numbered('shrink', courses), { take, isEnough: take });
    if (found) this.#offer(finding, found);
    return found ?? alarm;
  }

  /** Many programs have bugs that need only a crash or a restart. A release is not to blame for those. */
  async #tryOldVersion({ run, symptom }: Finding): Promise<OldVersion> {
    const counts = { passed: 0, of: 0 };
    if (run.stages!.keepsOldVersion) return { ...counts, failsToo: true };
    const take = (result: TrialResult) => {
      counts.of += 1;
      if (result.record.verdict === 'passed') counts.passed += 1;
      return this.#shows(result, symptom) !== undefined;
    };
    const course = { ...run, stages: { ...run.stages, keepsOldVersion: true as const } };
    const copies = this.#trials.copies('old', course, this.#options.isRepeatable ? 1 : RERUNS);
    const failed = await this.#trials.run(copies, { take });
    return { ...counts, failsToo: failed !== undefined };
  }

  async #shrinkAndConfirm(finding: Finding, alarm: TrialResult, mayGuess: boolean): Promise<void> {
    const failing = await this.#shrink(finding, alarm, mayGuess);
    if (!failing.some(({ record }) => isGuess(record))) return this.#confirmWithControl(finding, failing);
    await this.#confirmWithControl(finding, failing.slice(0, -1));
    // The guesses may have led the wrong way, because the values came back later.
    if (!repeats(finding)) await this.#shrinkAndConfirm(finding, alarm, false);
  }

  /** The control runs beside the first reruns. If it fails in the same way, the failure needs no fault. */
  async #confirmWithControl(finding: Finding, failing: readonly TrialResult[]): Promise<void> {
    const { record, timeline, stages } = failing[0]!;
    const { plan } = this.targets;
    const lengthMs = isGuess(record) ? endOfTimeline(plan, timeline) + plan.recoveryMs : record.durationMs;
    const forMs = Math.ceil((lengthMs ?? 0) / 1_000) * 1_000 + CONTROL_MARGIN_MS;
    await this.#confirm(finding, failing, this.#trials.copies('control', { timeline: [], forMs, stages }, 1));
    const control = finding.control!;
    if (!this.#shows(control, finding.symptom)) return;
    if (this.#isInDoubt(control, finding.symptom) && !(await this.#failsAlone(control, finding.symptom)))
      return this.#confirm(finding, failing);
    finding.reruns = undefined;
    this.#offer(finding, control);
    await this.#confirm(finding, [control]);
  }

  async #failsAlone(run: TrialResult, symptom: Symptom): Promise<boolean> {
    const take = (result: TrialResult) => this.#shows(result, symptom) !== undefined;
    return (
      (await this.#trials.run(this.#trials.copies('alone', run, RUNS_ALONE), { take, jobs: 1 })) !== undefined
    );
  }

  /** Makes this run the finding's, unless that has another one whose reruns are better evidence. */
  #offer(finding: Finding, run: TrialResult, reruns?: Reruns): void {
    if (finding.reruns !== undefined && finding.run !== run) {
      if (reruns === undefined) return;
      const before = finding.reruns;
      const lead =
        failuresIn(reruns) - failuresIn(before) || reruns.failed - before.failed || reruns.of - before.of;
      if (lead <= 0) return;
    }
    Object.assign(finding, { run, symptom: this.#shows(run, finding.symptom), reruns });
    this.#port.onFinding(finding);
  }

  /** Returns the failing runs, from the smallest to the first. With `mayGuess`, some of them may be only guesses. */
  async #shrink(finding: Finding, alarm: TrialResult, mayGuess: boolean): Promise<TrialResult[]> {
    const goesOn = this.#newShrinkLimit();
    const failing = [alarm];
    const tried = new Set<string>();
    const fails = (result: TrialResult) =>
      isGuess(result.record) || this.#shows(result, finding.symptom) !== undefined;
    const { stages } = alarm;
    const trialsOf = (steps: readonly Step[]) =>
      this.#trials.numbered(
        'shrink',
        steps.map(({ timeline }) => ({ timeline, stages })),
        mayGuess,
      );
    for (;;) {
      const current = failing[0]!;
      const violation = this.#shows(current, finding.symptom)?.outcome.violation;
      const steps = stepsFrom(this.targets, current, violation).filter(({ id }) => !tried.has(id));
      const stepOf = (result: TrialResult) => steps.find(({ timeline }) => timeline === result.timeline)!;
      const take = (result: TrialResult) => {
        tried.add(stepOf(result).id);
        return fails(result);
      };
      const found = await this.#trials.run(trialsOf(steps), { take, isEnough: fails, goesOn });
      // Each proof and each rerun waits for the faults, so an early time saves more than it costs. It has no time limit.
      const early = earlyForm(this.targets, (found ?? current).timeline);
      const earlySteps = early === undefined || tried.has(early.id) ? [] : [early];
      for (const { id } of earlySteps) tried.add(id);
      const smaller = (await this.#trials.run(trialsOf(earlySteps), { take: fails })) ?? found;
      if (smaller === undefined) return failing;
      if (found && stepOf(found).needsLuck && !(await this.#failsAgain(smaller, mayGuess))) continue;
      // The failure may be less reliable at the early time, so the reruns can go back to the late one.
      failing.unshift(...new Set([smaller, found ?? smaller]));
      if (!isGuess(smaller.record)) this.#offer(finding, smaller);
    }
  }

  /** Returns a function that says whether shrinking may try another timeline. */
  #newShrinkLimit(): () => boolean {
    const { shrinkRuns } = this.#options;
    const endMs = shrinkRuns === undefined ? this.#port.now() + shrinkLimit.forMs : -Infinity;
    const lastTrial = this.#trials.count('shrink') + (shrinkRuns ?? shrinkLimit.trials);
    return () => this.#port.now() < endMs || this.#trials.count('shrink') < lastTrial;
  }

  /** Repeats a step that may have failed by luck. */
  async #failsAgain(failed: TrialResult, mayGuess: boolean): Promise<boolean> {
    const proofs = this.#trials.copies('shrink', failed, this.#options.isRepeatable ? 0 : PROOFS, mayGuess);
    const endsAtOnce = (result: TrialResult) => !hasFailed(result) && !isGuess(result.record);
    return (await this.#trials.run(proofs, { endsAtOnce })) === undefined;
  }

  /**
   * Repeats the smallest timeline. As soon as that proves unreliable, tries the one before it, and then the first. The
   * forms that need no luck come before all these, so they win a tie. It ends at once if the `control` has the symptom.
   */
  async #confirm(
    finding: Finding,
    failing: readonly TrialResult[],
    control: Iterable<Trial> = [],
  ): Promise<void> {
    const { timeline: smallest, record, stages } = failing[0]!;
    finding.smallest = isGuess(record) ? undefined : smallest;
    for (const timeline of this.#options.isRepeatable ? [] : formsWithoutLuck(this.targets, smallest)) {
      const reruns = await this.#repeat(finding, { timeline, stages }, true, control);
      if (reruns === undefined || failuresIn(reruns) === RERUNS) return;
    }
    const first = failing.at(-1)!;
    for (const run of new Set([...failing.slice(0, 2), first])) {
      const trial = isGuess(run.record) ? { timeline: run.timeline, stages } : run;
      const reruns = await this.#repeat(finding, trial, trial !== first, control);
      if (finding.run.timeline === smallest) finding.smallest = smallest;
      if (reruns === undefined || (reruns.failed > 0 && reruns.of - failuresIn(reruns) <= MAX_MISSES)) return;
    }
  }

  /**
   * Counts how often a timeline fails, and offers it to the finding. One that has never failed must do so at once.
   * `control` runs first, unless an earlier call has used it up. Returns undefined if it has the symptom.
   */
  async #repeat(
    finding: Finding,
    trial: TrialResult | Course,
    mayGiveUp: boolean,
    control: Iterable<Trial>,
  ): Promise<Reruns | undefined> {
    const reruns = { failed: 0, failedOtherwise: 0, of: 0 };
    let run = 'record' in trial ? trial : undefined;
    // Failing and passing runs take different times. Only a count in the order of their starts is fair at any moment.
    const take = (result: TrialResult) => {
      const hasSymptom = this.#shows(result, finding.symptom) !== undefined;
      if (result.phase === 'control') {
        finding.control = result;
        return hasSymptom;
      }
      reruns.of += 1;
      if (hasSymptom) {
        reruns.failed += 1;
        run ??= result;
      } else if (hasFailed(result)) reruns.failedOtherwise += 1;
      if (run === undefined) return true;
      this.#offer(finding, run, { ...reruns });
      return mayGiveUp && passesIn(reruns) > MAX_MISSES;
    };
    const copies = this.#trials.copies('confirm', trial, this.#options.isRepeatable ? 1 : RERUNS);
    const last = await this.#trials.run(chain(control, copies), { take });
    return last?.phase === 'control' ? undefined : reruns;
  }
}
