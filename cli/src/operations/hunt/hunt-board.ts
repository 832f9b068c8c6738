/** Shows the progress of a hunt in the terminal. */

import { join } from 'node:path';
import { studyFiles } from '@skep/contract';
import { countOf } from '@skep/contract/words';
import {
  type Alarm,
  courseInWords,
  type Hunt,
  isSearch,
  type Trial,
  type TrialResult,
} from '@skep/experiments/hunt';
import type { Context } from '../../basics/context.ts';
import { createBoard } from '../../basics/terminal/board.ts';
import { formatDuration, printable } from '../../basics/terminal/format.ts';
import type { Jobs } from './load.ts';
import type { HuntAssignment } from './options.ts';

const phaseNames: Partial<Record<Trial['phase'], string>> = {
  control: 'control',
  alone: 'retry',
  shrink: 'shrink',
  confirm: 'rerun',
  old: 'old',
};

/** For example "run 3" or "rerun 1". */
export const labelOf = (trial: Trial) => `${phaseNames[trial.phase] ?? 'run'} ${trial.number}`;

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
  let hasNotedOverload = false;
  const timeLeft = () => {
    const [done, tookMs] = [hunt.results.length, now() - startedAtMs];
    const leftMs = Math.min(forMs - tookMs, done < 2 ? Infinity : (tookMs / done) * (runs - done));
    return leftMs === Infinity || leftMs < 1_000 ? '' : `about ${formatDuration(leftMs)} left`;
  };
  /** `running` has the time that each run has reached. */
  const show = (running: ReadonlyMap<Trial, number>) => {
    const fraction = Math.min(1, Math.max(hunt.results.length / runs, (now() - startedAtMs) / forMs));
    const isSearching = running.keys().every(isSearch);
    // Without a terminal, the line after each run shows the progress.
    if (!output.progress.isTTY) return;
    board.show([
      {
        label: 'hunt',
        fraction,
        detail: isSearching ? timeLeft() : 'shrinking and confirming a failure',
      },
      ...[...running].map(([trial, atMs]) => {
        const detail = `at ${Math.round(atMs / 1_000)} s: ${courseInWords(trial, hunt.targets)}`;
        return { label: labelOf(trial), fraction: undefined, detail };
      }),
    ]);
  };
  const printResult = (result: TrialResult) => {
    const { record, wasOverloaded } = result;
    const ofOtherFailure = hunt.failsOtherwise(result) ? 'in another way' : '';
    const remark = isSearch(result) ? timeLeft() : ofOtherFailure;
    // The summary shows such a crash, once for all its runs.
    const failedStart =
      record.failedStart && `${record.failedStart.slot} failed at its start, before any fault`;
    const { length: missed } = record.faults.filter(({ hasHappened, problem }) => problem && !hasHappened);
    const ofMissed = missed === 0 ? '' : `, but ${countOf(missed, 'fault')} did not happen`;
    const words =
      (failedStart ?? courseInWords(result, hunt.targets) + ofMissed) + (remark && ` (${remark})`);
    note(printable(`  ${labelOf(result).padEnd(10)} ${record.verdict.padEnd(7)} ${words}`));
    const problem = failedStart === undefined ? record.problem : undefined;
    for (const line of problem?.split('\n') ?? []) note(printable(`             ${line}`));
    if (wasOverloaded && !hasNotedOverload) {
      note('This computer is overloaded, which can slow the programs down.');
      hasNotedOverload = true;
    }
    if (jobs.count !== notedJobs) note(`Running ${jobs.count} at a time. --jobs sets another number.`);
    notedJobs = jobs.count;
  };
  const printAlarm = ({ run, symptom }: Alarm, isInDoubt: boolean) => {
    const headline = isInDoubt ? 'Possible failure' : 'Found a failure';
    note(
      printable(
        `${headline} in ${labelOf(run)}${run.phase === 'alone' ? ', which ran alone' : ''}: ${symptom.text}.`,
      ),
    );
    note(`  report        ${join(run.bundle!, studyFiles.report)}`);
    if (isInDoubt) note('  Other work may have slowed it down, so it must also fail alone.');
  };
  const settle = () => {
    if (output.progress.isTTY) board.show([]);
    board.settle();
  };
  return { note, show, printResult, printAlarm, settle };
}
