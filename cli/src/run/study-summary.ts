/** Formats the statistics of a study for the terminal. */
import { runMetrics } from '@skep/contract';
import { formatEstimate, formatSigned, overviewText, type StudySummary } from '@skep/experiments';
import { formatTable, printable } from '../terminal/format.ts';
import { marks } from './summary.ts';

/** The question, a table, the expectations, the warnings and the answer. */
export function studySummaryLines(summary: StudySummary, table = variantTable(summary)): string[] {
  const { question, expectations, warnings, sentence, headline, changes } = summary;
  return [
    question,
    '',
    ...table,
    '',
    ...(changes === '' ? [] : [changes]),
    ...expectations.map(({ expectation, outcome, detail }) => `${marks[outcome]} ${expectation}: ${detail}`),
    ...warnings.map((warning) => `! ${warning}`),
    '',
    `${headline} ${sentence}`.trim(),
  ].map(printable);
}

function variantTable({ variants, keyMetrics, overview }: StudySummary): string[] {
  if (overview !== undefined) {
    // The intervals would not fit on a line.
    const [headings, ...rows] = overviewText(overview, (median, unit) =>
      formatEstimate(median && { value: median.value }, unit),
    );
    return formatTable(headings!, rows);
  }
  const columns = keyMetrics.slice(0, 2).flatMap((metric, index) => {
    const { label, unit } = runMetrics[metric];
    const all = variants.map(({ metrics }) => metrics[metric]);
    const medians = { label, cells: all.map((one) => formatEstimate(one?.median, unit)) };
    if (index > 0 || variants.length === 1) return [medians];
    return [
      medians,
      { label: 'Difference', cells: all.map((one) => formatEstimate(one?.difference, unit, formatSigned)) },
    ];
  });
  return formatTable(
    ['Variant', 'Passed', ...columns.map(({ label }) => label)],
    variants.map(({ name, runs }, row) => [
      name,
      `${runs.passed} of ${runs.planned}`,
      ...columns.map(({ cells }) => cells[row]!),
    ]),
  );
}
