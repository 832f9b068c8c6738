/**
 * Judges one entry of `expect.metrics`. A metric with samples has its history (history.ts), in which samples.ts finds the
 * moments that decide. Any other metric has one figure for its window. Both ways end in the same rules (../rules.ts).
 */
import {
  type ActionRecord,
  followsSamples,
  type MetricExpectation,
  metricNamed,
  parseMetric,
} from '@skep/contract';
import { isPresent, type Sample } from '../../evidence/nodes.ts';
import {
  type FigureEvidence,
  figureOf,
  otherNames,
  sampledFigure,
  withRealSource,
} from '../../figures/figure.ts';
import type { Assessment } from '../assessment.ts';
import { type Criterion, describeEnd, describeExpectation, mustAlwaysHold } from '../criterion.ts';
import { describeFinding, type Judgement, undecided } from '../reasons.ts';
import { findBreach, judgeFigure, missingData } from '../rules.ts';
import { explainGrowth } from './growth.ts';
import type { MetricHistory } from './history.ts';
import { describeLateness, findLateCause, findMissedFault } from './lateness.ts';
import { judgeSamples, type RunProgress } from './samples.ts';

export interface MetricEvidence extends RunProgress, Pick<Sample, 'select'> {
  /** The actions of the timeline so far. */
  actions(): readonly ActionRecord[];
}

export function judgeMetric(
  history: MetricHistory,
  evidence: MetricEvidence,
): Omit<Assessment, 'expectation'> {
  const { expectation, untilMs } = history;
  const name = expectation.metric;
  const judgement = withOtherNames(judge(history, evidence), expectation, evidence);
  const expected = describeExpectation(expectation, '').trimStart();
  const detail = `${describeFinding(name, judgement)}, expected ${name} ${expected}${describeEnd(expectation)}`;
  const assessment = { ...judgement, detail, expected };
  if (judgement.outcome === 'passed') {
    const missed = findMissedFault(expectation, evidence.actions());
    return missed === undefined ? assessment : { outcome: 'not-judged', detail: missed };
  }
  if (judgement.outcome !== 'failed' && judgement.violation === undefined) return assessment;
  const isOfEvents =
    withRealSource(history.criterion.metric, evidence).source !== 'nodes' && history.criterion.metric.window;
  const late = findLateCause(history, Boolean(isOfEvents), evidence.actions());
  if (late !== undefined && judgement.outcome === 'failed')
    return {
      ...assessment,
      outcome: 'not-judged',
      excuse: 'late',
      detail: `${detail} (${describeLateness(late)})`,
    };
  // The rest of the window may still show a violation that no lateness explains.
  if (late !== undefined) return { ...assessment, violation: undefined };
  const failedAtMs = judgement.violation?.atMs ?? Math.min(untilMs, evidence.nowMs);
  return {
    ...assessment,
    failedAtMs,
    ...(isBrokenInvariant(expectation, judgement) && { holdsUnderLoad: true }),
  };
}

/** Slowness can break `always` and `never` only for a time, or by leaving a node without a current value. */
function isBrokenInvariant(expectation: MetricExpectation, { reason }: Judgement): boolean {
  const isTime =
    metricNamed(expectation.metric).unit === 'ms' || /seconds$/i.test(parseMetric(expectation.metric).name);
  return mustAlwaysHold(expectation) && reason.kind === 'wrong-value' && !isTime;
}

function judge(history: MetricHistory, evidence: MetricEvidence): Judgement {
  const { expectation, criterion } = history;
  const metric = withRealSource(criterion.metric, evidence);
  if (metric.source === 'nodes' || metric.source === 'cluster') {
    const judgement = judgeSamples(history, evidence);
    return expectation.grows ? explainGrowth(judgement) : judgement;
  }
  // The check of the scenario refuses this for every metric but a `.mean`, whose source it cannot know.
  if (followsSamples(expectation))
    return missingData(
      `${metric.name} is an observation, so it takes a window with from and until, but no within or holds`,
    );
  if (!evidence.isSettled) return undecided('window-open');
  return judgeFigure(criterion, figureOf(metric, evidence, { selection: evidence.select(criterion.of) }));
}

/** Adds the names that exist to the failure of a name that no node has. */
function withOtherNames(
  judgement: Judgement,
  expectation: MetricExpectation,
  evidence: FigureEvidence,
): Judgement {
  const { reason } = judgement;
  if (reason.kind !== 'no-value' || reason.slots === undefined || reason.forMs !== undefined)
    return judgement;
  const otherMetrics = otherNames(withRealSource(parseMetric(expectation.metric), evidence), evidence);
  return { ...judgement, reason: { ...reason, otherMetrics } };
}

/** Whether the condition of a `when` holds for the nodes of a group. A combination takes the values that exist. */
export function holdsNow(
  criterion: Criterion,
  evidence: FigureEvidence & Pick<Sample, 'readingsOf' | 'select'>,
): boolean {
  const metric = withRealSource(criterion.metric, evidence);
  if (metric.source === 'observations') {
    const { values } = figureOf(metric, evidence, { selection: evidence.select(criterion.of) });
    return values.length > 0 && findBreach(criterion, values) === undefined;
  }
  const isCombined = metric.statistic !== undefined;
  const readings = evidence.readingsOf(metric, criterion.of);
  const present = readings.filter((each) => isPresent(each) && !(isCombined && each.isSilent));
  const figure = sampledFigure(metric, present, evidence.nodes.endMs);
  return (
    judgeFigure({ ...criterion, missing: isCombined ? 'ignore' : undefined }, figure).outcome === 'passed'
  );
}
