/** Random distributions for durations, such as boot times and API latencies. */
import { cosOfTurns, exp, log } from '@skep/host';
import type { RandomStream } from '../host/index.ts';

/** A distribution of milliseconds. A `[minMs, maxMs]` pair means a uniform distribution. */
export type Distribution =
  | readonly [minMs: number, maxMs: number]
  /**
   * `sigma` is the standard deviation of the logarithm. At 0.5, 90% of samples are within a factor of 2.3 of
   * the median.
   */
  | {
      readonly kind: 'log-normal';
      readonly medianMs: number;
      readonly sigma: number;
      readonly maxMs?: number;
    }
  /** The time until a random event. `minMs` is added to each sample. */
  | {
      readonly kind: 'exponential';
      readonly meanMs: number;
      readonly minMs?: number;
      readonly maxMs?: number;
    };

export function drawMs(random: RandomStream, distribution: Distribution): number {
  if (!('kind' in distribution)) {
    const [minMs, maxMs] = distribution;
    return minMs === maxMs ? minMs : random.between(minMs, maxMs);
  }
  const { maxMs = Number.POSITIVE_INFINITY } = distribution;
  switch (distribution.kind) {
    case 'log-normal':
      return Math.min(maxMs, distribution.medianMs * exp(distribution.sigma * normal(random)));
    case 'exponential':
      return Math.min(maxMs, (distribution.minMs ?? 0) - distribution.meanMs * log(1 - random.float()));
  }
}

/** Samples the standard normal distribution with the Box-Muller transform. */
function normal(random: RandomStream): number {
  const radius = Math.sqrt(-2 * log(1 - random.float()));
  return radius * cosOfTurns(random.float());
}
