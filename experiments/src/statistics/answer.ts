/** Puts the numbers of a study into words. */
import { metricNamed, type RunMetricName } from '@skep/contract';
import { excludesZero } from './bootstrap.ts';
import { describeChange, effectsOf } from './effects.ts';
import { formatInterval, formatName, formatValue, inPoints } from './format.ts';
import type { StudyResults } from './results.ts';
import type { StudySummary } from './summary.ts';
import { countedRuns, lackOf } from './values.ts';

/** With more variants, the answer names only the lowest and the highest. */
const MAX_NAMED = 4;

/** The answer covers this many metrics. */
const MAX_METRICS = 3;

type Findings = Pick<StudySummary, 'variants' | 'keyMetrics' | 'labels'>;

/**
 * Reports the key metrics of a single variant, or compares several variants. A comparison has a line for each of the
 * first metrics in `measure`. Without that field, it takes the first key metric.
 */
export function answerOf(results: StudyResults, findings: Findings): string {
  const { variants, keyMetrics, labels } = findings;
  if (variants.length > 1) {
    const count = results.variants[0]!.plan.measure === undefined ? 1 : MAX_METRICS;
    const runs = results.variants.flatMap(countedRuns);
    // A comparison of zeros says little, so the next metric answers instead.
    const hasNoLoss =
      keyMetrics[0] === 'lost' && runs.every(({ metrics }) => metrics.lost === 0 && !metrics.missing);
    const compared = keyMetrics.slice(hasNoLoss ? 1 : 0).slice(0, count);
    const lines = compared.map((metric, place) => compareBy(metric, results, findings, place === 0));
    const text = lines.filter(Boolean).join('\n');
    return hasNoLoss ? `No run lost an acknowledged value. ${text}`.trim() : text;
  }
  const sentences = keyMetrics.slice(0, MAX_METRICS).map((name, index) => {
    const { label, ...quantity } = metricNamed(name, labels);
    const { median } = variants[0]!.metrics[name]!;
    const interval =
      index === 0 && median.interval ? ` (95 % interval: ${formatInterval(median, quantity)})` : '';
    return `${label}: ${formatValue(median.value, quantity)}${interval}${median.note ? `; ${median.note}` : ''}.`;
  });
  return sentences.join(' ');
}

function compareBy(
  metric: RunMetricName,
  results: StudyResults,
  findings: Findings,
  isFirst: boolean,
): string {
  const { variants, labels } = findings;
  const { label, ...quantity } = metricNamed(metric, labels);
  const lacks = variants.flatMap(({ name, metrics: { [metric]: own } }) =>
    own?.median.note
      ? `In ${formatName(name)}, ${own.median.note}${own.isComparable ? '' : ', so it is not compared'}.`
      : [],
  );
  const gaps = [
    ...lacks.slice(0, MAX_NAMED),
    lacks.length > MAX_NAMED && 'The table shows more such variants.',
  ];
  const comparable = results.variants.every((variant) => lackOf(variant, metric).isComparable);
  const effects = comparable ? effectsOf(results.variants, metric) : [];
  const { name, metrics } = variants[0]!;
  const sentences =
    effects.length > 0
      ? [
          `${label}: ${formatValue(metrics[metric]?.median.value, quantity)} for ${formatName(name)}.`,
          ...effects,
          isFirst && 'Each range covers all values of the other parameters.',
        ]
      : [
          compareVariants(results, findings, metric) ||
            (lacks.length > 0 && `${label} has no comparable value.`),
        ];
  return [...gaps, ...sentences].filter(Boolean).join(' ');
}

function compareVariants(
  results: StudyResults,
  { variants, labels }: Findings,
  metric: RunMetricName,
): string {
  const { label, ...quantity } = metricNamed(metric, labels);
  const measured = variants.flatMap(({ name, metrics }) =>
    metrics[metric]?.isComparable ? [{ name, ...metrics[metric] }] : [],
  );
  if (measured.length === 0) return '';
  const isShort = measured.length <= MAX_NAMED;
  const parts = (isShort ? measured : measured.toSorted((a, b) => a.median.value - b.median.value)).map(
    ({ name, median }) => `${formatValue(median.value, quantity)} (${name})`,
  );
  const values = `${label} by variant: ${isShort ? parts.join(', ') : `from ${parts[0]} to ${parts.at(-1)}`}.`;
  const changes = measured.flatMap(({ name, difference }) =>
    difference?.interval ? [{ name, value: difference.value, interval: difference.interval }] : [],
  );
  if (changes.length < variants.length - 1) return values;
  const baseline = variants[0]!.name;
  const [largest] = changes
    .filter(excludesZero)
    .sort((one, other) => Math.abs(other.value) - Math.abs(one.value));
  if (largest === undefined)
    return `${values} These runs show no clear difference from ${formatName(baseline)}.`;
  if (!Number.isFinite(largest.value)) return values;
  const effect = `${largest.value < 0 ? 'lowers' : 'raises'} it by ${formatValue(Math.abs(largest.value), quantity)}`;
  const [low, high] = largest.interval;
  const interval = formatInterval(high < 0 ? { interval: [-high, -low] } : largest, quantity);
  return `${values} ${describeChange(baseline, largest.name, results.variants[0]!)} ${inPoints(effect)} (95 % interval: ${inPoints(interval)}).`;
}
