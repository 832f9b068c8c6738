import { execFileSync } from 'node:child_process';
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli, shim, startCli } from 'skep/testing';
import { afterAll, expect, it, vi } from 'vitest';

vi.setConfig({ testTimeout: 360_000 });

const directory = mkdtempSync(join(tmpdir(), 'skep-hunt-'));
afterAll(() => rmSync(directory, { recursive: true }));
const at = (name: string) => join(directory, name);
const read = (name: string) => readFileSync(at(name), 'utf8');
const skep = (...args: string[]) => runCli([...args, '--out', at('runs')], at('state'));

function swarm(name: string, expectation: string, faults = ''): string {
  const text = `name: ${name}
hunt: { nodes: peer, longest: 8s${faults} }
recovery: 10s
cluster: { bootstrap: 1, peers: 2 }
expect: { metrics: [${expectation}] }`;
  writeFileSync(at(`${name}.yaml`), text);
  return at(`${name}.yaml`);
}

it.concurrent('finds the planted bug, keeps it at Ctrl-C, and writes a test that the fix passes', async () => {
  execFileSync(process.execPath, [shim, 'new', 'program', 'mine'], { cwd: directory });
  const hunt = startCli(['hunt', at('mine.yaml'), '--jobs', '1', '--out', at('runs')], at('state'));
  await vi.waitFor(() => read('mine.found-1.yaml'), { timeout: 200_000, interval: 200 });
  hunt.child.kill('SIGINT');
  const stopped = await hunt.finished;
  expect(stopped.code).toBe(130);
  expect(stopped.stdout).toMatch(
    /After 7 faults from .* \(7 crash\), store-\d\b.* \d+ values? .* \(not confirmed\)/,
  );
  expect(read('runs/mine-hunt-process/run-2/merged.log')).toContain('fault kind=crash');
  expect(stopped.stderr).toMatch(/Found a failure in run 2: .*\n +report +\S+run-2\/report\.html/);
  expect(read('runs/mine-hunt-process/run-2/finding.md')).toMatch(
    /node mine\.mjs.*kill the program on store-\d.*next\[other\]/s,
  );
  expect(read('runs/mine-hunt-process/run-2/report.html')).toMatch(
    /\(not confirmed\).*final reads that lack it: store-\d/s,
  );

  const program = read('mine.mjs');
  const [, bug] = /Delete the line `(.+)`\.\n$/.exec(program)!;
  writeFileSync(at('mine.mjs'), program.replace(bug!, ''));
  const { code, stdout, stderr } = await skep('run', at('mine.found-1.yaml'));
  expect(code, stdout + stderr).toBe(0);
});

it.concurrent('shrinks and confirms a failure in the simulator, and keeps only failing runs', async () => {
  // A restart is so short that a sample sees it only by luck, which leaves nothing to shrink.
  const file = swarm('fragile', '{ metric: serving, atLeast: 3, holds: always }', ', faults: [pause]');
  const files = ['--junit', at('hunt.xml'), '--markdown', at('hunt.md')];
  const { code, stdout } = await skep('hunt', file, '--json', '--jobs', '1', ...files);
  expect(read('hunt.md')).toMatch(
    /^### ❌ skep hunt fragile: failed\n\nAfter peer-.*\n {6}run it +skep run/s,
  );
  expect(code).toBe(1);
  const [finding] = JSON.parse(stdout).findings;
  expect(finding.summary).toMatch(/^After peer-\d .*, serving was 2 at .* \(1 of 1 rerun\)\.$/);
  expect(read('hunt.xml')).toContain('failures="1"');
  const verdicts = globSync(at('runs/fragile-hunt-sim/*/run.json')).map(
    (path) => JSON.parse(readFileSync(path, 'utf8')).verdict,
  );
  expect(new Set(verdicts)).toEqual(new Set(['failed']));
  await startCli(['study', 'report', finding.bundle, '--out', at('again.html')], at('state')).finished;
  expect(read('again.html')).toContain('(1 of 1 rerun)');

  const again = await skep(
    'run',
    finding.file,
    '--json',
    '--junit',
    at('run.xml'),
    '--markdown',
    at('run.md'),
  );
  expect(read('run.md')).toContain('| ❌ | serving | 2 at');
  expect(JSON.parse(again.stdout).verdict).toBe('failed');
  expect(read('run.xml')).toMatch(/<failure message="serving: 2 at/);
});

it.concurrent.each(['run', 'hunt'])('writes the files for CI if the setup of a %s fails', async (command) => {
  const file = swarm(`unready-${command}`, '{ metric: serving, atLeast: 3 }');
  writeFileSync(file, `${readFileSync(file, 'utf8')}\nsetup: exit 3\n`);
  const [junit, markdown] = [`${file}.xml`, `${file}.md`];
  writeFileSync(markdown, 'passed yesterday');
  expect(await skep(command, file, '--junit', junit, '--markdown', markdown)).toMatchObject({ code: 9 });
  expect(readFileSync(junit, 'utf8')).toMatch(/errors="1".*exit code 3/s);
  expect(readFileSync(markdown, 'utf8')).toMatch(
    /: inconclusive\n\nThe setup command ended with exit code 3/,
  );
});

it.concurrent('says what it tried if it finds nothing', async () => {
  const { code, stdout } = await skep(
    'hunt',
    swarm('sturdy', '{ metric: serving, atLeast: 3 }'),
    '--runs',
    '4',
    '--jobs',
    '1',
  );
  expect(code, stdout).toBe(0);
  expect(stdout).toContain(
    'No finding in 4 runs: 1 without faults, 2 with a series of short faults, 1 with a long fault',
  );
  expect(globSync(at('runs/sturdy*'))).toEqual([]);
});

it.concurrent('exits with 9 if the test fails without faults', async () => {
  const file = swarm('broken', '{ metric: serving, atLeast: 4 }');
  const { code, stdout } = await skep('hunt', file, '--jobs', '1', '--junit', at('broken.xml'));
  expect(code).toBe(9);
  expect(stdout).toContain('The test is broken');
  expect(read('broken.xml')).toMatch(/failures="0" errors="[1-9]/);
  expect(globSync(at('broken.found*'))).toEqual([]);
});

it.concurrent('does not blame the test if its first run cannot be completed', async () => {
  const cluster = '{ groups: { app: { count: 2, command: exit 3 } } }';
  const expectation = '{ metrics: [{ metric: app.up, atLeast: 1 }] }';
  const text = `{ name: gone, hunt: { nodes: app }, recovery: 1s, cluster: ${cluster}, expect: ${expectation} }`;
  writeFileSync(at('gone.yaml'), text);
  const { code, stdout } = await skep('hunt', at('gone.yaml'));
  expect(code).toBe(9);
  expect(stdout).toMatch(/^The run without faults could not be completed.*\n.*app-\d/m);
});
