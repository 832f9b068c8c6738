/** Compares a value with the bounds in a scenario, and puts these bounds and their times into words. */
import {
  boundSchemas,
  choicesOf,
  formatTime,
  judgesWholeRun,
  type MetricExpectation,
  metricNamed,
  windowOf,
} from '@skep/contract';

type Bounds = { readonly atLeast?: number | undefined; readonly atMost?: number | undefined };

/** Parsing takes much longer than a comparison, and each value of each node is compared. */
const parsedBounds = new WeakMap<MetricExpectation, Bounds>();

/** The bounds in the unit of the metric. */
export function boundsOf(plan: MetricExpectation): Bounds {
  if (!parsedBounds.has(plan)) {
    const schema = boundSchemas[metricNamed(plan.metric).unit];
    const parse = (bound: unknown) => (bound === undefined ? undefined : schema.parse(bound));
    parsedBounds.set(plan, { atLeast: parse(plan.atLeast), atMost: parse(plan.atMost) });
  }
  return parsedBounds.get(plan)!;
}

/** True if `value` is inside the bounds. A missing value never meets a condition. */
export function isMet(plan: MetricExpectation, value: number | undefined): boolean {
  const { atLeast = -Infinity, atMost = Infinity } = boundsOf(plan);
  return value !== undefined && value >= atLeast && value <= atMost;
}

export const mustAlwaysHold = ({ holds }: MetricExpectation) => holds === 'always' || holds === 'never';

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
  const coversWindow = fromMs !== undefined && windowOf(plan) !== undefined;
  if (!judgesWholeRun(plan) && !coversWindow)
    words.push(withinMs === undefined ? phrases[holds] : `within ${formatTime(withinMs)}`);
  if (fromMs !== undefined)
    words.push(fromMs === 'lastFault' ? 'of the last fault’s end' : `from ${formatTime(fromMs)}`);
  return words.join(' ');
}

export function describeEnd({ untilMs }: MetricExpectation): string {
  return untilMs === undefined ? '' : ` until ${formatTime(untilMs)}`;
}
