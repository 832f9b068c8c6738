import fs, { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import type { Verdict } from '@skep/contract';
import { afterEach, beforeAll, beforeEach, expect, it, vi } from 'vitest';
import { replaceInBundle } from '../bundle/checksums.ts';
import { planStudy, type StudyOptions } from '../plan/plan.ts';
import { renderReport } from '../report/page.ts';
import { analyse } from '../statistics/analyse.ts';
import { compare } from '../statistics/compare.ts';
import { inconclusiveRecord } from '../statistics/results.ts';
import { readResults, StudyFolder } from './study-folder.ts';

/** Lets a test act just before the file operation with the number `countdown`. */
const trap = { countdown: 0, act: () => {} };
// Test files share their modules, so vi.mock would miss those that an earlier file has loaded.
beforeAll(() => {
  const names = [
    'mkdirSync',
    'openSync',
    'writeFileSync',
    'appendFileSync',
    'renameSync',
    'readdirSync',
  ] as const;
  for (const name of names) {
    const real = fs[name];
    vi.spyOn(fs, name).mockImplementation((...args: unknown[]) => {
      if (--trap.countdown === 0) trap.act();
      return Reflect.apply(real, fs, args);
    });
  }
  syncBuiltinESMExports();
  return () => {
    vi.restoreAllMocks();
    syncBuiltinESMExports();
  };
});

vi.setConfig({ testTimeout: 120_000 });

let root = '';
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'skep-folder-'));
  trap.countdown = 0;
});
afterEach(() => rmSync(root, { recursive: true }));

const TEXT = 'name: small\nexpect: { invariants: true }\nvary: { cluster.peers: [2, 3] }\n';
const study = (options: Partial<StudyOptions> = {}, scenario = TEXT) =>
  planStudy(scenario, { seed: '1', runner: 'sim', version: '1', ...options });
const open = (name = 'a', plan = study()) => StudyFolder.open(join(root, name), plan);
const read = ({ path }: StudyFolder, file: string) => readFileSync(join(path, file), 'utf8');
const verdicts = (folder: StudyFolder) => folder.finished().map(({ record }) => record.verdict);

function save(folder: StudyFolder, index: number, verdict: Verdict, problem?: string) {
  const run = folder.study.runs[index]!;
  const bundle = folder.begin(run);
  bundle.event({ atMs: 0, source: 'run', kind: 'condition-met', data: { condition: 'x'.repeat(70_000) } });
  const record = inconclusiveRecord(folder.study, run, '');
  return bundle.finish({ ...record, verdict, problem, metrics: { downloadMedian: 5 } });
}

it('continues the same study with any number of repeats, and gives each other study its own folder', () => {
  save(open(), 0, 'passed');
  const others = [
    study({}, `${TEXT}limit: 1m`),
    study({ seed: '2' }),
    study({ version: '2' }),
    study({ image: 'b' }),
  ];
  expect(others.map((other) => basename(open('a', other).path))).toEqual(['a-2', 'a-3', 'a-4', 'a-5']);
  rmSync(join(root, 'a-2'), { recursive: true });
  expect(basename(open('a', others[1]).path)).toBe('a-3');
  expect(verdicts(open('a', study({ repeats: 3 })))).toEqual(['passed']);
  expect(readResults(join(root, 'a')).repeats).toBe(3);
  const fresh = StudyFolder.open(join(root, 'a'), study(), { fresh: true });
  expect([verdicts(fresh), open().path]).toEqual([[], fresh.path]);
});

it('keeps every attempt, and never replaces a failure by a pass', () => {
  const folder = open();
  for (const verdict of ['inconclusive', 'failed', 'passed'] as const) save(folder, 0, verdict);
  expect(verdicts(folder)).toEqual(['failed']);
  expect(readdirSync(join(folder.path, 'attempts'))).toHaveLength(2);
});

it('does not count an incomplete bundle', () => {
  const folder = open();
  rmSync(join(save(folder, 0, 'passed').path!, 'samples.ndjson'));
  expect(verdicts(folder)).toEqual([]);
  save(folder, 0, 'passed');
  expect(verdicts(folder)).toEqual(['passed']);
});

it.each([
  ['{"verdict":"passed"', /run.json is damaged/],
  ['{"format":2}', /run.json has the format 2/],
])('names the record %s, instead of calling its run missing', (text, message) => {
  const folder = open();
  const path = join(save(folder, 0, 'passed').path!, 'run.json');
  writeFileSync(path, text);
  expect(() => verdicts(folder)).toThrow(message);
  expect(readFileSync(path, 'utf8')).toBe(text);
});

it('counts a run whose record has a field of a later release', () => {
  const folder = open();
  const { path, record } = save(folder, 0, 'passed');
  const later = { ...record, versions: { ...record.versions, node: '26' }, later: 1 };
  replaceInBundle(path!, 'run.json', JSON.stringify(later));
  expect(verdicts(folder)).toEqual(['passed']);
});

it('a full disk at any one write makes the run inconclusive', () => {
  const folder = open();
  trap.act = () => {
    throw new Error('ENOSPC');
  };
  for (let step = 1; ; step++) {
    trap.countdown = step;
    const { record } = save(folder, 0, 'passed');
    if (trap.countdown > 0) return expect([record.verdict, step > 10]).toEqual(['passed', true]);
    expect(record).toMatchObject({ verdict: 'inconclusive', problem: expect.stringContaining('ENOSPC') });
    expect(readdirSync(join(folder.path, 'runs'))).toEqual([]);
  }
});

it('two shards share one folder and one table, wherever one overtakes the other', { tags: ['slow'] }, () => {
  for (let step = 1; ; step++) {
    const shard = (index: number) => {
      const folder = open(`${step}/a`);
      save(folder, index, 'passed');
      folder.publish();
      return folder;
    };
    Object.assign(trap, { countdown: step, act: () => shard(1) });
    const folder = shard(0);
    if (trap.countdown > 0) return expect(step).toBeGreaterThan(20);
    expect(readdirSync(join(root, String(step)))).toEqual(['a']);
    expect(read(folder, 'runs.csv').match(/passed/g)).toHaveLength(2);
    expect(JSON.parse(read(folder, 'summary.json')).verdict).toBe('passed');
  }
});

it('two starts perform the same run, and both succeed, wherever one overtakes the other', {
  tags: ['slow'],
}, () => {
  for (let step = 1; ; step++) {
    const start = () => {
      const folder = open(`${step}/a`);
      const { record, path } = save(folder, 0, 'passed');
      folder.publish();
      expect([record.verdict, path]).toEqual(['passed', folder.bundleOf(folder.study.runs[0]!)]);
    };
    Object.assign(trap, { countdown: step, act: start });
    start();
    if (trap.countdown > 0) return expect(step).toBeGreaterThan(20);
    expect(readdirSync(join(root, `${step}/a/runs`))).toHaveLength(1);
  }
});

it('the table has parameters and metrics, but no metrics of inconclusive runs', () => {
  const folder = open();
  save(folder, 0, 'passed');
  save(folder, 1, 'inconclusive', 'a "b", c');
  folder.publish();
  expect(
    read(folder, 'runs.csv'),
  ).toBe(`run,variant,cluster.peers,repeat,seed,runner,verdict,downloadMedian,problem,bundle
1,peers=2,2,1,1,sim,passed,5,,runs/0001-peers-2-seed-1
2,peers=3,3,1,1,sim,inconclusive,,"a ""b"", c",runs/0002-peers-3-seed-1
`);
  const second = JSON.parse(read(folder, 'runs.ndjson').split('\n')[1]!);
  expect(second).toMatchObject({ 'cluster.peers': 3, downloadMedian: null });
});

it('copies the runs of the same study, reports conflicts, and refuses another study', () => {
  const [a, b] = [open('a'), open('b')];
  save(a, 0, 'failed');
  save(b, 0, 'passed');
  save(b, 1, 'passed');
  expect(a.copyFrom(b).map(({ number }) => number)).toEqual([1]);
  expect(verdicts(a)).toEqual(['failed', 'passed']);
  expect(() => a.copyFrom(open('c', study({ seed: '9' })))).toThrow(/differ in seed/);
});

/** A control API performs the runs with its own build, which the manifest does not have. */
function saveWithBuild(folder: StudyFolder, index: number, skep: string) {
  const run = folder.study.runs[index]!;
  const record = inconclusiveRecord(folder.study, run, '');
  folder.begin(run).finish({ ...record, verdict: 'passed', versions: { skep } });
  return folder;
}

it('does not merge the parts of two builds, and names both', () => {
  const other = open('b', study({ version: '2' }));
  expect(() => open().copyFrom(other)).toThrow(/Skep 1, .* Skep 2\./);
  const [one, two] = [saveWithBuild(open('c'), 0, '3+x'), saveWithBuild(open('d'), 1, '3+y')];
  expect(() => one.copyFrom(two)).toThrow(/Skep 3\+x, .* Skep 3\+y\./);
  expect(verdicts(one)).toEqual(['passed']);
  one.copyFrom(saveWithBuild(open('e'), 1, '3+x'));
  expect(analyse(one.results()).verdict).toBe('passed');
});

it('reads a folder with the runs of two builds, but does not let it pass', () => {
  const { path } = saveWithBuild(saveWithBuild(open(), 0, '3+x'), 1, '3+y');
  expect(analyse(readResults(path))).toMatchObject({
    verdict: 'inconclusive',
    warnings: expect.arrayContaining([expect.stringMatching(/3\+x and 3\+y/)]),
  });
});

it('names both builds in a comparison', () => {
  const [a, b] = ['3+x', '3+y'].map((skep) => saveWithBuild(open(skep), 0, skep).results());
  const { sentence, builds } = compare(a!, b!, { tolerance: 0 });
  expect(sentence).toContain('A ran with Skep 3+x, and B with Skep 3+y.');
  expect(builds).toEqual([['3+x'], ['3+y']]);
  expect(compare(a!, a!, { tolerance: 0 }).sentence).not.toContain('3+x');
});

it('hides the values of env that an earlier release has saved in a record or an event', () => {
  const text = `name: old
cluster: { groups: { app: { count: 1, command: app, env: { URL: plum-4711 } } } }
for: 1s
expect: { metrics: [{ metric: app.up, atLeast: 1 }] }`;
  const folder = open('old', study({ runner: 'process' }, text));
  const run = folder.study.runs[0]!;
  const bundle = folder.begin(run);
  bundle.log('app-1', '   0.000 up\n');
  bundle.event({ atMs: 0, source: 'run', kind: 'condition-met', data: { condition: 'plum-4711' } });
  const { path } = bundle.finish(inconclusiveRecord(folder.study, run, 'no login with plum-4711'));
  for (const results of [readResults(folder.path), readResults(path!)]) {
    expect(renderReport(results).match(/no login with .{9}/)?.[0]).toBe('no login with [env URL]');
    expect([...results.variants[0]!.example!.events()]).toMatchObject([{ data: { condition: '[env URL]' } }]);
  }
});
