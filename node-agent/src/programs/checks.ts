/** Performs the checks and the scrapes for which life.ts asks, and tells it their results. */
import { messageOf } from '@skep/contract/unknown-values';
import type { StartNews } from './life-step.ts';
import { missingSign, type ProbeTarget, scrape } from './probes.ts';
import type { StartValues } from './program-values.ts';

/** One start of the program. */
export interface CheckedStart extends StartValues {
  /** Passes news of this start to the state machine. */
  readonly tell: (news: StartNews) => void;
  /** Ends the probes of this start. */
  readonly end: AbortController;
}

export async function check(
  start: CheckedStart,
  kind: 'check-ready' | 'recheck' | 'scrape',
  given: ProbeTarget,
): Promise<void> {
  // A failed scrape does not make a ready program unready.
  const target = kind === 'recheck' ? { ...given, command: { ...given.command, scrape: undefined } } : given;
  const answer = kind === 'recheck' ? 'rechecked' : 'checked';
  try {
    // Without `metrics`, the endpoint is only for Prometheus.
    if (kind === 'scrape' && target.command.metrics) logScrape(start, target, await scrape(target));
    start.tell({ kind: answer, missing: kind === 'scrape' ? undefined : await missingSign(target) });
  } catch (error) {
    if (target.command.isLasting)
      start.tell({ kind: answer, missing: `its check could not run: ${messageOf(error)}` });
    else couldNotRun(start, error);
  }
}

/** Logs only changes, because an endpoint that is down would otherwise fill the log. */
function logScrape(start: CheckedStart, { context }: ProbeTarget, problem: string | undefined): void {
  if (problem === start.scrapeProblem || start.end.signal.aborted) return;
  start.scrapeProblem = problem;
  const news = problem
    ? `A scrape failed, so its metrics keep their last values: ${problem}.`
    : 'Scrapes work again.';
  context.log.info('output', { line: `skep: ${news}` });
}

export function couldNotRun(start: CheckedStart, error: unknown): void {
  start.tell({ kind: 'failed', failure: { cause: 'start', problem: `could not run: ${messageOf(error)}` } });
}
