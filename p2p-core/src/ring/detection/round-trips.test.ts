import { describe, expect, it } from 'vitest';
import { RoundTrips } from './round-trips.ts';

const a = { slot: 'a', generation: 1 };
const b = { slot: 'b', generation: 1 };
const c = { slot: 'c', generation: 1 };

function measured(...samples: number[]): RoundTrips {
  const trips = new RoundTrips(200);
  for (const sample of samples) trips.sample(a, sample);
  return trips;
}

describe('RoundTrips', () => {
  it('follows RFC 6298', () => {
    // The timeout is the average plus four times the spread. The first sample sets them to 100 and 50.
    // The second sets the average to 100 + (60 - 100) / 8 and the spread to 50 + (|100 - 60| - 50) / 4.
    expect(measured(100).timeoutMs(a)).toBe(300);
    expect(measured(100, 60).timeoutMs(a)).toBe(95 + 4 * 47.5);
    expect(measured(100, 60).averageMs(a)).toBe(95);
  });

  it('adds a margin on stable links and keeps the timeout between 50 and 450 ms', () => {
    expect(measured(...Array(100).fill(80)).timeoutMs(a)).toBeCloseTo(100);
    expect(measured(...Array(100).fill(1)).timeoutMs(a)).toBe(50);
    expect(measured(400).timeoutMs(a)).toBe(450);
  });

  it('keeps one estimate per member and ignores invalid samples', () => {
    const trips = measured(100);
    expect(trips.timeoutMs(b)).toBe(200);
    expect(trips.averageMs(b)).toBe(undefined);
    trips.sample(b, Number.NaN);
    trips.sample(b, -1);
    expect(trips.averageMs(b)).toBe(undefined);
    trips.keep(new Set(['b@1']));
    expect(trips.averageMs(a)).toBe(undefined);
  });

  it('resets the estimate for a new generation', () => {
    const trips = measured(100);
    const next = { slot: 'a', generation: 2 };
    expect(trips.averageMs(next)).toBe(undefined);
    trips.sample(next, 60);
    expect(trips.averageMs(next)).toBe(60);
    trips.keep(new Set(['a@1']));
    expect(trips.averageMs(next)).toBe(undefined);
  });

  it('estimates the time for a quorum to respond', () => {
    const trips = measured(...Array(100).fill(10));
    for (let count = 0; count < 100; count += 1) {
      trips.sample(b, 300);
      trips.sample(c, 50);
    }
    expect(trips.quorumMs([a, b, c], 2)).toBeCloseTo(50);
    expect(trips.quorumMs([a, b, c], 3)).toBeCloseTo(300);
    expect(trips.quorumMs([a, { slot: 'd', generation: 1 }], 2)).toBe(undefined);
  });
});
