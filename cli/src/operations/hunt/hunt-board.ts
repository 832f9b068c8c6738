/** Shows the progress of a hunt in the terminal. */

import { type Hunt, type Trial, type TrialResult, timelineInWords } from '@skep/experiments/hunt';
import type { Context } from '../../basics/context.ts';
import { createBoard } from '../../basics/terminal/board.ts';
import { formatDuration, printable } from '../../basics/terminal/format.ts';
import type { Jobs } from './load.ts';
import type { HuntAssignment } from './options.ts';

const searchPhases = ['baseline', 'series', 'long', 'random'];

/** For example "run 3" or "rerun 1". */
export const labelOf = ({ phase, number }: Trial) =>
  `${searchPhases.includes(phase) ? 'run' : phase.replace('confirm', 'rerun')} ${number}`;

export type HuntBoard = ReturnType<typeof createHuntBoard>;

/** Call this when the hunt starts, because the estimate of the remaining time counts from now. */
export function createHuntBoard(
  { host, output }: Context,
  hunt: Hunt,
  { search }: HuntAssignment,
  jobs: Jobs,
) {
  const { runs, forMs } = search;
  const now = () => host.clock.now();
  const board = createBoard({ sink: output.progress, colour: output.colour, now });
  const note = (line: string) => board.print(line);
  const startedAtMs = now();
  let notedJobs = jobs.count;
  const timeLeft = () => {
    const [done, tookMs] = [hunt.results.length, now() - startedAtMs];
    const leftMs = Math.min(forMs - tookMs, done < 2 ? Infinity : (tookMs / done) * (runs - done));
    return leftMs === Infinity || leftMs < 1_000 ? '' : `about ${formatDuration(leftMs)} left`;
  };
  /** `running` has the time that each run has reached. */
  const show = (running: ReadonlyMap<Trial, number>) => {
    const fraction = Math.min(1, Math.max(hunt.results.length / runs, (now() - startedAtMs) / forMs));
    const isSearching = hunt.findings.every(({ reruns }) => reruns);
    // Without a terminal, the line after each run shows the progress.
    if (!output.progress.isTTY) return;
    board.show([
      {
        label: 'hunt',
        fraction,
        detail: isSearching ? timeLeft() : 'shrinking and confirming a failure',
      },
      ...[...running].map(([trial, atMs]) => {
        const detail = `at ${Math.round(atMs / 1_000)} s: ${timelineInWords(trial.timeline, hunt.targets)}`;
        return { label: labelOf(trial), fraction: undefined, detail };
      }),
    ]);
  };
  const printResult = (result: TrialResult) => {
    const { phase, timeline, record, wasOverloaded } = result;
    const left = searchPhases.includes(phase) ? timeLeft() : '';
    const words = timelineInWords(timeline, hunt.targets) + (left && ` (${left})`);
    note(printable(`  ${labelOf(result).padEnd(10)} ${record.verdict.padEnd(7)} ${words}`));
    if (record.problem) note(printable(`             ${record.problem.split('\n')[0]}`));
    if (wasOverloaded) note('             This computer was overloaded during that run.');
    if (jobs.count !== notedJobs) note(`Running ${jobs.count} at a time. --jobs sets another number.`);
    notedJobs = jobs.count;
  };
  const settle = () => {
    if (output.progress.isTTY) board.show([]);
    board.settle();
  };
  return { note, show, printResult, settle };
}
