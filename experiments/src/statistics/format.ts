/** Formats estimates in the same way for reports and the terminal. */
import { formatMetric, type Metric, type MetricUnit } from '@skep/contract';
import type { Estimate } from './bootstrap.ts';

/** A unit, or a metric, which can have its own words for an infinite value. */
export type Quantity = MetricUnit | Pick<Metric, 'unit' | 'whenInfinite'>;

/** `12.3 s`, `unfinished` for an infinite value, or a dash for none. */
export function formatValue(value: number | undefined, quantity: Quantity): string {
  if (value === undefined || Number.isNaN(value)) return '–';
  if (typeof quantity === 'string') return formatValue(value, { unit: quantity });
  return value === Infinity ? (quantity.whenInfinite ?? 'unfinished') : formatMetric(value, quantity.unit);
}

/** A difference with its sign: `+1.2 s`. */
export function formatSigned(value: number | undefined, quantity: Quantity): string {
  if (!value) return formatValue(value, quantity);
  return `${value < 0 ? '−' : '+'}${Number.isFinite(value) ? formatValue(Math.abs(value), quantity) : '∞'}`;
}

/** `11.9 to 13 s`. Empty if the estimate has no interval. */
export function formatInterval(
  estimate: Pick<Estimate, 'interval'> | undefined,
  quantity: Quantity,
  format = formatValue,
): string {
  if (estimate?.interval === undefined) return '';
  if (estimate.interval[0] === -Infinity && estimate.interval[1] === Infinity) return 'unknown';
  const [low = '', high = ''] = estimate.interval.map((value) => format(value, quantity));
  if (low === high) return low;
  const [number, suffix] = low.split(' ');
  return `${high.endsWith(` ${suffix}`) ? number : low} to ${high}`;
}

/** `12.3 s (11.9 to 13 s)`. Omits an interval that only repeats the value. */
export function formatEstimate(
  estimate: Estimate | undefined,
  quantity: Quantity,
  format = formatValue,
): string {
  const value = format(estimate?.value, quantity);
  const interval = formatInterval(estimate, quantity, format);
  const details = [interval !== value && interval, estimate?.note].filter(Boolean).join('; ');
  return details === '' ? value : `${value} (${details})`;
}

/** A variant's name or a parameter's value for use in a sentence. Quantities need no quotes. */
export function formatName(name: string): string {
  return /^[\d.]+ ?[a-z%/]*$/i.test(name) ? name : `“${name.replaceAll(',', ', ')}”`;
}

/** Rewords a formatted difference of shares, because "by 40 %" reads as a relative change. */
export function inPoints(difference: string): string {
  return difference.replace('%', 'percentage points');
}
