import { BUNDLE_FORMAT, type RunRecord } from '@skep/contract';
import { analyse, planStudy } from '@skep/experiments';
import { expect, test } from 'vitest';
import { studySummaryLines } from '../study/study-summary.ts';
import { summaryLines } from './summary.ts';

const names = [
  'lost',
  'lost.max',
  'acknowledgedWrites',
  'longestStallOfAWriteMs',
  'entriesBehindTheLeader',
].map((name) => `app.${name}`);
const record: RunRecord = {
  format: BUNDLE_FORMAT,
  scenario: 'store',
  seed: '1',
  runner: 'process',
  versions: { skep: '0' },
  downloads: [],
  peers: [],
  faults: [],
  redeployments: [],
  violations: [],
  verdict: 'failed',
  groups: [{ name: 'app', downloads: 0 }],
  expectations: [{ expectation: 'app.lost', outcome: 'failed', detail: '89 on app-2' }],
  metrics: Object.fromEntries(names.map((name) => [name, 89])),
  coverage: Object.fromEntries(names.map((name) => [name, { withValue: 2, nodes: 3 }])),
};

function studyLines(): string[] {
  const cluster = { groups: { app: { count: 3, command: 'app' } } };
  const scenario = {
    name: 'store',
    cluster,
    for: '1s',
    expect: { metrics: [{ metric: 'app.lost', atMost: 0 }] },
  };
  const [variant] = planStudy(JSON.stringify(scenario), {
    seed: '1',
    runner: 'process',
    version: '0',
  }).variants;
  const summary = analyse({ variants: [{ ...variant!, runs: [record] }], repeats: 1, command: '' });
  return studySummaryLines({ ...summary, sentence: '' });
}

test.each([
  ['run', () => summaryLines(record)],
  ['study', studyLines],
])('the summary of a %s begins with the failure, shows the worst node and fits 120 columns', (_, linesOf) => {
  const lines = linesOf();
  const text = lines.join('\n');
  expect(lines[1]).toBe('app.lost failed: 89 on app-2.');
  expect(lines.filter((line) => line.length > 120)).toEqual([]);
  expect(text.match(/2 of 3 nodes had a value/g)).toHaveLength(1);
  expect(text).toContain('entriesBehindTheLeader');
  expect(text).toContain('lost.max');
  expect(text).not.toContain('lost (median');
});
