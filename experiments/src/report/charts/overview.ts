import { metricNamed, nameOfEntry } from '@skep/contract';
import type { StudyResults } from '../../statistics/results.ts';
import type { StudySummary } from '../../statistics/summary.ts';
import { type Chart, estimateCell } from '../chart.ts';

/** The worst outcome comes first. */
const marks = [
  ['failed', '✗ '],
  ['not-judged', '? '],
  ['passed', '✓ '],
] as const;

/** The study's overview, with a mark on each value that `expect.variants` judges. */
export function overviewCharts(
  { variants }: StudyResults,
  { overview, expectations }: StudySummary,
): Chart[] {
  if (overview === undefined) return [];
  // A summary lists the outcomes of `expect.variants` first.
  const judged = (variants[0]!.plan.expect.variants ?? []).map((entry, index) => ({
    ...entry,
    ...expectations[index],
  }));
  const rows = overview.rows.map(({ name, metric, label, cells }) => ({
    name,
    detail: label,
    cells: cells.map(({ variant, median }) => {
      const own = judged.filter((entry) => entry.of === variant && nameOfEntry(entry) === metric);
      const [worst, mark = ''] =
        marks.find(([wanted]) => own.some(({ outcome }) => outcome === wanted)) ?? [];
      const cell = estimateCell(median, metricNamed(metric));
      return { ...cell, text: mark + cell.text, isBad: cell.isBad || worst === 'failed' };
    }),
  }));
  const legend = judged.length > 0 ? ' ✓ as expected, ✗ not as expected, ? undecided.' : '';
  return [
    {
      id: 'overview',
      title: 'Overview',
      note: `Medians of the runs. Ranges are 95 % intervals.${legend}`,
      table: { headings: [overview.parameter, ...overview.columns], rows },
    },
  ];
}
