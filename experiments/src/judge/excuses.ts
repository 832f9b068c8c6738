/**
 * A run fails only if the program is to blame. This file finds the failures that the computer can have caused. See
 * "A busy computer" in docs/reference/verdicts.md.
 */
import { type ExpectationOutcome, formatMetric, type RunRecord, type TimeWindow } from '@skep/contract';
import { firstLineOf } from '@skep/contract/words';

/** A shorter period would let one short stall excuse a failure. */
const MIN_PERIOD_MS = 10_000;
export const MIN_STARVED_SHARE = 1 / 3;

/** Whether the nodes were starved for a large part of some period that ends at `atMs`. */
export function wasStarvedBefore(starved: readonly TimeWindow[], atMs: number): boolean {
  return starved.some((first) => {
    const sinceMs = Math.max(0, Math.min(first.fromMs, atMs - MIN_PERIOD_MS));
    const overlapsMs = starved.map(
      ({ fromMs, untilMs }) => Math.min(untilMs, atMs) - Math.max(fromMs, sinceMs),
    );
    const starvedMs = overlapsMs.reduce((sum, ms) => sum + Math.max(0, ms), 0);
    return starvedMs > 0 && starvedMs >= MIN_STARVED_SHARE * (atMs - sinceMs);
  });
}

/**
 * Makes a failure inconclusive if slowness can cause it, and the nodes were starved before `failedAtMs`. There is no excuse if
 * the program has had the whole `allowedMs` since the starvation ended.
 */
export function excuseStarvation(
  outcome: ExpectationOutcome,
  starved: readonly TimeWindow[],
  failedAtMs: number,
  allowedMs = Infinity,
): ExpectationOutcome {
  if (outcome.outcome !== 'failed' || outcome.holdsUnderLoad || !wasStarvedBefore(starved, failedAtMs))
    return outcome;
  const endedAtMs = starved.findLast(({ fromMs }) => fromMs < failedAtMs)!.untilMs;
  if (failedAtMs - endedAtMs >= Math.max(allowedMs, MIN_PERIOD_MS)) return outcome;
  return { ...outcome, outcome: 'not-judged', excuse: 'starved' };
}

/** Late reports and late faults can cause the same failures as slow nodes, so the same rule applies. */
export function excuseOverload(
  outcome: ExpectationOutcome,
  overloaded: readonly TimeWindow[],
  failedAtMs: number,
): ExpectationOutcome {
  const excused = excuseStarvation(outcome, overloaded, failedAtMs);
  return excused === outcome ? outcome : { ...excused, excuse: 'late' };
}

/** For example "between 2 s and 30 s". The list must not be empty. */
export function describeSpan(starved: readonly TimeWindow[]): string {
  const [from, until] = [starved[0]!.fromMs, starved.at(-1)!.untilMs].map((ms) => formatMetric(ms, 'ms'));
  return `between ${from} and ${until}`;
}

/** The `problem` of a run with an excused failure. It names what the run has seen. Undefined for any other run. */
export function describeExcuse(
  outcomes: readonly ExpectationOutcome[],
  starved: readonly TimeWindow[] = [],
): string | undefined {
  const excused = outcomes.find(({ excuse }) => excuse !== undefined);
  if (excused === undefined) return undefined;
  const seen = `${excused.expectation} failed: ${firstLineOf(excused.detail).replace(/\.$/, '')}.`;
  if (excused.excuse === 'late') return `Skep was late, so this does not count. ${seen}`;
  return `Other work starved the nodes ${describeSpan(starved)}, so this does not count. ${seen} Repeat the run on an idle computer.`;
}

/** Whether the run saw a failure that starvation has excused. */
export const wasExcusedByLoad = ({ expectations }: RunRecord): boolean =>
  expectations.some(({ excuse }) => excuse === 'starved');
