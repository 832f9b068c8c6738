/**
 * Judges the keys of a scenario's `expect`, and its `waitFor`. An `undecided` expectation keeps the run going. It stays
 * undecided while its measurement lasts, so one node's false report cannot fail it early.
 */
import { formatTime } from '@skep/contract';
import type { Assessment } from './assessment.ts';
import { mustAlwaysHold } from './criterion.ts';
import type { Judge, RunEvidence } from './judge.ts';
import { judgeMetric } from './metrics/metrics.ts';
import { invariantOutcome } from './reasons.ts';

interface Expectation {
  readonly name: string;
  /** True if it must hold at all times, so that nothing later can undo a violation. */
  readonly isConstant?: boolean;
  evaluate(evidence: RunEvidence): Omit<Assessment, 'expectation'>;
}

/** The expectations have a fixed order. The simulator always checks the invariants. */
function expectationsOf({ plan: { expect, waitFor }, runner, histories }: RunEvidence): Expectation[] {
  const list: Expectation[] = [];
  if (expect.downloads !== undefined) list.push(downloadsComplete(expect.downloads));
  if (expect.healed !== undefined) list.push(clusterHealed(expect.healed));
  if (expect.lastFinisher !== undefined) list.push(lastFinisherNearBound(expect.lastFinisher));
  for (const history of histories) {
    const { expectation } = history;
    const evaluate = (evidence: RunEvidence) => judgeMetric(history, evidence);
    list.push({ name: expectation.metric, isConstant: mustAlwaysHold(expectation), evaluate });
  }
  if (runner === 'sim') list.push(invariantsHold());
  else if (expect.invariants) list.push(notJudged('invariants', 'only the simulator can check invariants'));
  if (waitFor !== undefined) list.push(groupsFinish);
  return list;
}

export const judgeExpectations: Judge = (evidence) =>
  expectationsOf(evidence).map(({ name, isConstant = false, evaluate }) => {
    const assessment = { expectation: name, ...evaluate(evidence) };
    if (assessment.outcome === 'passed') return assessment;
    // A failure is certain if it would also stand in a run that goes on. A value that is still missing is not such a failure.
    const soFar = evidence.isSettled ? evaluate({ ...evidence, isSettled: false }) : assessment;
    // A node may still print in time, so the age of its values is no violation until the judge says so.
    const isViolated = isConstant && soFar.violation !== undefined && soFar.reason?.kind !== 'old-value';
    const isCertain = soFar.outcome === 'failed' || isViolated;
    const isOfProgram = soFar.causedBy === undefined && !soFar.miss?.isOfLateAction;
    const endsRun = isCertain && isConstant && evidence.plan.failFast === true && isOfProgram;
    return { ...assessment, isCertain, endsRun };
  });

/** The outcome of an open expectation whose only deadline is the run's limit. */
const openUntilLimit = (ending: RunEvidence['ending']) => (ending === 'complete' ? 'failed' : 'undecided');

const groupsFinish: Expectation = {
  name: 'waitFor',
  evaluate: ({ unfinished, ending }) =>
    unfinished.length === 0
      ? { outcome: 'passed', detail: 'the programs have finished' }
      : {
          outcome: openUntilLimit(ending),
          detail: `${unfinished.join(', ')} did not finish (read the log, or increase limit)`,
          miss: { mayNeedFault: true },
        },
};

function downloadsComplete({ withinMs, share }: { withinMs: number; share: number }): Expectation {
  return {
    name: 'downloads',
    evaluate({ nowMs, timelineDone, downloads, ending }) {
      const all = downloads.flatMap((tracker) => tracker.leeches);
      const isInTime = ({ finished }: (typeof all)[number]) =>
        finished !== undefined && finished.tookMs <= withinMs;
      const hasTime = ({ finished, isCorrupt, sinceMs }: (typeof all)[number]) =>
        finished === undefined && !isCorrupt && nowMs <= sinceMs + withinMs;
      const wrong = all.filter(({ isCorrupt }) => isCorrupt).map(({ slot }) => slot);
      const lacks = (counts: typeof isInTime) =>
        downloads.some(
          ({ leeches }) => leeches.filter(counts).length < Math.ceil(share * leeches.length - 1e-9),
        );
      const failed = lacks(isInTime);
      const isHopeless = wrong.length > 0 || lacks((leech) => isInTime(leech) || hasTime(leech));
      let detail = `${all.filter(isInTime).length} of ${all.length} downloads complete within ${formatTime(withinMs)}`;
      if (wrong.length > 0) detail += `; ${wrong.length} have the wrong SHA-256, such as ${wrong[0]}`;
      if (share < 1) detail += `; ${Math.round(share * 100)} % required`;
      // Do not pass before the timeline is done, because it may still add leeches.
      const facts = { detail, ...(wrong.length > 0 && { holdsUnderLoad: true as const }) };
      if (!timelineDone || downloads.length === 0 || all.some(hasTime))
        return { outcome: isHopeless ? openUntilLimit(ending) : 'undecided', ...facts };
      return { outcome: all.length > 0 && !failed && wrong.length === 0 ? 'passed' : 'failed', ...facts };
    },
  };
}

function clusterHealed({ withinMs }: { withinMs: number }): Expectation {
  return {
    name: 'healed',
    evaluate({ nowMs, timelineDone, healing, unhealthyReason }) {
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
      return {
        outcome: isLate ? 'failed' : 'undecided',
        detail: `not healed ${isLate ? within : 'yet'}: ${reason}`,
      };
    },
  };
}

function lastFinisherNearBound({ timesBound }: { timesBound: number }): Expectation {
  return {
    name: 'lastFinisher',
    evaluate({ timelineDone, downloads, ending }) {
      const open = downloads.filter((tracker) => !tracker.isComplete);
      if (!timelineDone || downloads.length === 0 || open.length > 0) {
        return { outcome: openUntilLimit(ending), detail: 'not all downloads are complete' };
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
        : { outcome: 'undecided', detail: 'the faults have not taken full effect' };
    },
  };
}

function notJudged(name: Expectation['name'], detail: string): Expectation {
  return { name, evaluate: () => ({ outcome: 'not-judged', detail }) };
}
