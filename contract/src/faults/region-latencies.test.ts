import { describe, expect, it } from 'vitest';
import { awsRegions, regionLatencyMs } from './region-latencies.ts';

describe('latencies between AWS regions', () => {
  it('are half of the published round-trip times', () => {
    expect(regionLatencyMs('us-east-1', 'us-west-2')).toBeCloseTo(64.419 / 2, 0);
    expect(regionLatencyMs('eu-west-1', 'ap-southeast-2')).toBeCloseTo(255.742 / 2, 0);
    expect(regionLatencyMs('eu-central-1', 'eu-central-1')).toBeLessThan(5);
  });

  it('are symmetric and physically plausible for every pair', () => {
    for (const one of awsRegions)
      for (const other of awsRegions) {
        const latencyMs = regionLatencyMs(one, other);
        expect(latencyMs).toBe(regionLatencyMs(other, one));
        expect(latencyMs).toBeGreaterThan(one === other ? 0.5 : 2);
        expect(latencyMs).toBeLessThan(one === other ? 6 : 250);
      }
    // No packet is faster than light in fibre (200 km per ms), and Dublin and Sydney are 17,200 km apart.
    expect(regionLatencyMs('eu-west-1', 'ap-southeast-2')).toBeGreaterThan(17_200 / 200);
  });

  it('cover 33 regions, which the error for an unknown region lists', () => {
    expect(awsRegions.length).toBe(33);
    expect([...awsRegions].sort()).toEqual([...awsRegions]);
    expect(() => regionLatencyMs('us-east-1', 'mars-north-1')).toThrow('choose one of af-south-1');
  });
});
