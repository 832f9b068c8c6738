/** Formats the statistics of a study for the terminal. */
import {
  describeWindow,
  groupFigure,
  metricNamed,
  parseMetric,
  type RunMetricName,
  splitGroup,
} from '@skep/contract';
import { comparedGroups, formatSigned, overviewText, type StudySummary } from '@skep/experiments';
import { formatWideTable, printable, wrapParts } from '../../basics/terminal/format.ts';
import { Footnotes } from '../run/footnotes.ts';
import { marks } from '../run/summary.ts';

/** The question, a table, the expectations, the warnings and the answer. */
export function studySummaryLines(summary: StudySummary, table?: string[]): string[] {
  const { question, expectations, warnings, sentence, headline, failure, changes } = summary;
  const notes = new Footnotes();
  return [
    question,
    ...(failure === '' ? [] : wrapParts(failure.split(' '))),
    '',
    ...(table ?? variantTable(summary, notes)),
    '',
    ...groupTable(summary, notes),
    ...windowLines(summary),
    ...notes.lines,
    ...(changes === '' ? [] : [changes]),
    ...expectations.flatMap(({ expectation, outcome, detail }) =>
      withEvidence(`${marks[outcome]} ${expectation}: ${detail}`),
    ),
    ...warnings.flatMap((warning) => withEvidence(`! ${warning}`)),
    '',
    ...`${headline} ${sentence}`.trim().split('\n'),
  ].map(printable);
}

/** The lines after the first one quote a log or a command. */
const withEvidence = (text: string) => text.split('\n').map((line, at) => (at === 0 ? line : `  | ${line}`));

/** A label hides the window of its metric, so these lines name it. */
function windowLines({ keyMetrics, labels }: StudySummary): string[] {
  const labelled = keyMetrics.filter((metric) => Object.hasOwn(labels, metric) && parseMetric(metric).window);
  const byWindow = Map.groupBy(labelled, (metric) => describeWindow(parseMetric(metric).window!));
  return [...byWindow].map(
    ([times, metrics]) => `Measured ${times}: ${metrics.map((each) => labels[each]).join('; ')}.`,
  );
}

const MAX_GROUP_COLUMNS = 4;

/** A row for each group of each variant, and an empty line. The report has the figures that do not fit. */
function groupTable({ variants, overview, keyMetrics }: StudySummary, notes: Footnotes): string[] {
  // Beside the figures of a window, those of the whole run would be easy to mistake for them.
  const hasWindow = keyMetrics.some((metric) => parseMetric(metric).window);
  const { groups, figures: all } = comparedGroups(overview || hasWindow ? [] : variants);
  const wanted = all.filter((figure) => keyMetrics.some((metric) => splitGroup(metric)?.figure === figure));
  const others = all.filter(
    (figure) => !wanted.includes(`${figure}.max`) && !wanted.includes(`${figure}.min`),
  );
  const figures = [...new Set([...wanted, ...others])].slice(0, MAX_GROUP_COLUMNS);
  const rows = variants.flatMap(({ name, metrics }) =>
    groups.flatMap((group) => {
      const medians = figures.map((figure) => metrics[`${group}${figure}` as RunMetricName]?.median);
      const cells = medians.map((median, index) => notes.format(median, groupFigure(figures[index]!).unit));
      return medians.some(Boolean) ? [[name, group, ...cells]] : [];
    }),
  );
  if (rows.length === 0) return [];
  return [
    ...formatWideTable(['Variant', 'Group', ...figures.map((figure) => groupFigure(figure).label)], rows, 2),
    '',
  ];
}

function variantTable({ variants, keyMetrics, labels, overview }: StudySummary, notes: Footnotes): string[] {
  if (overview !== undefined) {
    // The intervals would not fit on a line.
    const [headings, ...rows] = overviewText(overview, (median, quantity) =>
      notes.format(median && { ...median, interval: undefined }, quantity),
    );
    return formatWideTable(headings!, rows, 2);
  }
  const columns = keyMetrics.flatMap((metric, index) => {
    const { label, ...quantity } = metricNamed(metric, labels);
    const all = variants.map(({ metrics }) => metrics[metric]);
    const medians = { label, cells: all.map((one) => notes.format(one?.median, quantity)) };
    if (index > 0 || variants.length === 1) return [medians];
    return [
      medians,
      { label: 'Difference', cells: all.map((one) => notes.format(one?.difference, quantity, formatSigned)) },
    ];
  });
  return formatWideTable(
    ['Variant', 'Passed', ...columns.map(({ label }) => label)],
    variants.map(({ name, runs }, row) => [
      name,
      `${runs.passed} of ${runs.planned}`,
      ...columns.map(({ cells }) => cells[row]!),
    ]),
  );
}
