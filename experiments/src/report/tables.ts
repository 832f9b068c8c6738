/** The tables of all numbers in a study. */
import { metricNamed } from '@skep/contract';
import { firstLineOf } from '@skep/contract/words';
import { measuredMetrics } from '../statistics/analyse.ts';
import { formatSigned } from '../statistics/format.ts';
import type { StudyResults } from '../statistics/results.ts';
import type { StudySummary } from '../statistics/summary.ts';
import { coverageOf, metricOf } from '../statistics/values.ts';
import { estimateCell, type Table, valueCell } from './chart.ts';

/** Every metric, with the variants side by side and their differences from the first. */
export function metricsTable({ variants, labels }: StudySummary): Table {
  return {
    headings: [
      'Metric',
      ...variants.flatMap(({ name }, index) => (index === 0 ? name : [name, 'Difference'])),
    ],
    rows: measuredMetrics(variants).map((metric) => {
      const { label, ...quantity } = metricNamed(metric, labels);
      const cells = variants.flatMap(({ metrics, runs }, index) => {
        const { median, difference, n = runs.planned } = metrics[metric] ?? {};
        const cell = estimateCell(median, quantity);
        const detail = [cell.detail, n < runs.planned && `n = ${n}`].filter(Boolean).join(', ');
        return [
          { ...cell, detail },
          ...(index === 0 ? [] : [estimateCell(difference, quantity, formatSigned)]),
        ];
      });
      return { name: label, cells };
    }),
  };
}

/** The key metrics of every run, and the reason if it did not pass. */
export function runsTable({ variants }: StudyResults, { keyMetrics, labels }: StudySummary): Table {
  return {
    headings: [
      'Variant',
      'Seed',
      ...keyMetrics.map((metric) => metricNamed(metric, labels).label),
      'Verdict',
    ],
    rows: variants.flatMap(({ name, runs }) =>
      runs.map((run) => ({
        name,
        cells: [
          { text: run.seed },
          ...keyMetrics.map((metric) => ({
            ...valueCell(metricOf(run, metric), metricNamed(metric)),
            detail: coverageOf(run, metric),
          })),
          {
            text: run.verdict,
            isBad: run.verdict !== 'passed',
            detail:
              run.problem ??
              firstLineOf(run.expectations.find(({ outcome }) => outcome === 'failed')?.detail ?? ''),
          },
        ],
      })),
    ),
  };
}
