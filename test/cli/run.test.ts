/** Tests `skep run` and `skep study diff` with a small scenario, in the simulator and on real processes. */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RunEvent, RunRecord, RunSample } from '@skep/contract';
import { runCli } from 'skep/testing';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';

let directory = '';
let scratch = '';

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'skep-run-test-'));
  scratch = join(directory, 'scratch');
  mkdirSync(scratch);
});

afterEach(() => rmSync(directory, { recursive: true, force: true }));

const run = (...args: string[]) => runCli(args, join(directory, 'state'), { TMPDIR: scratch });

/** Two peers, one of which seeds. */
const SMALL = `
name: small
cluster: { bootstrap: 1, peers: 2, reportInterval: 200ms, grace: 2s }
content: [{ name: a.bin, bytes: 512 KiB }]
expect:
  downloads: { within: 60s }
limit: 2m
sampleInterval: 200ms
`;

function scenario(text: string): string {
  const path = join(directory, 'scenario.yaml');
  writeFileSync(path, text);
  return path;
}

const linesOf = (path: string) => readFileSync(path, 'utf8').trimEnd().split('\n');

function expectWholeBundle(bundle: string, text: string): void {
  expect(readdirSync(bundle).sort()).toEqual([
    'checksums.json',
    'events.ndjson',
    'report.html',
    'run.json',
    'samples.ndjson',
    'scenario.yaml',
  ]);
  expect(readFileSync(join(bundle, 'scenario.yaml'), 'utf8')).toBe(text);
  RunRecord.parse(JSON.parse(readFileSync(join(bundle, 'run.json'), 'utf8')));
  for (const line of linesOf(join(bundle, 'events.ndjson'))) RunEvent.parse(JSON.parse(line));
  for (const line of linesOf(join(bundle, 'samples.ndjson'))) RunSample.parse(JSON.parse(line));
}

describe('in the simulator', { timeout: 120_000 }, () => {
  it('the same seed repeats the bundle and the trace, and another seed changes the trace', async () => {
    const path = scenario(SMALL);
    const trace = (name: string) => join(directory, `${name}.ndjson`);
    const runs = [
      ['one', '7'],
      ['two', '7'],
      ['three', '8'],
    ] as const;
    for (const [name, seed] of runs) {
      const out = join(directory, name);
      const { code, stdout, stderr } = await run(
        ...['run', path, '--seed', seed, '--out', out, '--trace', trace(name), '--json'],
      );
      expect({ code, stderr }).toMatchObject({ code: 0 });
      const { bundle, ...record } = JSON.parse(stdout);
      expect(bundle).toBe(join(out, `small-${seed}-sim`));
      expect(RunRecord.parse(record)).toMatchObject({
        verdict: 'passed',
        runner: 'sim',
        seed,
        downloads: [{ leeches: 1, complete: 1 }],
        violations: [],
        traceHash: expect.stringMatching(/^[0-9a-f]{16}$/),
      });
      expectWholeBundle(bundle, SMALL);
    }
    const bundle = (name: string, seed = '7') => join(directory, name, `small-${seed}-sim`);
    const same = await run('study', 'diff', bundle('one'), bundle('two'));
    expect(same).toMatchObject({ code: 0, stdout: expect.stringMatching(/^identical: \d+ lines/) });
    expect((await run('study', 'diff', trace('one'), trace('two'))).code).toBe(0);
    const other = await run('study', 'diff', trace('one'), trace('three'), '--json');
    expect(other.code).toBe(1);
    const { identical, line, before, a, b } = JSON.parse(other.stdout);
    expect(identical).toBe(false);
    expect(a[0]).not.toBe(b[0]);
    const all = linesOf(trace('one'));
    expect([...before, ...a]).toEqual(all.slice(line - 1 - before.length, line - 1 + a.length));
  });

  it('fails on an unmet expectation, never overwrites a bundle, and stores identical bundles once', async () => {
    const runs = async (text: string) => {
      const { code, stdout } = await run('run', scenario(text), '--out', directory);
      return [code, /^ {2}bundle +(.*)$/m.exec(stdout)![1]!.slice(directory.length + 1), stdout] as const;
    };
    const changed = SMALL.replace('within: 60s', 'within: 1ms');
    expect(await runs(SMALL)).toEqual([0, 'small-1-sim', expect.stringMatching(/^passed$/m)]);
    const [code, place, stdout] = await runs(changed);
    expect([code, place]).toEqual([1, 'small-1-sim-2']);
    expect(stdout).toContain('✗ downloads');
    expect(stdout).toMatch(/^failed$/m);
    expect(await runs(changed)).toEqual([code, place, stdout]);
    expectWholeBundle(join(directory, 'small-1-sim'), SMALL);
  });

  it('the verdict is "inconclusive" if the cluster does not start', async () => {
    const never = 'sim: { launchFailureRate: 1 }\n';
    const path = scenario(`${SMALL}${never}`);
    const { code, stdout } = await run('run', path, '--out', directory, '--json');
    expect(code).toBe(9);
    expect(JSON.parse(stdout)).toMatchObject({
      verdict: 'inconclusive',
      problem: expect.stringContaining('did not come up'),
    });
  });
});

describe.skipIf(process.platform !== 'linux')('on processes', { timeout: 120_000 }, () => {
  it('distributes a real file and leaves only the bundle behind', async () => {
    const { code, stdout, stderr } = await run(
      'run',
      scenario(SMALL),
      '--runner',
      'process',
      '--out',
      directory,
      '--json',
    );
    expect({ code, stderr }).toMatchObject({ code: 0 });
    const { bundle, ...record } = JSON.parse(stdout);
    expect(record).toMatchObject({
      verdict: 'passed',
      runner: 'process',
      downloads: [{ leeches: 1, complete: 1 }],
    });
    expect(record.traceHash).toBeUndefined();
    expectWholeBundle(bundle, SMALL);
    expect(readdirSync(scratch)).toEqual([]);
  });
});

describe('rejects', { timeout: 60_000 }, () => {
  it.each([
    [
      'an invalid field, and reports its line',
      SMALL.replace('grace: 2s', 'grace: 1ms'),
      [],
      2,
      /:3: cluster\.grace: The minimum is 500ms/,
    ],
    [
      'a misspelt field',
      SMALL.replace('limit:', 'limits:'),
      [],
      2,
      /:7: limits: There is no field limits here/,
    ],
    ['invalid YAML', 'name: [', [], 2, /:1: /],
    ['a runner that the scenario excludes', `${SMALL}runners: [process]\n`, [], 2, /Use --runner process/],
    ['--trace on processes', SMALL, ['--runner', 'process', '--trace', 't'], 2, /Remove --trace/],
    ['an invalid seed', SMALL, ['--seed', 'x'], 2, /whole number/],
  ] as const)('%s', async (_what, text, flags, status, message) => {
    const { code, stderr } = await run('run', scenario(text), '--out', join(directory, 'runs'), ...flags);
    expect({ code, stderr }).toEqual({ code: status, stderr: expect.stringMatching(message) });
    expect(readdirSync(directory).sort()).toEqual(['scenario.yaml', 'scratch']);
  });

  it('a missing scenario or trace file', async () => {
    expect((await run('run', join(directory, 'none.yaml'))).code).toBe(3);
    expect((await run('study', 'diff', join(directory, 'a'), join(directory, 'b'))).code).toBe(3);
  });
});
