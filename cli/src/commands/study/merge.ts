import { existsSync, globSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { studyFiles } from '@skep/contract';
import { StudyFolder } from '@skep/experiments/study';
import { Command, Option } from 'commander';
import { absolutePath, collected } from '../../basics/arguments.ts';
import type { Perform } from '../../basics/context.ts';
import { studyName } from '../../operations/assignment/assignment.ts';
import { saving } from '../../operations/run/saving.ts';
import { concludeStudy } from '../../operations/study/conclusion.ts';

export function mergeCommand(perform: Perform): Command {
  return new Command('merge')
    .description('Join the shards of a study, and write its table and report')
    .argument(
      '<folders...>',
      "the study's folders, or the --out folders of the shards",
      collected(absolutePath),
    )
    .addOption(
      new Option('--out <dir>', 'folder for the joined study')
        .argParser(absolutePath)
        .default(absolutePath('runs'), 'runs'),
    )
    .option('--json', 'print the result as JSON')
    .addHelpText(
      'after',
      '\nExits with 0 if the study passed, 1 if it failed, and 9 if runs are missing or inconclusive.',
    )
    .action((paths: string[], flags: { out: string; json?: boolean }) =>
      perform(flags, async ({ output }) => {
        const parts = paths.flatMap(studiesIn).map(StudyFolder.read);
        const largest = parts.reduce((one, other) =>
          other.study.runs.length > one.study.runs.length ? other : one,
        );
        for (const part of parts) largest.requireSameStudy(part);
        const path = join(flags.out, studyName(largest.study));
        const earlier = StudyFolder.find(path, largest.study);
        const kept = earlier && StudyFolder.read(earlier.path).study;
        const study = kept && kept.runs.length > largest.study.runs.length ? kept : largest.study;
        const folder = saving(() => StudyFolder.open(path, study));
        for (const part of parts) {
          output.note(`Adding ${part.path}`);
          for (const { name } of saving(() => folder.copyFrom(part))) {
            output.note(`  ${name} already has another result. This one is kept in ${studyFiles.attempts}.`);
          }
        }
        return concludeStudy(output, folder, study.runs);
      }),
    );
}

/** Returns the studies directly below `path`, or else `path` itself. */
function studiesIn(path: string): string[] {
  if (existsSync(join(path, studyFiles.manifest))) return [path];
  const found = globSync(`*/${studyFiles.manifest}`, { cwd: path }).sort();
  return found.length === 0 ? [path] : found.map((manifest) => join(path, dirname(manifest)));
}
