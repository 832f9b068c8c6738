/** Writes a study's tables and report, and prints its result. */
import { join } from 'node:path';
import { MERGED_LOG, studyFiles, type Verdict } from '@skep/contract';
import { analyse, type PlannedRun } from '@skep/experiments';
import type { StudyFolder } from '@skep/experiments/study';
import { exitCodes } from '../../basics/exit-codes.ts';
import { caseOfRun, problemOf } from '../../basics/junit.ts';
import { writeResultFiles } from '../../basics/result-files.ts';
import { printable } from '../../basics/terminal/format.ts';
import type { Output } from '../../basics/terminal/output.ts';
import { type RunFlags, runCommandFor } from '../assignment/assignment.ts';
import { saving } from '../run/saving.ts';
import type { Watch } from '../watch/watch.ts';
import { studySummaryLines } from './study-summary.ts';

const MAX_LISTED = 20;

/** Returns the exit status. If `runs` is only a part of the study, the status is that of those runs. */
export function concludeStudy(
  output: Output,
  folder: StudyFolder,
  runs: readonly PlannedRun[],
  flags: RunFlags = {},
  watch?: Watch,
): number {
  const summary = analyse(saving(() => folder.publish()));
  const { path, study } = folder;
  const isWhole = runs.length === study.runs.length;
  const by = Object.groupBy(runs, (run) => folder.recordOf(run)?.verdict ?? 'missing');
  const hasGaps = (by.inconclusive ?? by.missing) !== undefined;
  const canComplete = hasGaps && runs.some((run) => !folder.isDecided(run));
  const ownVerdict: Verdict = by.failed ? 'failed' : hasGaps ? 'inconclusive' : 'passed';
  const verdict = isWhole ? summary.verdict : ownVerdict;
  const report = join(path, studyFiles.report);
  const logged = [...(by.failed ?? []), ...(by.inconclusive ?? [])].find((run) => folder.recordOf(run)?.logs);
  const part = `This part, ${runs.length} of ${study.runs.length} runs: ${verdict}`;
  const reason = isWhole ? `${summary.headline} ${summary.failure || summary.sentence}` : `${part}.`;
  watch?.conclude({ verdict, reason, folder: path });
  const lines = [
    ...studySummaryLines(summary),
    ...(['failed', 'inconclusive', 'missing'] as const).flatMap((kind) => listRuns(kind, by[kind] ?? [])),
    ...(canComplete ? [`To complete the study, run: ${runCommandFor(path, flags)}`] : []),
    ...(canComplete && by.inconclusive
      ? ['That uses saved copies. If you change a file, run the scenario again instead.']
      : []),
    isWhole ? verdict : part,
    `  table         ${join(path, studyFiles.table)}`,
    `  report        ${report}`,
    ...(logged ? [`  log           ${join(folder.bundleOf(logged), MERGED_LOG)}`] : []),
  ];
  for (const line of lines) output.line(line);
  const missing = (by.missing ?? []).map(({ number, variant, seed }) => ({
    run: number,
    variant: variant.name,
    seed,
  }));
  output.result({ verdict, folder: path, report, missing, summary });
  const cases = runs.map((run) => caseOfRun(run.variant.name, `seed ${run.seed}`, folder.recordOf(run)));
  // `expect.variants` can fail a study whose runs have all passed.
  const whole = { group: study.name, name: 'study', problem: problemOf(verdict), details: lines.join('\n') };
  saving(() =>
    writeResultFiles(flags, {
      command: 'skep run',
      name: study.name,
      verdict,
      summary: [reason, ...summary.warnings],
      expectations: summary.expectations,
      lines,
      cases: [...cases, whole],
    }),
  );
  return verdict === 'passed' ? exitCodes.ok : exitCodes[verdict];
}

function listRuns(kind: string, runs: readonly PlannedRun[]): string[] {
  return [...Map.groupBy(runs, ({ variant }) => variant.name)].map(([name, group]) => {
    const seeds = group.slice(0, MAX_LISTED).map(({ seed }) => seed);
    const more = group.length > MAX_LISTED ? ` and ${group.length - MAX_LISTED} more` : '';
    return `  ${kind.padEnd(13)} ${printable(name)} with seed ${seeds.join(', ')}${more}`;
  });
}
