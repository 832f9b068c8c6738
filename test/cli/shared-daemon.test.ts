/** Commands that share the daemon must not stop it under each other. */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { startCli } from 'skep/testing';
import { expect, it, onTestFinished } from 'vitest';
import { studyBench } from '../../cli/src/testing/study-bench.ts';

/** Freezes a command when it gives back the daemon's lock. It then has the daemon, but no cluster yet. */
const FREEZE = `import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
const { unlinkSync } = fs;
fs.unlinkSync = (path) => {
  unlinkSync(path);
  if (!path.endsWith('starting.lock')) return;
  fs.writeFileSync(new URL('frozen', import.meta.url), '');
  process.kill(process.pid, 'SIGSTOP');
};
syncBuiltinESMExports();`;

it('keeps the daemon for a `skep up` that has not created its cluster yet', async () => {
  const { at, skep } = studyBench();
  const up = (name: string) => ['up', '-c', name, '--bootstrap', '1', '--peers', '0'];
  const down = async (name: string) => JSON.parse((await skep('down', '-c', name, '--json')).stdout);
  onTestFinished(async () => void (await startCli(['down'], at('state')).finished));
  expect(await skep(...up('old'))).toMatchObject({ code: 0 });
  writeFileSync(at('freeze.mjs'), FREEZE);
  const env = { NODE_OPTIONS: `--import=${pathToFileURL(at('freeze.mjs'))}` };
  const next = startCli(up('new'), at('state'), env);
  onTestFinished(() => void next.child.kill('SIGKILL'));
  await expect.poll(() => existsSync(at('frozen')), { timeout: 30_000 }).toBe(true);

  expect(await down('old')).toMatchObject({ controlApiStopped: false });
  next.child.kill('SIGCONT');
  expect(await next.finished).toMatchObject({ code: 0 });
  expect(await down('new')).toMatchObject({ controlApiStopped: true });
}, 120_000);

it('gives the daemon none of the caller’s locks', async () => {
  const { at, skep } = studyBench();
  onTestFinished(async () => void (await startCli(['down'], at('state')).finished));
  const holdingLock = ['bash', '-c', 'exec 200>"$0" && flock 200 && "$@"', at('lock')];
  const up = startCli(['up', '--bootstrap', '1', '--peers', '0'], at('state'), {}, holdingLock);
  expect(await up.finished).toMatchObject({ code: 0 });
  expect(spawnSync('flock', ['--nonblock', at('lock'), 'true']).status).toBe(0);
  expect(await skep('status')).toMatchObject({ code: 0 });
}, 120_000);

it.each([
  ['runner.json', '{', /runner.json is damaged.*Delete it/],
  ['control-api.json', '{"format":2}', /control-api.json has the format 2/],
  [
    'control-api/control-api.sqlite',
    'x'.repeat(5_000),
    /control-api.sqlite: file is not a database. Restore/,
  ],
])('names the unreadable file %s, and leaves it as it is', async (name, text, message) => {
  const { at, skep } = studyBench();
  mkdirSync(at('state/control-api'), { recursive: true });
  writeFileSync(at('state/control-api.json'), '{"url":"http://127.0.0.1:1","pid":2,"startTime":"gone"}');
  writeFileSync(at(`state/${name}`), text);
  expect(await skep('up')).toMatchObject({ code: 7, stderr: expect.stringMatching(message) });
  expect(readFileSync(at(`state/${name}`), 'utf8')).toBe(text);
});
