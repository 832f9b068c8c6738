import { describe, expect, it } from 'vitest';
import { RandomStream } from '../host/index.ts';
import { type Distribution, drawMs } from './distribution.ts';

const DRAWS = 20_000;

function sample(distribution: Distribution): number[] {
  const random = new RandomStream(1, 'sample');
  return Array.from({ length: DRAWS }, () => drawMs(random, distribution)).sort((a, b) => a - b);
}

describe('drawMs', () => {
  it('spreads uniform samples evenly between min and max', () => {
    const drawn = sample([100, 300]);
    expect(drawn[0]).toBeGreaterThanOrEqual(100);
    expect(drawn.at(-1)).toBeLessThan(300);
    expect(drawn[DRAWS / 4]).toBeCloseTo(150, -1);
    expect(drawn[(DRAWS * 3) / 4]).toBeCloseTo(250, -1);
    expect(drawMs(new RandomStream(1, 'one'), [7, 7])).toBe(7);
  });

  it('respects the median, sigma and max of a log-normal distribution', () => {
    const drawn = sample({ kind: 'log-normal', medianMs: 1_000, sigma: 0.5 });
    expect(drawn[DRAWS / 2]! / 1_000).toBeCloseTo(1, 1);
    const within = drawn.filter((ms) => ms > 1_000 / 2.276 && ms < 1_000 * 2.276).length;
    expect(within / DRAWS).toBeCloseTo(0.9, 1);
    expect(sample({ kind: 'log-normal', medianMs: 1_000, sigma: 2, maxMs: 4_000 }).at(-1)).toBe(4_000);
  });

  it('respects the mean, min and max of an exponential distribution', () => {
    const drawn = sample({ kind: 'exponential', meanMs: 200, minMs: 50 });
    expect(drawn[0]).toBeGreaterThanOrEqual(50);
    expect(drawn.reduce((sum, ms) => sum + ms, 0) / DRAWS / 250).toBeCloseTo(1, 1);
    expect(sample({ kind: 'exponential', meanMs: 200, maxMs: 300 }).at(-1)).toBe(300);
  });
});
