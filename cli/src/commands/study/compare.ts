import { isRunMetric, metricNamed, type RunMetricName } from '@skep/contract';
import {
  type Change,
  comparableMetrics,
  compare,
  formatEstimate,
  formatSigned,
  formatValue,
} from '@skep/experiments';
import { readResults } from '@skep/experiments/study';
import { Command, InvalidArgumentError, Option } from 'commander';
import { absolutePath, collected } from '../../basics/arguments.ts';
import type { Perform } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { formatTable, printable } from '../../basics/terminal/format.ts';

interface CompareFlags {
  readonly tolerance: number;
  readonly metric?: ReturnType<typeof parseMetric>[];
  readonly json?: boolean;
}

export function compareCommand(perform: Perform): Command {
  return new Command('compare')
    .description('Show which metrics became better or worse between two studies')
    .argument('<a>', "the earlier study's folder, or a bundle", absolutePath)
    .argument('<b>', "the later study's folder, or a bundle", absolutePath)
    .addOption(
      new Option('--tolerance <percent>', 'ignore changes up to this size')
        .argParser(parseTolerance)
        .default(0.05, '5%'),
    )
    .option(
      '--metric <name>',
      "compare this metric instead of the scenario's (repeatable); add :lower or :higher to say which is better",
      collected(parseMetric),
    )
    .option('--json', 'print the result as JSON')
    .addHelpText(
      'after',
      '\nThe p-value tests for a change beyond the tolerance, not for any change.\n' +
        'Exits with 1 on a regression, and with 9 if runs are missing or too few to show one.',
    )
    .action((a: string, b: string, flags: CompareFlags) =>
      perform(flags, async ({ output }) => {
        const comparison = compare(readResults(a), readResults(b), {
          tolerance: flags.tolerance,
          metrics: flags.metric?.map(([name]) => name),
          better: Object.fromEntries(flags.metric ?? []),
        });
        const { changes, gaps, sentence, verdict } = comparison;
        const tables = [...Map.groupBy(changes, ({ variant }) => variant)].flatMap(([variant, group]) => [
          ...formatTable(
            [variant, 'A', 'B', 'Change', 'B − A (interval)', 'Runs', 'p', 'Result'],
            group.map(rowOf),
          ),
          '',
        ]);
        for (const line of [...tables, ...gaps.map((gap) => `! ${gap}`), sentence])
          output.line(printable(line));
        output.result(comparison);
        return verdict === 'passed' ? exitCodes.ok : exitCodes[verdict];
      }),
    );
}

function rowOf({ metric, before, after, difference, runs, p, outcome, repeats }: Change): string[] {
  const quantity = metricNamed(metric);
  return [
    `  ${metric}`,
    formatValue(before, quantity),
    formatValue(after, quantity),
    formatSigned(Number((difference.value / Math.abs(before)).toFixed(3)), 'share'),
    formatEstimate(difference, quantity, formatSigned),
    runs.join(', '),
    Number.isNaN(p) ? '–' : p < 0.001 ? '<0.001' : p.toFixed(3),
    outcome === 'unclear' && repeats ? `unclear: try ${repeats} repeats` : outcome,
  ];
}

/** Requires the percent sign, because 0.1 could mean 10 % or 0.1 %. */
function parseTolerance(text: string): number {
  if (!/^(0|\d{1,2}(\.\d+)?%)$/.test(text))
    throw new InvalidArgumentError('Use a percentage below 100, such as 5%.');
  return Number.parseFloat(text) / 100;
}

function parseMetric(text: string): [RunMetricName, 'lower' | 'higher' | undefined] {
  const better = (['lower', 'higher'] as const).find((each) => text.endsWith(`:${each}`));
  const name = better ? text.slice(0, -better.length - 1) : text;
  if (!isRunMetric(name))
    throw new InvalidArgumentError(`Choose from ${comparableMetrics.join(', ')}, or a metric of a group.`);
  if (better === undefined && metricNamed(name).better === 'neither')
    throw new InvalidArgumentError(`Say which direction is better: ${name}:lower or ${name}:higher.`);
  return [name, better];
}
