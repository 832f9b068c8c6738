/**
 * Judges one entry of `expect.metrics`. A metric with samples has its history (history.ts), in which samples.ts finds the
 * moments that decide. Any other metric has one figure for its window. Both ways end in the same rules (../rules.ts).
 */
import {
  type ActionRecord,
  followsSamples,
  formatTime,
  MAX_LATE_MS,
  type MetricExpectation,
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
import { type Criterion, describeEnd, describeExpectation } from '../criterion.ts';
import { describeFinding, type Judgement, undecided } from '../reasons.ts';
import { findBreach, judgeFigure, missingData } from '../rules.ts';
import { explainGrowth } from './growth.ts';
import type { MetricHistory } from './history.ts';
import { judgeSamples, type RunProgress } from './samples.ts';

export interface MetricEvidence extends RunProgress, Pick<Sample, 'select'> {
  /** The actions of the timeline so far. */
  actions(): readonly ActionRecord[];
}

export function judgeMetric(history: MetricHistory, evidence: MetricEvidence) {
  const { expectation } = history;
  const name = expectation.metric;
  const judgement = withOtherNames(judge(history, evidence), expectation, evidence);
  const late = judgement.outcome === 'passed' ? findLateFault(expectation, evidence) : undefined;
  if (late !== undefined) return { outcome: 'not-judged', detail: late } as const;
  const expected = describeExpectation(expectation, '').trimStart();
  const detail = `${describeFinding(name, judgement)}, expected ${name} ${expected}${describeEnd(expectation)}`;
  return { ...judgement, detail, expected };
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

/** A pass says nothing about a fault that should have happened in the expectation's window, but came too late for it. */
function findLateFault(
  { fromMs = 0, untilMs }: MetricExpectation,
  evidence: MetricEvidence,
): string | undefined {
  if (untilMs === undefined || fromMs === 'lastFault') return undefined;
  /** The result is negative if the fault lies outside the window. */
  const overlapMs = (startMs: number, forMs: number) =>
    Math.min(untilMs, startMs + forMs) - Math.max(fromMs, startMs);
  const moved = evidence.actions().find(({ atMs, lateMs, forMs }) => {
    if (forMs === undefined || atMs - lateMs >= untilMs) return false;
    const [planned, real] = [overlapMs(atMs - lateMs, forMs), overlapMs(atMs, forMs)];
    return planned >= 0 && (real < 0 || planned - real > MAX_LATE_MS);
  });
  if (moved === undefined) return undefined;
  const { action, entry, atMs } = moved;
  return `the ${action} of ${entry} was late, and came at ${formatTime(atMs)}, so the window until ${formatTime(untilMs)} missed some or all of it`;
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
