/** Compares the values of metrics with the bounds in a scenario. */
import { boundSchemas, choicesOf, type MetricExpectation, metricNamed } from '@skep/contract';

/** The bounds in the unit of the metric. */
export function boundsOf({ metric, atLeast, atMost }: MetricExpectation): {
  atLeast?: number;
  atMost?: number;
} {
  const bound = boundSchemas[metricNamed(metric).unit].optional();
  return { atLeast: bound.parse(atLeast), atMost: bound.parse(atMost) };
}

/** True if `value` is inside the bounds. A missing value never meets a condition. */
export function isMet(plan: MetricExpectation, value: number | undefined): boolean {
  const { atLeast = -Infinity, atMost = Infinity } = boundsOf(plan);
  return value !== undefined && value >= atLeast && value <= atMost;
}

/** For example, `progress of peer-2 at least 50%`. */
export function describeCondition(
  { metric, of, atLeast, atMost }: MetricExpectation,
  name: string = metric,
): string {
  const subject = of === undefined ? name : `${name} of ${choicesOf(of).join(', ')}`;
  if (atLeast === atMost) return `${subject} exactly ${atLeast}`;
  if (atMost === undefined) return `${subject} at least ${atLeast}`;
  return atLeast === undefined
    ? `${subject} at most ${atMost}`
    : `${subject} between ${atLeast} and ${atMost}`;
}
