import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import {
  isRunMetric,
  type MeasureEntry,
  mayHaveWindow,
  metricAdvice,
  nameOfEntry,
  parseMetric,
  runMetricNames,
  studyFiles,
} from '@skep/contract';
import { analyse, renderCharts, renderReport } from '@skep/experiments';
import { readResults, readResultsFor } from '@skep/experiments/study';
import { Command, InvalidArgumentError } from 'commander';
import { absolutePath, collected, parseTime } from '../../basics/arguments.ts';
import type { Perform } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { usageError } from '../../basics/failure.ts';
import { saving } from '../../operations/run/saving.ts';
import { studySummaryLines } from '../../operations/study/study-summary.ts';

interface ReportFlags {
  readonly metric?: MeasureEntry['metric'][];
  readonly from?: number;
  readonly until?: number;
  readonly out?: string;
  readonly figures?: string;
  readonly json?: boolean;
}

export function reportCommand(perform: Perform): Command {
  return new Command('report')
    .description('Print the answer of a study or a run, and write its report again')
    .argument('<dir>', "a study's folder, or a bundle", absolutePath)
    .option(
      '--metric <name>',
      "compute this metric from the saved runs, instead of the scenario's (repeatable)",
      collected(metricArgument),
    )
    .option(
      '--from <time>',
      'with --metric: count only the observations and messages from this time on',
      parseTime,
    )
    .option('--until <time>', 'with --metric: count only those before this time, such as 13s', parseTime)
    .option(
      '--out <file>',
      'file to write or replace (default: report.html in the folder, or with --metric, report-NAME.html)',
      absolutePath,
    )
    .option('--figures <dir>', 'also write each figure into this folder as an SVG file', absolutePath)
    .option('--json', 'print the statistics as JSON')
    .addHelpText(
      'after',
      '\n--metric changes no verdict and no saved data. For example:\n' +
        '  skep study report FOLDER --metric dht.lookupMs.p99 --from 3s --until 13s',
    )
    .action((path: string, flags: ReportFlags) =>
      perform(flags, async ({ output }) => {
        const entries = entriesOf(flags);
        const file = entries ? `report-${entries.map(nameOfEntry).join('+')}.html` : studyFiles.report;
        const { out = join(path, file), figures: folder } = flags;
        const results = entries ? readResultsFor(path, entries) : readResults(path);
        const summary = analyse(results);
        const report = save(out, renderReport(results, summary));
        const figures =
          folder === undefined
            ? []
            : [...renderCharts(results, summary)].map(([name, svg]) => save(join(folder, name), svg));
        for (const line of studySummaryLines(summary)) output.line(line);
        for (const figure of figures) output.line(`  figure        ${figure}`);
        output.line(`  report        ${report}`);
        output.result({ report, figures, summary });
        return exitCodes.ok;
      }),
    );
}

function metricArgument(text: string): MeasureEntry['metric'] {
  if (!isRunMetric(text)) throw new InvalidArgumentError(metricAdvice(text, runMetricNames));
  if (parseMetric(text).window) throw new InvalidArgumentError('Give the window with --from and --until.');
  return text as MeasureEntry['metric'];
}

/** The question that the options ask, or undefined for the scenario's own. */
function entriesOf({
  metric: metrics,
  from: fromMs,
  until: untilMs,
}: ReportFlags): MeasureEntry[] | undefined {
  const hasWindow = (fromMs ?? untilMs) !== undefined;
  if (hasWindow && metrics === undefined)
    throw usageError('A window belongs to a metric. Add one, as in --metric app.delayMs.p95.');
  const ofWholeRun = metrics?.find((metric) => !mayHaveWindow(parseMetric(metric)));
  if (hasWindow && ofWholeRun !== undefined) {
    throw usageError(
      `${ofWholeRun} has one value for the whole run, because only messages and observations have windows. Remove --from and --until.`,
    );
  }
  if (untilMs !== undefined && untilMs <= (fromMs ?? 0))
    throw usageError('The window is empty. Make --until later than --from.');
  return metrics?.map((metric) => ({ metric, fromMs, untilMs }));
}

/** Writes a file and returns its path. Throws `CliError`. */
export function save(path: string, text: string): string {
  saving(() => {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
  });
  return path;
}
