/**
 * Evaluates a scenario's expectations against the observations so far. An `undecided` expectation keeps the
 * run going. It stays undecided while its measurement lasts, so one node's false report cannot fail it early.
 */
import {
  type ExpectationOutcome,
  type Expectations,
  formatTime,
  isRunMetric,
  judgesWholeRun,
  type RunMetricName,
  type RunnerName,
  type RunRecord,
  type ScenarioPlan,
  type Verdict,
} from '@skep/contract';
import type { DownloadTracker } from './downloads.ts';
import type { HealingWatch } from './healing-watch.ts';
import { metricExpectation } from './metric-expectations.ts';
import type { Sources } from './observe/sampled-metrics.ts';

export interface Observations {
  readonly nowMs: number;
  /** True once the timeline will perform no more actions. */
  readonly timelineDone: boolean;
  /** True if the timeline, the downloads and the healing are all over, or the run has reached its limit. */
  readonly isSettled: boolean;
  readonly runMetrics: () => RunRecord['metrics'];
  readonly downloads: readonly DownloadTracker[];
  readonly healing: HealingWatch;
  /** The reason why the cluster is unhealthy, or undefined if it is healthy. */
  readonly unhealthyReason: string | undefined;
  readonly violations: readonly { readonly invariant: string; readonly detail: string }[];
}

export interface Finding extends Omit<ExpectationOutcome, 'expectation' | 'outcome'> {
  readonly outcome: ExpectationOutcome['outcome'] | 'undecided';
}

export interface Expectation {
  readonly name: ExpectationOutcome['expectation'];
  /** True if it must hold at all times, so that nothing later can undo a violation. */
  readonly isConstant?: boolean;
  /** Called once for each sample. */
  sample?(atMs: number, sources: Sources): void;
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
  list.push(
    ...(expect.metrics ?? []).map((each) => ({
      ...metricExpectation(each, reportIntervalMs),
      isConstant: each.holds === 'always' || each.holds === 'never',
    })),
  );
  if (runner === 'sim') list.push(invariantsHold());
  else if (expect.invariants) list.push(notJudged('invariants', 'only the simulator can check invariants'));
  return list;
}

/** The metrics that a scenario names in `measure` or judges in `expect`, most important first. */
export function namedMetrics({ measure = [], expect }: ScenarioPlan): RunMetricName[] {
  const names = [
    ...measure,
    ...(expect.variants ?? []).map(({ metric }) => metric),
    ...(expect.downloads ? ['downloadMedian', 'downloadLast', 'shareComplete'] : []),
    ...(expect.healed ? ['healingTime'] : []),
    ...(expect.lastFinisher ? ['lastOverBound'] : []),
    ...(expect.metrics ?? []).flatMap((each) =>
      each.fromMs === 'lastFault' ? 'recoveryTime' : judgesWholeRun(each) ? each.metric : [],
    ),
  ];
  return [...new Set(names)].filter(isRunMetric);
}

/** The final outcome. An expectation that is still undecided at the end of the run fails. */
export function outcomeOf(expectation: Expectation, observations: Observations): ExpectationOutcome {
  const { outcome, ...rest } = expectation.evaluate(observations);
  return { expectation: expectation.name, outcome: outcome === 'undecided' ? 'failed' : outcome, ...rest };
}

/** The expectations that must hold at all times, and that are already broken. */
export function violatedSoFar(all: readonly Expectation[], observations: Observations): ExpectationOutcome[] {
  // The run may go on after it has settled, so a value that is still missing is no violation yet.
  const soFar = { ...observations, isSettled: false };
  return all.flatMap((each) => {
    const { outcome, violation } = each.isConstant ? each.evaluate(soFar) : {};
    return outcome === 'failed' || violation ? outcomeOf(each, soFar) : [];
  });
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

function downloadsComplete({ withinMs, share }: { withinMs: number; share: number }): Expectation {
  return {
    name: 'downloads',
    evaluate({ nowMs, timelineDone, downloads }) {
      let [inTime, pending, leeches] = [0, 0, 0];
      const wrong: string[] = [];
      let failed = false;
      for (const tracker of downloads) {
        let [good, open] = [0, 0];
        for (const { slot, sinceMs, finished, isCorrupt } of tracker.leeches) {
          if (isCorrupt) wrong.push(slot);
          if (finished !== undefined && finished.tookMs <= withinMs) good += 1;
          else if (finished === undefined && !isCorrupt && nowMs <= sinceMs + withinMs) open += 1;
        }
        const count = tracker.leeches.length;
        const needed = Math.ceil(share * count - 1e-9);
        if (good + open < needed) failed = true;
        inTime += good;
        pending += open;
        leeches += count;
      }
      const detail = `${inTime} of ${leeches} downloads complete within ${formatTime(withinMs)}${
        wrong.length > 0 ? `; ${wrong.length} have the wrong SHA-256, such as ${wrong[0]}` : ''
      }${share < 1 ? `; ${Math.round(share * 100)} % required` : ''}`;
      // Do not pass before the timeline is done, because it may still add leeches.
      if (!timelineDone || downloads.length === 0 || pending > 0) return { outcome: 'undecided', detail };
      return { outcome: leeches > 0 && !failed && wrong.length === 0 ? 'passed' : 'failed', detail };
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
      if (first !== undefined) return { outcome: 'failed', detail: `${first.invariant}: ${first.detail}` };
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
