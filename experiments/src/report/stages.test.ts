import type { RunEvent, RunRecord } from '@skep/contract';
import { expect, test } from 'vitest';
import { madeUpRun, madeUpStudy, programFields } from '../testing/made-up-results.ts';
import { renderReport } from './page.ts';

function reportOf(fields: Partial<RunRecord>): string {
  const run = madeUpRun(1, { downloads: [], durationMs: 100_000, logs: ['app-1'], ...fields });
  const events = [
    { atMs: -1, kind: 'cluster-created', data: { bootstrap: 0, peers: 0, programs: 'app=3' } },
    { atMs: 90_000, kind: 'node-removed', slot: 'app-2', data: {} },
  ] as RunEvent[];
  const made = madeUpStudy({ a: [run] }, programFields);
  const example = { run, samples: () => [], events: () => events };
  return renderReport({ ...made, variants: [{ ...made.variants[0]!, example }] });
}

const html = reportOf({
  stages: [
    { to: 'new', slots: ['app-1', 'app-2'], atMs: 5_000, tookMs: 2_000, outcome: 'passed' },
    { to: 'old', slots: ['app-1'], atMs: 50_000, outcome: 'failed', detail: 'durable failed' },
    { to: 'new', slots: [], outcome: 'not-judged', detail: 'it did not begin' },
  ],
  versionChanges: [
    { slot: 'app-1', atMs: 10_000, to: 'new' },
    { slot: 'app-2', atMs: 20_000, to: 'new' },
    { slot: 'app-1', atMs: 60_000, to: 'old' },
  ],
});

test('the report of a rehearsal lists each stage with its result', () => {
  const items = html.match(/<b>Stage .*?<\/p>/g)!.map((item) => item.replace(/<.*?>/g, '|'));
  expect(items).toEqual([
    expect.stringMatching(/Stage 1 passed.*app-1.*app-2 to the new version, in 2/),
    expect.stringMatching(/Stage 2 failed.*app-1 back to the old version\|durable failed/),
    expect.stringMatching(/Stage 3 has no result.*all nodes to the new version\|it did not begin/),
  ]);
});

test('the stages and the versions of the nodes are at their times', () => {
  const blocks = html.matchAll(/<rect x="([\d.]+)%" y="\d+" width="([\d.]+)%"[^>]*><title>([^<]*)/g);
  const shown = [...blocks].filter(([, , , title]) => /version|not in/.test(title!));
  expect(shown.map(([, x, width, title]) => [Number(x), Number(width), title])).toEqual([
    [5, 45, expect.stringContaining('stage 1 passed')],
    [50, 50, expect.stringContaining('stage 2 failed')],
    [0, 10, 'app-1: old version'],
    [10, 50, 'app-1: new version'],
    [60, 40, 'app-1: old version'],
    [0, 20, 'app-2: old version'],
    [20, 80, 'app-2: new version'],
    [90, 10, 'app-2: not in the cluster'],
    [0, 100, 'app-3: old version'],
  ]);
});

test('a failed rehearsal lists its faults only if some are not updates', () => {
  const listsFaults = (kind: 'update' | 'crash') => {
    const faults = [{ atMs: 1, kind, words: 'hit', nodes: ['app-1'], forMs: 1 }];
    return reportOf({ verdict: 'failed', stages: [], faults }).includes('Faults before the failure');
  };
  expect([listsFaults('update'), listsFaults('crash')]).toEqual([false, true]);
});

test('other runs have no section on stages', () => {
  expect(reportOf({})).not.toContain('Stages and versions');
});
