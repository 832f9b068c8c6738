import { expect, it } from 'vitest';
import { orphanMsOf, peerReportIntervalMs } from './report-interval.ts';

it.each([
  { nodes: 500, reportIntervalMs: 100, orphanMs: 60_000, expectedMs: 100 },
  { nodes: 501, reportIntervalMs: 100, orphanMs: 60_000, expectedMs: 2_000 },
  { nodes: 10_003, reportIntervalMs: 1_000, orphanMs: 600_000, expectedMs: 20_000 },
  { nodes: 10_003, reportIntervalMs: 1_000, orphanMs: 10_000, expectedMs: 3_333 },
  { nodes: 10_003, reportIntervalMs: 30_000, orphanMs: 60_000, expectedMs: 30_000 },
])('the peers of $nodes nodes report every $expectedMs ms', ({ nodes, expectedMs, ...spec }) => {
  expect(peerReportIntervalMs(spec, nodes, orphanMsOf(spec))).toBe(expectedMs);
});

it('lets programs report less often from 101 nodes on', () => {
  const spec = { reportIntervalMs: 200, groups: { app: { count: 1, command: 'true' } } };
  expect([100, 101, 250].map((nodes) => peerReportIntervalMs(spec, nodes, 60_000))).toEqual([
    200, 2_000, 3_000,
  ]);
});
