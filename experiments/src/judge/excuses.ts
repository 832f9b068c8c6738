/**
 * A run fails only if the program is to blame. This file finds the failures that a disturbance can explain. See
 * docs/reference/verdicts.md#was-the-run-disturbed.
 */
import type { ExpectationOutcome, RunRecord } from '@skep/contract';
import { describeSpan, joinTimes, type Slowdown } from '../evidence/disturbances.ts';
import type { Assessment, Miss } from './assessment.ts';
import { headlineOf } from './reasons.ts';

export type Excuse = NonNullable<ExpectationOutcome['excuse']>;

/** The times in which other work starved a node, the control API was overloaded, or Skep's queue dropped packets. */
export type Slowdowns = Readonly<Record<'starved' | 'overloaded' | 'dropped', readonly Slowdown[]>>;

/**
 * Studies and hunts treat all of these alike, through `wasExcused`. A study keeps the run's figures, because it may be the
 * worst run. A hunt repeats its timeline alone.
 */
const disturbances: Record<Excuse, { readonly cause: string; readonly advice: string }> = {
  starved: { cause: 'Other work starved the nodes', advice: 'Repeat the run on an idle computer.' },
  overloaded: {
    cause: 'The control API was overloaded',
    advice: 'Use fewer nodes, or a faster computer for it.',
  },
  dropped: {
    cause: "Skep's own queue for delays dropped packets",
    advice: 'Use slower links, raise net.core.rmem_max, or use a kernel with netem.',
  },
  late: { cause: 'Skep was late', advice: 'Repeat the run on an idle computer.' },
};

/** Whether the run saw a failure that a disturbance has excused. */
export const wasExcused = ({ expectations }: RunRecord): boolean =>
  expectations.some(({ excuse }) => excuse !== undefined);

/** A shorter period would let one short stall excuse a failure. */
const MIN_PERIOD_MS = 10_000;
const MIN_SHARE = 1 / 3;

/** The disturbance that is enough to explain a failure, if there is one. Load never excuses wrong data or a crash. */
export function excuseOf(
  { holdsUnderLoad, miss }: Pick<Assessment, 'holdsUnderLoad'> & { miss: Miss },
  { starved, overloaded, dropped }: Slowdowns,
): Excuse | undefined {
  if (miss.isOfLateAction) return 'late';
  if (holdsUnderLoad) return undefined;
  if (explains(starved, miss)) return 'starved';
  if (explains(dropped, miss)) return 'dropped';
  // Late reports leave the program no work that it must catch up on.
  return explains(overloaded, { atMs: miss.atMs, allowedMs: 0 }) ? 'overloaded' : undefined;
}

function explains(slowdowns: readonly Slowdown[], { atMs, byMs, allowedMs = Infinity, tail }: Miss): boolean {
  const strongEnough = slowdowns.filter(({ delayMs = Infinity }) => delayMs >= (byMs ?? Infinity));
  const times = joinTimes(strongEnough).filter(({ fromMs }) => fromMs < atMs);
  if (times.length === 0 || atMs - times.at(-1)!.untilMs >= Math.max(allowedMs, MIN_PERIOD_MS)) return false;
  const covers = (share: number, sinceMs: number) => {
    const overlapsMs = times.map(
      ({ fromMs, untilMs }) => Math.min(untilMs, atMs) - Math.max(fromMs, sinceMs),
    );
    const coveredMs = overlapsMs.reduce((sum, ms) => sum + Math.max(0, ms), 0);
    // A slow operation can have begun before the timeline, where these times are cut off.
    const neededMs = Math.max(Math.min(byMs ?? 0, atMs), share * (atMs - sinceMs));
    return coveredMs > 0 && coveredMs >= neededMs;
  };
  if (tail !== undefined && covers(tail.share, tail.fromMs)) return true;
  return times.some(({ fromMs }) => covers(MIN_SHARE, Math.max(0, Math.min(fromMs, atMs - MIN_PERIOD_MS))));
}

/** The `problem` of a run with an excused failure. It names what the run has seen. Undefined for any other run. */
export function describeExcuse(
  outcomes: readonly ExpectationOutcome[],
  slowdowns: Slowdowns,
): string | undefined {
  const { excuse, expectation, detail = '' } = outcomes.find((each) => each.excuse !== undefined) ?? {};
  if (excuse === undefined) return undefined;
  const { cause, advice } = disturbances[excuse];
  const when = excuse === 'late' ? '' : ` ${describeSpan(slowdowns[excuse])}`;
  return `${cause}${when}, so this does not count. ${expectation} failed: ${headlineOf(detail)}. ${advice}`;
}

/**
 * A line for a run that could not go on while its nodes were starved, or else an empty text. Before the timeline, `load` is the
 * share of the time in which a node was starved.
 */
export function describeStarvation(load: number | (Slowdowns & { readonly nowMs: number })): string {
  const isAtStart = typeof load === 'number';
  const wasStarved = isAtStart ? load > MIN_SHARE : explains(load.starved, { atMs: load.nowMs });
  if (!wasStarved) return '';
  const { cause, advice } = disturbances.starved;
  return `${cause} ${isAtStart ? 'during their start' : describeSpan(load.starved)}, which can cause the problem below. ${advice}\n`;
}
