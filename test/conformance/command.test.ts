/** Tests `skep torrent check` as a user runs it. */
import { spawnSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { cases, type Judged } from '@skep/conformance';
import { runCli, startCli } from 'skep/testing';
import { afterAll, afterEach, expect, it, vi } from 'vitest';

const folder = mkdtempSync(join(tmpdir(), 'skep-check-test-'));
const env = { TMPDIR: join(folder, 'tmp') };
mkdirSync(env.TMPDIR);
afterAll(() => rmSync(folder, { recursive: true }));

const check = (...args: string[]) => runCli(['torrent', 'check', ...args], folder, env);
const buggy = (bug: string) =>
  `BUG=${bug} ${process.execPath} ${join(import.meta.dirname, 'buggy-client.ts')}`;
const idsWith = (stdout: string, verdict: string): string[] =>
  JSON.parse(stdout).cases.flatMap((each: Judged) => (each.verdict === verdict ? [each.id] : []));

afterEach(() => {
  // Each client, and each of its descendants, has the temporary folder in its environment.
  expect(
    spawnSync('sh', ['-c', `grep -ls FOLDER=${env.TMPDIR} /proc/[0-9]*/environ`]).stdout.toString(),
  ).toBe('');
  expect(readdirSync(env.TMPDIR)).toEqual([]);
});

it("Skep's own client passes every case", { timeout: 240_000 }, async () => {
  const { code, stdout, stderr } = await check('--client', 'skep', '--json');
  expect(idsWith(stdout, 'passed'), stdout).toEqual(cases.map(({ id }) => id));
  expect(stderr).toContain('each in a private network');
  expect(code).toBe(0);
});

it('a client that only downloads has unsupported features, but no failure', async () => {
  const unsupported = ['path/absolute', 'tracker/udp', 'tracker/stopped', 'seed/upload', 'magnet/download'];
  const only = [...unsupported, 'download/short-last-block', 'web-seed/single-file', 'resume/after-kill'];
  const { code, stdout } = await check(
    buggy('beginner'),
    '--json',
    ...only.flatMap((each) => ['--case', each]),
  );
  expect(idsWith(stdout, 'failed')).toEqual([]);
  expect(idsWith(stdout, 'unsupported')).toEqual(expect.arrayContaining(unsupported));
  expect(idsWith(stdout, 'passed')).toContain('download/short-last-block');
  expect(code).toBe(0);
});

it('runs Transmission, which ignores peers on loopback', { timeout: 120_000 }, async () => {
  const { code, stdout } = await check('--client', 'transmission', '--case', 'download/single-file');
  expect(stdout).toContain('1 passed, 0 failed');
  expect(code).toBe(0);
});

it('explains a failure, and the command that it prints repeats it', async () => {
  const junit = join(folder, 'check.xml');
  const { code, stdout } = await check(
    `${buggy('download/block-size')} '<&>'`,
    '--case',
    'download',
    '--junit',
    junit,
  );
  expect(code).toBe(1);
  expect(stdout).toMatch(
    /FAILED download\/block-size \(SHOULD; BEP 3, peer messages\)\n +Expected: .*\n +Happened: /,
  );
  expect(stdout).toMatch(/client → peer 1 +request piece 0, offset 0, 65536 bytes\n/);
  expect(stdout).toContain('3 passed, 1 failed (1 SHOULD)');
  const parse =
    'import sys, xml.etree.ElementTree as T; print([c.get("name") for c in T.parse(sys.argv[1]).findall("*[failure]")])';
  expect(spawnSync('python3', ['-c', parse, junit]).stdout.toString()).toBe("['download/block-size']\n");
  const repeat = /Repeat: +npx skep torrent check (.*)/.exec(stdout)![1];
  const words = spawnSync('sh', ['-c', `printf '%s\\n' ${repeat}`])
    .stdout.toString()
    .trim()
    .split('\n');
  expect((await check(...words)).stdout).toContain('1 passed, 1 failed');
});

it('reports a silent client as inconclusive, unless that is expected', async () => {
  const [junit, file] = [join(folder, 'silent.xml'), join(folder, 'silent.txt')];
  const command = `case $TORRENT in */single-file/*) ${buggy('none')};; *) sleep 600;; esac`;
  const silent = (...more: string[]) => check(command, '--case', 'path/name', '--timeout', '8', ...more);
  writeFileSync(file, 'path/name');
  const [plain, listed] = await Promise.all([
    silent('--junit', junit),
    silent('--expected-failures', file, '--json'),
  ]);
  expect(plain.stdout).toMatch(/INCONCLUSIVE path\/name[\s\S]*1 passed, 0 failed, 1 inconclusive/);
  expect(readFileSync(junit, 'utf8')).toContain('failures="0" errors="1"');
  expect(idsWith(listed.stdout, 'inconclusive')).toEqual(['path/name']);
  expect([plain.code, listed.code]).toEqual([9, 0]);
});

it('uses only what the client has shown that it can do', async () => {
  const only = ['torrent/deep-nesting', 'peer/keep-alive'].flatMap((id) => ['--case', id]);
  const { stdout } = await check(buggy('torrent/unknown-keys,expects-compact'), '--json', ...only);
  expect(idsWith(stdout, 'passed')).toEqual(['download/single-file', 'peer/keep-alive']);
  expect(idsWith(stdout, 'skipped')).toEqual(['torrent/deep-nesting']);
});

it('fails at any difference from the expected failures', { timeout: 240_000 }, async () => {
  const file = join(folder, 'expected.txt');
  const against = (bug: string, only: string) =>
    check(buggy(bug), '--loopback', '--case', only, '--expected-failures', file);
  writeFileSync(file, '# Known bugs\ndownload/block-size  # failed\n');
  expect(await against('download/block-size', 'download/block-size')).toMatchObject({ code: 0 });
  expect(await against('none', 'download/block-size')).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('passes now'),
  });
  expect(await against('beginner', 'magnet/download')).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('UNSUPPORTED'),
  });
  writeFileSync(file, 'download/blok-size');
  expect(await against('none', 'download/block-size')).toMatchObject({ code: 2 });
  const update = (command: string) => check(command, '--expected-failures', file, '--update');
  expect(await update('./typo')).toMatchObject({ code: 1, stdout: expect.stringContaining('Did not write') });
  expect(readFileSync(file, 'utf8')).toBe('download/blok-size');
  writeFileSync(file, cases.map(({ id }) => id).join('\n'));
  expect(await check('./typo', '--expected-failures', file)).toMatchObject({ code: 1 });
  // This client crashes in every case but the first, so that the whole run is short.
  expect(
    await update(
      `case $TORRENT in */download/single-file/*) ${buggy('beginner')};; *) sh -c 'kill -SEGV $$';; esac`,
    ),
  ).toMatchObject({ code: 0 });
  expect(readFileSync(file, 'utf8')).toContain('\ndownload/block-size  # failed\n');
});

it.each([
  ['hangs', 'setsid sleep 600 & sleep 600', 'did not announce to the tracker. The check waited 3 s'],
  ['crashes', "sh -c 'kill -SEGV $$'", 'crashed with SIGSEGV'],
  ['claims success', 'true', 'did not announce to the tracker. The client exited with code 0'],
  ['is missing', './no-such-client', 'no-such-client: not found'],
])('stops at the first case if the client %s', async (_, command, message) => {
  const { code, stdout } = await check(command, '--timeout', '3');
  expect(stdout).toContain(message);
  expect(stdout).toContain(`Skipped ${cases.length - 1} cases: download/single-file must pass first.`);
  expect(code).toBe(1);
});

it('stops a client that eats memory', async () => {
  const command = `${process.execPath} -e 'const all = Buffer.alloc(3e8, 1); setInterval(() => all, 1000)'`;
  expect((await check(command, '--memory', '100M')).stdout).toContain('used more than 100 MiB of memory');
});

it('ends the client at Ctrl-C', async () => {
  const started = join(folder, 'started');
  const running = startCli(
    ['torrent', 'check', `trap '' INT TERM; touch ${started}; sleep 600`],
    folder,
    env,
  );
  await vi.waitUntil(() => existsSync(started), 30_000);
  running.child.kill('SIGINT');
  expect((await running.finished).code).toBe(130);
});
