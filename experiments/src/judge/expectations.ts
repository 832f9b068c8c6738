/**
 * The expectations of a scenario. checks.ts makes each of them one of the run's checks.
 * An `undecided` expectation keeps the run going. It stays undecided while its measurement lasts, so one node's false
 * report cannot fail it early.
 *
 * The samples of a metric (readings.ts) go into a history (history.ts). The judge (judge.ts) examines single moments
 * of it (moment.ts), the time between samples (crossings.ts) and the age of the values (expiry.ts). Its reason then
 * becomes a sentence (reasons.ts).
 * Comments refer to the rules of docs/reference/verdicts.md by their numbers.
 */
import {
  type ActionRecord,
  type DownloadSummary,
  type ExpectationOutcome,
  type Expectations,
  formatTime,
  isOwnMetric,
  isRunMetric,
  MAX_LATE_MS,
  type MetricExpectation,
  type RunnerName,
  type RunRecord,
  type Verdict,
  type WindowedMetric,
  windowOf,
} from '@skep/contract';
import { type Sample, usesObservations } from '../evidence/readings.ts';
import { describeEnd, describeExpectation, mustAlwaysHold } from './conditions.ts';
import { Growth } from './metrics/growth.ts';
import { History } from './metrics/history.ts';
import { judge, type RunProgress } from './metrics/judge.ts';
import { findBreach, inBounds, judgeNumber } from './moment.ts';
import { describeFinding, invariantOutcome, type Judgement, named, undecided } from './reasons.ts';

/** The downloads of one file. `DownloadTracker` explains the fields. */
interface Downloads {
  readonly leeches: readonly {
    slot: string;
    sinceMs: number;
    finished?: { tookMs: number } | undefined;
    isCorrupt: boolean;
  }[];
  readonly isComplete: boolean;
  summary(): DownloadSummary;
}

/** A metric that Skep has computed from single messages or observations. */
export interface ComputedMetric {
  /** Infinity for a time that was not reached. Absent if the data is `empty` or `incomplete`. */
  readonly value?: number;
  readonly gap?: { readonly kind: 'empty' | 'incomplete'; readonly reason: string };
  /** For observations: their number, the nodes that printed them, and those that were ready but printed none. */
  readonly observations?: number;
  readonly nodes?: { readonly withValue: number; readonly lacking: readonly string[] };
}

export interface Observations extends RunProgress {
  /** The value of a metric for a window. */
  readonly windowed: (name: WindowedMetric) => ComputedMetric;
  /** Why a metric of the whole run may look better than it is, or undefined. */
  readonly doubtAbout: (name: string) => string | undefined;
  readonly runMetrics: () => RunRecord['metrics'];
  /** The actions of the timeline so far. */
  readonly actions?: () => readonly ActionRecord[];
  readonly downloads: readonly Downloads[];
  /** The nodes of `waitFor` whose programs have not ended yet. */
  readonly unfinished: readonly string[];
  readonly healing: RunProgress['healing'] & { healedAfterMs(nowMs: number): number | undefined };
  /** The reason why the cluster is unhealthy, or undefined if it is healthy. */
  readonly unhealthyReason: string | undefined;
  readonly violations: readonly { readonly invariant: string; readonly detail: string }[];
}

interface Finding extends Omit<ExpectationOutcome, 'expectation' | 'outcome'> {
  readonly outcome: Judgement['outcome'];
}

export interface Expectation {
  readonly name: ExpectationOutcome['expectation'];
  /** True if it must hold at all times, so that nothing later can undo a violation. */
  readonly isConstant?: boolean;
  /** Called once for each sample. */
  sample?(sample: Sample): void;
  evaluate(observations: Observations): Finding;
}

/** The expectations of a scenario, in a fixed order. The simulator always checks the invariants. */
export function expectationsOf(
  expect: Expectations,
  runner: RunnerName,
  reportIntervalMs = 0,
): Expectation[] {
  const list: Expectation[] = [];
  if (expect.downloads !== undefined) list.push(downloadsComplete(expect.downloads));
  if (expect.healed !== undefined) list.push(clusterHealed(expect.healed));
  if (expect.lastFinisher !== undefined) list.push(lastFinisherNearBound(expect.lastFinisher));
  for (const plan of expect.metrics ?? [])
    list.push(withFaultsOnTime(plan, metricInBounds(plan, reportIntervalMs)));
  if (runner === 'sim') list.push(invariantsHold());
  else if (expect.invariants) list.push(notJudged('invariants', 'only the simulator can check invariants'));
  return list;
}

/** The scenario's `waitFor`. */
export const groupsFinish: Expectation = {
  name: 'waitFor',
  evaluate: ({ unfinished }) =>
    unfinished.length === 0
      ? { outcome: 'passed', detail: 'the programs have finished' }
      : {
          outcome: 'undecided',
          detail: `${unfinished.join(', ')} did not finish (read the log, or increase limit)`,
        },
};

/** The final outcome. An expectation that is still undecided at the end of the run fails. */
export function outcomeOf(expectation: Expectation, observations: Observations): ExpectationOutcome {
  const { outcome, ...rest } = expectation.evaluate(observations);
  return { expectation: expectation.name, outcome: outcome === 'undecided' ? 'failed' : outcome, ...rest };
}

export function verdictOf(outcomes: readonly ExpectationOutcome[]): Verdict {
  if (outcomes.some(({ outcome }) => outcome === 'failed')) return 'failed';
  // Only the invariants may stay unjudged, so that one file works on all runners.
  const required = outcomes.filter(
    ({ expectation, outcome }) => expectation !== 'invariants' || outcome === 'passed',
  );
  return required.length > 0 && required.every(({ outcome }) => outcome === 'passed')
    ? 'passed'
    : 'inconclusive';
}

/** The run metric `recoveryTime`, unless a metric did not recover. */
export function recoveryTimeOf(outcomes: readonly ExpectationOutcome[]): Record<string, number> {
  const recoveryTime = Math.max(
    ...outcomes.flatMap(({ recovery }) => (recovery ? (recovery.tookMs ?? Infinity) : [])),
  );
  return Number.isFinite(recoveryTime) ? { recoveryTime } : {};
}

/** A pass says nothing about a fault that should have happened in the expectation's window, but came too late for it. */
function withFaultsOnTime({ fromMs = 0, untilMs }: MetricExpectation, expectation: Expectation): Expectation {
  if (untilMs === undefined || fromMs === 'lastFault') return expectation;
  /** The result is negative if the fault lies outside the window. */
  const overlapMs = (startMs: number, forMs: number) =>
    Math.min(untilMs, startMs + forMs) - Math.max(fromMs, startMs);
  const wasMovedOut = ({ atMs, lateMs, forMs }: ActionRecord) => {
    if (forMs === undefined || atMs - lateMs >= untilMs) return false;
    const [planned, real] = [overlapMs(atMs - lateMs, forMs), overlapMs(atMs, forMs)];
    return planned >= 0 && (real < 0 || planned - real > MAX_LATE_MS);
  };
  return {
    ...expectation,
    evaluate(observations) {
      const finding = expectation.evaluate(observations);
      const moved = finding.outcome === 'passed' ? observations.actions?.().find(wasMovedOut) : undefined;
      if (moved === undefined) return finding;
      const { action, entry, atMs } = moved;
      const detail = `the ${action} of ${entry} was late, and came at ${formatTime(atMs)}, so the window until ${formatTime(untilMs)} missed some or all of it`;
      return { outcome: 'not-judged', detail };
    },
  };
}

function metricInBounds(plan: MetricExpectation, reportIntervalMs: number): Expectation {
  const name = plan.metric;
  const expected = describeExpectation(plan, '').trimStart();
  const inWords = (judgement: Judgement): Finding => {
    const detail = `${describeFinding(name, judgement)}, expected ${name} ${expected}${describeEnd(plan)}`;
    return { ...judgement, detail, expected };
  };
  const window = windowOf(plan);
  // A figure of the whole run, such as `downloadMedian`, has no samples and therefore no history.
  if (isRunMetric(name) && !isOwnMetric(name)) {
    const judgeFigure = window === undefined ? judgeWholeRun : judgeWindow;
    return { name, evaluate: (observations) => inWords(judgeFigure(plan, observations)) };
  }
  if (plan.grows) {
    const growth = new Growth(plan, reportIntervalMs);
    const history = new History(growth.plan, reportIntervalMs);
    return {
      name,
      sample: (sample) => history.add(growth.derive(sample)),
      evaluate: (observations) => inWords(growth.explain(judge(history, observations))),
    };
  }
  const history = new History(plan, reportIntervalMs);
  // Only the samples show whether a `.mean` is one of observations.
  let isObserved = false;
  const judgeOwn = (observations: Observations): Judgement => {
    if (isObserved && window !== undefined) return judgeWindow(plan, observations);
    if (isObserved && plan.fromMs)
      return missingData('not-judged', 'for observations, from must be a time, without within, holds or of');
    return judge(history, observations);
  };
  return {
    name,
    isConstant: mustAlwaysHold(plan),
    sample(sample) {
      isObserved ||= sample.readingsOf(plan).some((reading) => usesObservations(name, reading));
      history.add(sample);
    },
    evaluate: (observations) => inWords(judgeOwn(observations)),
  };
}

function missingData(outcome: 'failed' | 'not-judged', message: string): Judgement {
  return { outcome, reason: { kind: 'missing-data', message } };
}

function judgeWholeRun(plan: MetricExpectation, observations: Observations): Judgement {
  if (!observations.isSettled) return undecided('window-open');
  const judgement = judgeNumber(plan, observations.runMetrics()[plan.metric]);
  const doubt = judgement.outcome === 'passed' ? observations.doubtAbout(plan.metric) : undefined;
  return doubt === undefined ? judgement : missingData('not-judged', doubt);
}

/** An empty window fails by rule 2. An incomplete one says nothing about the program. */
function judgeWindow(plan: MetricExpectation, { isSettled, windowed }: Observations): Judgement {
  if (!isSettled) return undecided('window-open');
  const { value, gap, observations, nodes } = windowed(windowOf(plan)!);
  if (gap !== undefined) return missingData(gap.kind === 'empty' ? 'failed' : 'not-judged', gap.reason);
  if (value === Infinity) return judgeNumber(plan, undefined);
  if (nodes !== undefined && nodes.lacking.length > 0 && plan.missing !== 'ignore')
    return missingData('failed', `${named(nodes.lacking)} observed nothing in the window`);
  const values = [{ value: value!, observations }];
  return findBreach(plan, values) ?? inBounds(values);
}

function downloadsComplete({ withinMs, share }: { withinMs: number; share: number }): Expectation {
  return {
    name: 'downloads',
    evaluate({ nowMs, timelineDone, downloads }) {
      const all = downloads.flatMap((tracker) => tracker.leeches);
      const isInTime = ({ finished }: (typeof all)[number]) =>
        finished !== undefined && finished.tookMs <= withinMs;
      const isPending = all.some(
        ({ finished, isCorrupt, sinceMs }) =>
          finished === undefined && !isCorrupt && nowMs <= sinceMs + withinMs,
      );
      const wrong = all.filter(({ isCorrupt }) => isCorrupt).map(({ slot }) => slot);
      const failed = downloads.some(
        ({ leeches }) => leeches.filter(isInTime).length < Math.ceil(share * leeches.length - 1e-9),
      );
      let detail = `${all.filter(isInTime).length} of ${all.length} downloads complete within ${formatTime(withinMs)}`;
      if (wrong.length > 0) detail += `; ${wrong.length} have the wrong SHA-256, such as ${wrong[0]}`;
      if (share < 1) detail += `; ${Math.round(share * 100)} % required`;
      // Do not pass before the timeline is done, because it may still add leeches.
      if (!timelineDone || downloads.length === 0 || isPending) return { outcome: 'undecided', detail };
      return { outcome: all.length > 0 && !failed && wrong.length === 0 ? 'passed' : 'failed', detail };
    },
  };
}

function clusterHealed({ withinMs }: { withinMs: number }): Expectation {
  return {
    name: 'healed',
    evaluate({ nowMs, timelineDone, isSettled, healing, unhealthyReason }) {
      const within = `within ${formatTime(withinMs)} of the last fault's end`;
      if (!timelineDone || healing.lastEndMs === undefined) {
        return { outcome: 'undecided', detail: 'the timeline has not finished' };
      }
      const afterMs = healing.healedAfterMs(nowMs);
      if (afterMs !== undefined) {
        return {
          outcome: afterMs <= withinMs ? 'passed' : 'failed',
          detail: `healed after ${(afterMs / 1_000).toFixed(1)} s, expected ${within}`,
        };
      }
      const reason = unhealthyReason ?? 'the cluster did not stay healthy';
      const isLate = nowMs > healing.lastEndMs + withinMs + healing.settleMs;
      const when = isSettled && !isLate ? 'when the run reached its limit (increase limit)' : within;
      return { outcome: isLate ? 'failed' : 'undecided', detail: `not healed ${when}: ${reason}` };
    },
  };
}

function lastFinisherNearBound({ timesBound }: { timesBound: number }): Expectation {
  return {
    name: 'lastFinisher',
    evaluate({ timelineDone, downloads }) {
      const open = downloads.filter((tracker) => !tracker.isComplete);
      if (!timelineDone || downloads.length === 0 || open.length > 0) {
        return { outcome: 'undecided', detail: 'not all downloads are complete' };
      }
      const ratios = downloads.map((tracker) => {
        const { lastMs = 0, boundMs } = tracker.summary();
        return boundMs === undefined ? undefined : lastMs / boundMs;
      });
      const known = ratios.filter((ratio) => ratio !== undefined);
      if (known.length === 0)
        return {
          outcome: 'not-judged',
          detail: 'there is no bound, because the links have no limits or leeches left',
        };
      const worst = Math.max(...known);
      return {
        outcome: worst <= timesBound ? 'passed' : 'failed',
        detail: `the slowest download took ${worst.toFixed(2)} times the bound, expected at most ${timesBound}`,
      };
    },
  };
}

function invariantsHold(): Expectation {
  return {
    name: 'invariants',
    isConstant: true,
    evaluate({ nowMs, timelineDone, healing, violations }) {
      const [first] = violations;
      if (first !== undefined) return invariantOutcome(first);
      // Wait `settleMs` after the last fault, because its effects may appear late.
      const judgedAtMs = healing.lastEndMs === undefined ? 0 : healing.lastEndMs + healing.settleMs;
      return timelineDone && nowMs >= judgedAtMs
        ? { outcome: 'passed', detail: 'no invariant was violated' }
        : {
            outcome: 'undecided',
            detail: 'the run ended before the faults took full effect: increase limit',
          };
    },
  };
}

function notJudged(name: Expectation['name'], detail: string): Expectation {
  return { name, evaluate: () => ({ outcome: 'not-judged', detail }) };
}
