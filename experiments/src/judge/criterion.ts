/** An expectation for a metric, with its name and its bounds parsed. This file also puts it into words. */
import {
  boundSchemas,
  choicesOf,
  formatTime,
  type MetricExpectation,
  metricNamed,
  metricOfExpectation,
  type ParsedMetric,
} from '@skep/contract';

export interface Criterion extends Omit<MetricExpectation, 'metric' | 'atLeast' | 'atMost'> {
  readonly metric: ParsedMetric;
  /** The bounds in the unit of the metric. */
  readonly atLeast?: number | undefined;
  readonly atMost?: number | undefined;
}

export function criterionOf(expectation: MetricExpectation): Criterion {
  const schema = boundSchemas[metricNamed(expectation.metric).unit].optional();
  const [atLeast, atMost] = [schema.parse(expectation.atLeast), schema.parse(expectation.atMost)];
  return { ...expectation, metric: metricOfExpectation(expectation), atLeast, atMost };
}

/** True if `value` is inside the bounds. A missing value never meets a criterion. */
export function isMet(
  { atLeast = -Infinity, atMost = Infinity }: Criterion,
  value: number | undefined,
): boolean {
  return value !== undefined && value >= atLeast && value <= atMost;
}

/** True if any one node can meet the bounds for all, as with `isLeader.max` and `atLeast: 1`. */
export function needsOneNode({ metric: { statistic }, atLeast, atMost, holds }: Criterion): boolean {
  const [lower, upper] = holds === 'never' ? [atMost, atLeast] : [atLeast, atMost];
  if (statistic === 'min') return lower === undefined;
  return (statistic === 'max' || statistic === 'sum') && upper === undefined;
}

export const mustAlwaysHold = ({ holds }: Pick<Criterion, 'holds'>) =>
  holds === 'always' || holds === 'never';

/** For example, `progress of peer-2 at least 50%`. */
export function describeCondition(
  { metric, of, atLeast, atMost, grows }: MetricExpectation,
  name: string = metric,
): string {
  const subject = of === undefined ? name : `${name} of ${choicesOf(of).join(', ')}`;
  if (grows) return `${subject} to grow`;
  if (atLeast === atMost) return `${subject} exactly ${atLeast}`;
  if (atMost === undefined) return `${subject} at least ${atLeast}`;
  return atLeast === undefined
    ? `${subject} at most ${atMost}`
    : `${subject} between ${atLeast} and ${atMost}`;
}

const phrases = { always: 'at all times', never: 'at no time', atEnd: 'at the end', onAverage: 'on average' };

/** For example, `leaders at most 1 at all times from 5s`. It leaves out `until`, which `describeEnd` adds. */
export function describeExpectation(plan: MetricExpectation, name?: string): string {
  const { withinMs, holds = 'atEnd', fromMs } = plan;
  const words = [describeCondition(plan, name)];
  const { source, window } = metricOfExpectation(plan);
  const isPlainValue =
    source === 'nodes' &&
    (plan.of ?? plan.grows ?? plan.holds ?? withinMs ?? fromMs ?? plan.untilMs) === undefined;
  if (window === undefined && (source === 'cluster' || source === 'nodes') && !isPlainValue)
    words.push(withinMs === undefined ? phrases[holds] : `within ${formatTime(withinMs)}`);
  if (fromMs !== undefined)
    words.push(fromMs === 'lastFault' ? 'of the last fault’s end' : `from ${formatTime(fromMs)}`);
  return words.join(' ');
}

export function describeEnd({ untilMs }: MetricExpectation): string {
  return untilMs === undefined ? '' : ` until ${formatTime(untilMs)}`;
}
