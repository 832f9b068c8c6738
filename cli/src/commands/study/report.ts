import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { studyFiles } from '@skep/contract';
import { analyse, renderFigures, renderReport } from '@skep/experiments';
import { readResults } from '@skep/experiments/node';
import { Command } from 'commander';
import { absolutePath } from '../../basics/arguments.ts';
import type { Perform } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { saving } from '../../operations/run/saving.ts';
import { studySummaryLines } from '../../operations/study/study-summary.ts';

interface ReportFlags {
  readonly out?: string;
  readonly figures?: string;
  readonly json?: boolean;
}

export function reportCommand(perform: Perform): Command {
  return new Command('report')
    .description('Print the answer of a study or a run, and write its report again')
    .argument('<dir>', "a study's folder, or a bundle", absolutePath)
    .option('--out <file>', 'file to write or replace (default: report.html in the folder)', absolutePath)
    .option('--figures <dir>', 'also write each figure into this folder as an SVG file', absolutePath)
    .option('--json', 'print the statistics as JSON')
    .action((path: string, flags: ReportFlags) =>
      perform(flags, async ({ output }) => {
        const { out = join(path, studyFiles.report), figures: folder } = flags;
        const results = readResults(path);
        const summary = analyse(results);
        const report = save(out, renderReport(results, summary));
        const figures =
          folder === undefined
            ? []
            : [...renderFigures(results, summary)].map(([name, svg]) => save(join(folder, name), svg));
        for (const line of studySummaryLines(summary)) output.line(line);
        for (const figure of figures) output.line(`  figure        ${figure}`);
        output.line(`  report        ${report}`);
        output.result({ report, figures, summary });
        return exitCodes.ok;
      }),
    );
}

/** Writes a file and returns its path. Throws `CliError`. */
export function save(path: string, text: string): string {
  saving(() => {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
  });
  return path;
}
