/** Strategies as users run them: from `skep new` to a report, and on real processes. */
import { execFileSync, spawnSync } from 'node:child_process';
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli, shim } from 'skep/testing';
import { afterAll, expect, it } from 'vitest';

const directory = mkdtempSync(join(tmpdir(), 'skep-strategies-'));
afterAll(() => rmSync(directory, { recursive: true }));

const at = (name: string) => join(directory, name);
const read = (name: string) => readFileSync(at(name), 'utf8');
const skep = (...args: string[]) => runCli(args, at('state'));

it('writes a strategy, compares it with the default, and keeps its text in the bundle', async () => {
  const command = [shim, 'new', 'strategy', 'mine'];
  execFileSync(process.execPath, command, { cwd: directory });
  expect(String(spawnSync(process.execPath, command, { cwd: directory }).stderr)).toContain('already exists');

  const small = ['--repeats', '1', '--vary', 'content.0.bytes=256KiB'];
  const { code, stdout, stderr } = await skep('run', at('mine.yaml'), ...small, '--out', at('study'));
  expect(code, stdout + stderr).toBe(0);
  expect(stdout).toMatch(/Group +Download time +Upload per leech +picks/i);
  const [table] = globSync(at('study/**/runs.csv'));
  expect(readFileSync(table!, 'utf8')).toMatch(/mineDownload,.*mine\.picks/);
  expect(readFileSync(join(table!, '../report.html'), 'utf8')).toContain('picks (median of nodes) by group');
  const [bundled] = globSync(at('study/**/runs/0002*/scenario.yaml'));
  expect(readFileSync(bundled!, 'utf8')).toContain(read('mine.ts').split('\n')[0]);
});

it('names the line of an exception on processes', async () => {
  writeFileSync(
    at('bad.ts'),
    'export default () => ({\n  pickPiece(): never { throw new Error("oops"); },\n});',
  );
  const scenario = {
    name: 'bad',
    cluster: { bootstrap: 1, peers: 2, groups: { mine: { strategy: 'bad.ts' } } },
    content: [{ name: 'file', bytes: '1 MiB' }],
    expect: { downloads: { within: '1m' } },
  };
  writeFileSync(at('bad.yaml'), JSON.stringify(scenario));
  const { code, stdout } = await skep('run', at('bad.yaml'), '--runner', 'process', '--out', at('bad'));
  expect(stdout).toContain('The strategy of mine failed on peer-2. bad.ts:2: oops');
  expect(code).toBe(9);
});

it('accepts the examples', async () => {
  const files = globSync(join(import.meta.dirname, '../../examples/*/{scenario,hunt*}.yaml'));
  const { code, stdout } = await skep('study', 'check', ...files);
  expect(code, stdout).toBe(0);
});
