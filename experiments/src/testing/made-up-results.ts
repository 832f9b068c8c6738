/** Results with chosen numbers, for tests of statistics and reports. */
import { BUNDLE_FORMAT, type RunRecord, Scenario } from '@skep/contract';
import type { StudyResults } from '../statistics/results.ts';

/** A run with one download. `Infinity` leaves it unfinished. */
export function madeUpRun(seconds: number, fields: Partial<RunRecord> = {}): RunRecord {
  const tookMs = seconds * 1_000;
  const finished = tookMs < Infinity ? [{ slot: 'peer-2', generation: 1, tookMs }] : [];
  const file = { content: 'file', infoHash: 'a'.repeat(40), lengthBytes: 1, leeches: 1 };
  return {
    format: BUNDLE_FORMAT,
    scenario: 'made-up',
    seed: '1',
    runner: 'sim',
    versions: { skep: '0' },
    expectations: [],
    peers: [],
    faults: [],
    redeployments: [],
    violations: [],
    verdict: 'passed',
    durationMs: 60_000,
    metrics: tookMs < Infinity ? { downloadMedian: tookMs, downloadLast: tookMs } : {},
    downloads: [{ ...file, complete: finished.length, finished }],
    ...fields,
  };
}

/** Runs whose downloads take from 2 % less to 2 % more than `seconds`. */
export function runsAround(seconds: number, length = 10): RunRecord[] {
  return Array.from({ length }, (_, index) => madeUpRun(seconds * (0.98 + (index % 5) / 100)));
}

/** `fields` replaces fields of the scenario file. */
export function madeUpStudy(variants: Record<string, RunRecord[]>, fields: object = {}): StudyResults {
  const plan = Scenario.parse({
    name: 'made-up',
    cluster: { peers: 2 },
    content: [{ name: 'file', bytes: 1 }],
    expect: { downloads: { within: '40s' } },
    ...fields,
  });
  return {
    variants: Object.entries(variants).map(([name, runs]) => ({ name, values: {}, plan, runs })),
    repeats: Math.max(1, ...Object.values(variants).map(({ length }) => length)),
    command: 'skep run scenario.yaml',
  };
}

/** The fields of a scenario without content, whose programs record `score`. */
export const programFields = {
  runners: ['process'],
  cluster: { groups: { app: { count: 200, command: 'app' } } },
  content: [],
  for: '1s',
  expect: { metrics: [{ metric: 'app.score', atLeast: 0 }] },
};
