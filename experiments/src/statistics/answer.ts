/** Puts the numbers of a study into words. */
import { metricNamed, type RunMetricName } from '@skep/contract';
import type { StudyResults } from '../study/results.ts';
import { excludesZero } from './bootstrap.ts';
import { describeChange, effectsOf } from './effects.ts';
import { formatInterval, formatName, formatValue, inPoints } from './format.ts';
import type { VariantSummary } from './summary.ts';
import { conclusiveRuns, lackOf } from './values.ts';

/** With more variants, the answer names only the lowest and the highest. */
const MAX_NAMED = 4;

/** Reports the key metrics of a single variant, or compares several variants by the first key metric. */
export function answerOf(
  results: StudyResults,
  variants: readonly VariantSummary[],
  keyMetrics: readonly RunMetricName[],
): string {
  if (keyMetrics[0] === undefined) return '';
  const metric = keyMetrics[0];
  if (variants.length > 1) {
    const runs = results.variants.flatMap(conclusiveRuns);
    // A comparison of zeros says little, so the next metric answers instead.
    if (metric === 'lost' && runs.every(({ metrics }) => metrics.lost === 0 && !metrics.missing))
      return `No run lost an acknowledged value. ${answerOf(results, variants, keyMetrics.slice(1))}`.trim();
    const lacks = variants.flatMap(({ name, metrics: { [metric]: own } }) =>
      own?.median.note
        ? `In ${formatName(name)}, ${own.median.note}${own.isComparable ? '' : ', so it is not compared'}.`
        : [],
    );
    const more = lacks.length > MAX_NAMED ? 'The table shows more such variants.' : '';
    const comparable = results.variants.every((variant) => lackOf(variant, metric).isComparable);
    const effects = comparable ? effectsOf(results.variants, metric) : [];
    const answer =
      effects.length > 0
        ? listEffects(variants[0]!, metric, effects)
        : compareVariants(results, variants, metric);
    return [...lacks.slice(0, MAX_NAMED), more, answer].filter(Boolean).join(' ');
  }
  const sentences = keyMetrics.slice(0, 3).map((name, index) => {
    const { label, ...quantity } = metricNamed(name);
    const { median } = variants[0]!.metrics[name]!;
    const interval =
      index === 0 && median.interval ? ` (95 % interval: ${formatInterval(median, quantity)})` : '';
    return `${label}: ${formatValue(median.value, quantity)}${interval}${median.note ? `; ${median.note}` : ''}.`;
  });
  return sentences.join(' ');
}

function listEffects({ name, metrics }: VariantSummary, metric: RunMetricName, effects: string[]): string {
  const { label, ...quantity } = metricNamed(metric);
  const baseline = `${label}: ${formatValue(metrics[metric]?.median.value, quantity)} for ${formatName(name)}.`;
  return [baseline, ...effects, 'Each range covers all values of the other parameters.'].join(' ');
}

function compareVariants(
  results: StudyResults,
  variants: readonly VariantSummary[],
  metric: RunMetricName,
): string {
  const { label, ...quantity } = metricNamed(metric);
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
