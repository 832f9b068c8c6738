/**
 * An expectation with a fixed time relies on the times of the timeline. If Skep was late, neither a pass nor a failure may say
 * anything about the program. See docs/reference/verdicts.md#late-actions.
 */
import {
  type ActionRecord,
  formatMetric,
  formatTime,
  MAX_LATE_MS,
  type MetricExpectation,
} from '@skep/contract';
import { mustAlwaysHold } from '../criterion.ts';
import { replayBreaches } from './crossings.ts';
import type { MetricHistory } from './history.ts';

/** A late action matters if it has taken this share of the time that the program had until a bound of the window. */
const MIN_SHARE_OF_TIME = 0.1;

/** A pass says nothing about a fault that should have happened in the expectation's window, but came too late for it. */
export function findMissedFault(
  { fromMs = 0, untilMs }: MetricExpectation,
  actions: readonly ActionRecord[],
): string | undefined {
  if (untilMs === undefined || fromMs === 'lastFault') return undefined;
  /** The result is negative if the fault lies outside the window. */
  const overlapMs = (startMs: number, forMs: number) =>
    Math.min(untilMs, startMs + forMs) - Math.max(fromMs, startMs);
  const moved = actions.find(({ atMs, lateMs, forMs }) => {
    if (forMs === undefined || atMs - lateMs >= untilMs) return false;
    const [planned, real] = [overlapMs(atMs - lateMs, forMs), overlapMs(atMs, forMs)];
    return planned >= 0 && (real < 0 || planned - real > MAX_LATE_MS);
  });
  if (moved === undefined) return undefined;
  const { action, entry, atMs } = moved;
  return `the ${action} of ${entry} was late, and came at ${formatTime(atMs)}, so the window until ${formatTime(untilMs)} missed some or all of it`;
}

/**
 * Returns an action whose lateness can explain the failure of this expectation. `isOfEvents` is true for a window of observations
 * or messages, whose start also matters.
 */
export function findLateCause(
  history: MetricHistory,
  isOfEvents: boolean,
  actions: readonly ActionRecord[],
): ActionRecord | undefined {
  const { criterion, fromMs, untilMs } = history;
  if (mustAlwaysHold(criterion)) return actions.find((action) => explainsBreaches(action, history));
  const usesStart = fromMs > 0 && (isOfEvents || criterion.holds === 'onAverage');
  const boundsMs = [...(usesStart ? [fromMs] : []), ...(untilMs < Infinity ? [untilMs] : [])];
  return actions.find(({ atMs, lateMs, forMs = 0 }) => {
    const plannedMs = [atMs - lateMs, atMs - lateMs + forMs];
    const hasTakenTime = (boundMs: number) =>
      plannedMs.some((edgeMs) => edgeMs < boundMs && lateMs > MIN_SHARE_OF_TIME * (boundMs - edgeMs));
    return lateMs > MAX_LATE_MS && boundsMs.some(hasTakenTime);
  });
}

/** True if the action should have come before the window, and the bounds hold once the window is as late as the action. */
function explainsBreaches({ atMs, lateMs }: ActionRecord, history: MetricHistory): boolean {
  const { criterion, changes, fromMs, untilMs, reportedUntilMs, lastBreachMs, sampledFailure } = history;
  if (fromMs === 0 || lateMs === 0 || atMs - lateMs > fromMs || sampledFailure?.reason.kind === 'no-value')
    return false;
  const window = { fromMs, untilMs, reportedUntilMs };
  const [first] = replayBreaches(criterion, changes, window);
  const [later] = replayBreaches(criterion, changes, { ...window, fromMs: fromMs + lateMs });
  const hasEarlyBreach = first !== undefined || lastBreachMs >= fromMs;
  return (
    hasEarlyBreach && lastBreachMs < fromMs + lateMs && (later === undefined || fromMs + lateMs > untilMs)
  );
}

export function describeLateness({ action, entry, atMs, lateMs }: ActionRecord): string {
  return `the ${action} of ${entry} came ${formatMetric(lateMs, 'ms')} late, at ${formatMetric(atMs, 'ms')}`;
}
