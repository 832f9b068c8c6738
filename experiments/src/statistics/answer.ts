/** Puts the numbers of a study into words. */
import { type RunMetricName, runMetrics } from '@skep/contract';
import { formatInterval, formatValue } from './format.ts';
import type { VariantSummary } from './summary.ts';

/** With more variants, the answer names only the lowest and the highest. */
const maxNamed = 4;

/** Reports the key metrics of a single variant, or compares several variants by the first key metric. */
export function answerOf(variants: readonly VariantSummary[], keyMetrics: readonly RunMetricName[]): string {
  if (keyMetrics[0] === undefined) return '';
  if (variants.length > 1) return compareVariants(variants, keyMetrics[0]);
  const sentences = keyMetrics.slice(0, 3).map((name, index) => {
    const { label, unit } = runMetrics[name];
    const { median } = variants[0]!.metrics[name]!;
    const interval =
      index === 0 && median.interval ? ` (95 % interval: ${formatInterval(median, unit)})` : '';
    return `${label}: ${formatValue(median.value, unit)}${interval}.`;
  });
  return sentences.join(' ');
}

function compareVariants(variants: readonly VariantSummary[], metric: RunMetricName): string {
  const { label, unit } = runMetrics[metric];
  const measured = variants.flatMap(({ name, metrics }) =>
    metrics[metric] ? [{ name, ...metrics[metric] }] : [],
  );
  const isShort = measured.length <= maxNamed;
  const parts = (isShort ? measured : measured.toSorted((a, b) => a.median.value - b.median.value)).map(
    ({ name, median }) => `${formatValue(median.value, unit)} with ${name}`,
  );
  const values = `${label}: ${isShort ? parts.join(', ') : `from ${parts[0]} to ${parts.at(-1)}`}.`;
  const changes = measured.flatMap(({ name, difference }) =>
    difference?.interval ? [{ name, value: difference.value, interval: difference.interval }] : [],
  );
  if (changes.length < variants.length - 1) return values;
  const baseline = variants[0]!.name;
  const [largest] = changes
    .filter(({ interval: [low, high] }) => low > 0 || high < 0)
    .sort((one, other) => Math.abs(other.value) - Math.abs(one.value));
  if (largest === undefined) return `${values} These runs show no clear difference from ${baseline}.`;
  if (!Number.isFinite(largest.value)) return values;
  const amount = `${formatValue(Math.abs(largest.value), unit)} ${largest.value < 0 ? 'less' : 'more'}`;
  const [low, high] = largest.interval;
  const interval = formatInterval(high < 0 ? { ...largest, interval: [-high, -low] } : largest, unit);
  return `${values} With ${largest.name}, it is ${amount} than with ${baseline} (95 % interval: ${interval}).`;
}
