/** Formats numbers for people. A no-break space keeps each number with its unit. */
import { formatMetric, unitOf } from '@skep/contract/study/metric-format';

const unbroken = (text: string) => text.replaceAll(' ', '\u00a0');

export const formatBytes = (bytes: number) => unbroken(formatMetric(Math.round(bytes), 'bytes'));
export const formatRate = (bytesPerSecond: number) => `${formatBytes(bytesPerSecond)}/s`;
/** Formats a metric of a program or a strategy. Its name gives the unit. */
export const formatReading = (name: string, value: number) => unbroken(formatMetric(value, unitOf(name)));
/** Rounds down, so that 100 % means complete. */
export const formatShare = (share: number) => unbroken(`${Math.floor(100 * share)} %`);

export function formatDuration(ms: number): string {
  if (ms < 999.5) return unbroken(`${Math.round(Math.max(0, ms))} ms`);
  if (ms < 100_000) return unbroken(`${Number((ms / 1_000).toFixed(1))} s`);
  return unbroken(ms < 6e6 ? `${Math.round(ms / 60_000)} min` : `${Number((ms / 3.6e6).toFixed(1))} h`);
}

/** `0:13.9`, or `2:05:13` from one hour on. */
export function formatClock(ms: number): string {
  const tenths = Math.floor(Math.max(0, ms) / 100);
  const minutes = Math.floor(tenths / 600);
  const seconds = ((tenths % 600) / 10).toFixed(1).padStart(4, '0');
  if (minutes < 60) return `${minutes}:${seconds}`;
  return `${Math.floor(minutes / 60)}:${String(minutes % 60).padStart(2, '0')}:${seconds.slice(0, 2)}`;
}

/** `1 node`, `1,000 nodes`. */
export const countOf = (count: number, one: string, many = `${one}s`) =>
  `${String(count).replace(/\B(?=(\d{3})+$)/g, ',')} ${count === 1 ? one : many}`;
