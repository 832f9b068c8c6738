import {
  boundSchemas,
  measuredNames,
  metricNamed,
  metricOfExpectation,
  parseMetric,
  type RunMetricName,
  recordedName,
  type ScenarioPlan,
} from '@skep/contract';
import { h } from 'preact';
import { expectedNames } from '../../plan/named-metrics.ts';
import { formatSigned, formatValue } from '../../statistics/format.ts';
import type { StudyResults, VariantResults } from '../../statistics/results.ts';
import type { StudySummary } from '../../statistics/summary.ts';
import { countedRuns, metricOf, valuesOf } from '../../statistics/values.ts';
import { type Chart, estimateCell, nearLimits, valueCell } from '../chart.ts';
import { scaleOf } from '../plots/axis.ts';
import { type Dot, DotStrip } from '../plots/strips.ts';
import { variantColour } from '../styles.ts';

/** For each key metric, a row per variant with a dot per run. */
export function metricCharts({ variants }: StudyResults, summary: StudySummary): Chart[] {
  if (summary.runs.planned === 1) return [];
  // A plot of only unfinished values would be empty. The tables and the warnings report those.
  const hasDots = (metric: RunMetricName) =>
    variants.some((variant) => valuesOf(variant, metric).some(Number.isFinite));
  // A plot of only zeros is worth its room only for the first metric, which answers the question.
  const isTelling = (metric: RunMetricName, place: number) =>
    place === 0 || variants.some((variant) => valuesOf(variant, metric).some((value) => value !== 0));
  const plotted = summary.keyMetrics.filter(isTelling).filter(hasDots);
  return plotted.map((metric) => {
    const isShown = (_: unknown, index: number) =>
      !summary.overview || measuredNames(variants[index]!.plan).includes(metric);
    return metricChart(
      variants.filter(isShown),
      { ...summary, variants: summary.variants.filter(isShown) },
      metric,
    );
  });
}

function metricChart(
  variants: readonly VariantResults[],
  summary: StudySummary,
  metric: RunMetricName,
): Chart {
  const { label, description, ...quantity } = metricNamed(metric, summary.labels);
  const values = variants.flatMap((variant) => valuesOf(variant, metric));
  const limits = variants.map(({ plan }) => limitsOf(plan, metric));
  const shownLimits = nearLimits(limits.flat(), values);
  const scale = scaleOf([...values, ...shownLimits], quantity.unit);
  const infinite = formatValue(Infinity, quantity);
  const hasNoBaseline = variants.length === 1 || summary.overview !== undefined;
  const colours = summary.overview?.columns.length ?? variants.length;
  const rows = summary.variants.map(({ name, runs, metrics }, index) => {
    const { median, p90, difference } = metrics[metric] ?? {};
    return {
      name: name.replaceAll(',', ', '),
      colour: variantColour(index % colours, colours),
      cells: [
        estimateCell(median, quantity),
        hasNoBaseline ? estimateCell(p90, quantity) : estimateCell(difference, quantity, formatSigned),
        { text: `${runs.passed} of ${runs.planned}`, isBad: runs.passed < runs.planned },
      ],
      strip: h(DotStrip, { scale, median, dots: dotsOf(variants[index]!, metric), limits: limits[index] }),
    };
  });
  const notes = [
    `${description} Each dot is a run.`,
    summary.variants.some(({ metrics }) => metrics[metric]?.median.interval) && 'Ranges are 95 % intervals.',
    summary.runs.failed > 0 && 'Hollow: a failed run.',
    values.includes(Infinity) && `Arrow: ${infinite}.`,
    shownLimits.length > 0 && 'Dashed: the limit.',
  ];
  return {
    id: metric.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`),
    title: label,
    note: notes.filter(Boolean).join(' '),
    table: {
      headings: ['Variant', 'Median', hasNoBaseline ? '90th percentile' : 'Difference', 'Passed'],
      rows,
      scale,
    },
    numbers: {
      headings: [
        'Variant',
        'Runs',
        infinite.replace(/^./, (letter) => letter.toUpperCase()),
        'Lowest',
        'Median',
        '90th percentile',
        'Highest',
      ],
      rows: summary.variants.map(({ name, metrics }, index) => {
        const { n = 0, unfinished, median, p90 } = metrics[metric] ?? {};
        const sorted = Float64Array.from(valuesOf(variants[index]!, metric)).sort();
        const cells = [
          valueCell(n, 'count'),
          valueCell(unfinished, 'count'),
          valueCell(sorted[0], quantity),
          estimateCell(median, quantity),
          estimateCell(p90, quantity),
          valueCell(sorted.at(-1), quantity),
        ];
        return { name, cells };
      }),
    },
  };
}

/** A dot for each counted run that has the metric. */
export function dotsOf(variant: VariantResults, metric: RunMetricName): Dot[] {
  return countedRuns(variant).flatMap((run) => {
    const value = metricOf(run, metric);
    const title = `Seed ${run.seed}: ${formatValue(value, metricNamed(metric))}`;
    return value === undefined ? [] : [{ value, title, isHollow: run.verdict === 'failed' }];
  });
}

/** The limits that the scenario sets for the metric in each run. */
export function limitsOf({ expect }: ScenarioPlan, metric: RunMetricName): number[] {
  const builtIn: Partial<Record<RunMetricName, number>> = {
    downloadLast: expect.downloads?.share === 1 ? expect.downloads.withinMs : undefined,
    healingTime: expect.healed?.withinMs,
    lastOverBound: expect.lastFinisher?.timesBound,
  };
  const names = parseMetric(metric).window ? [metric] : expectedNames(parseMetric(metric));
  const bounds = (expect.metrics ?? [])
    .flatMap((entry) =>
      names.includes(recordedName(metricOfExpectation(entry))) ? [entry.atLeast, entry.atMost] : [],
    )
    .map((bound) => boundSchemas[metricNamed(metric).unit].optional().parse(bound));
  return [builtIn[metric], ...bounds].filter((limit) => limit !== undefined);
}
