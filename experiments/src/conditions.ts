/** Compares the values of metrics with the bounds in a scenario. */
import { boundSchemas, choicesOf, type MetricExpectation, metricNamed } from '@skep/contract';

/** True if `value` is inside the bounds. A missing value never meets a condition. */
export function isMet({ metric, atLeast, atMost }: MetricExpectation, value: number | undefined): boolean {
  if (value === undefined) return false;
  const bound = boundSchemas[metricNamed(metric).unit];
  return (
    (atLeast === undefined || value >= bound.parse(atLeast)) &&
    (atMost === undefined || value <= bound.parse(atMost))
  );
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
