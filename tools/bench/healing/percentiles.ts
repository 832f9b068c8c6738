/**
 * Nearest-rank percentile, with `share` from 0 to 1. In a small sample, high percentiles equal the maximum.
 */
export function percentile(values: readonly number[], share: number): number | undefined {
  const sorted = [...values].sort((one, other) => one - other);
  return sorted[Math.max(0, Math.ceil(share * sorted.length) - 1)];
}
