/** One table for a study that tries the same choices in several cases, and measures each case differently. */

import { labelsOf, measuredNames, metricNamed } from '@skep/contract';
import { formatEstimate } from './format.ts';
import type { StudyResults } from './results.ts';
import type { Overview, VariantSummary } from './summary.ts';

/** Undefined unless the study has two parameters, and the first one changes `measure`. */
export function overviewOf(
  { variants }: StudyResults,
  summaries: readonly VariantSummary[],
): Overview | undefined {
  const all = variants.map(({ name, plan }, index) => ({
    ...summaries[index]!,
    parts: name.split(','),
    measure: measuredNames(plan),
    labels: labelsOf(plan),
  }));
  if (all.some(({ parts }) => parts.length !== 2)) return undefined;
  const cases = [...Map.groupBy(all, ({ parts }) => parts[0]).values()];
  if (new Set(cases.map(([first]) => first!.measure.join())).size < 2) return undefined;
  const choices = [...new Set(all.map(({ parts }) => parts[1]!))];
  const isComplete = (group: typeof all) => group.map(({ parts }) => parts[1]).join() === choices.join();
  if (!cases.every(isComplete)) return undefined;
  return {
    parameter: /^(.+?)=/.exec(all[0]!.parts[0]!)?.[1] ?? 'case',
    columns: choices.map(withoutParameter),
    rows: cases.flatMap((group) =>
      group[0]!.measure.map((metric) => ({
        name: withoutParameter(group[0]!.parts[0]!),
        metric,
        label: metricNamed(metric, group[0]!.labels).label,
        cells: group.map(({ name, metrics }) => ({ variant: name, median: metrics[metric]?.median })),
      })),
    ),
  };
}

/** The overview as rows of text, headings first. */
export function overviewText({ parameter, columns, rows }: Overview, format = formatEstimate): string[][] {
  return [
    [parameter, 'metric', ...columns],
    ...rows.map(({ name, metric, label, cells }, index) => [
      name === rows[index - 1]?.name ? '' : name,
      label,
      ...cells.map(({ median }) => format(median, metricNamed(metric))),
    ]),
  ];
}

function withoutParameter(part: string): string {
  return part.slice(part.indexOf('=') + 1);
}
