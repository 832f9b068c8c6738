import type { RunRecord } from '@skep/contract';
import { type Estimate, estimate } from './bootstrap.ts';

/** The time in milliseconds in which a share of the downloads finished. */
export interface CompletionPoint extends Estimate {
  readonly share: number;
}

const MAX_STEPS = 50;

/**
 * The median time that the runs needed for each share of their downloads. It is infinite for a share that most
 * runs did not reach. By default, the curve has one step per download, up to 50.
 */
export function completionCurve(runs: readonly RunRecord[], steps?: number): CompletionPoint[] {
  return completionTimes(runs, steps).map(({ share, times }) => ({ share, ...estimate(times) }));
}

/** For each step of `completionCurve`, the time of every run. */
export function completionTimes(
  runs: readonly RunRecord[],
  steps?: number,
): { share: number; times: number[] }[] {
  const swarms = runs
    .map(({ downloads }) => ({
      size: downloads.reduce((sum, { leeches }) => sum + leeches, 0),
      times: downloads.flatMap(({ finished }) => finished.map(({ tookMs }) => tookMs)).sort((a, b) => a - b),
    }))
    .filter(({ size }) => size > 0);
  if (swarms.length === 0) return [];
  const length = steps ?? Math.min(MAX_STEPS, Math.max(...swarms.map(({ size }) => size)));
  return Array.from({ length }, (_, index) => ({
    share: (index + 1) / length,
    times: swarms.map(({ size, times }) => times[Math.ceil(((index + 1) * size) / length) - 1] ?? Infinity),
  }));
}
