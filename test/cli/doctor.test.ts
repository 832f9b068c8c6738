import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { identifyProcess } from '@skep/host/process-identity';
import { runCli } from 'skep/testing';
import { afterEach, beforeEach, expect, it } from 'vitest';

/** The only folder on the PATH, so that each test decides which programs exist. */
let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'skep-doctor-'));
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

const install = (name: string, script: string) =>
  writeFileSync(join(folder, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
const doctor = (args: string[], env = {}) =>
  runCli(['doctor', ...args], join(folder, 'state'), { PATH: folder, DOCKER_HOST: '', ...env });

it('prints the install commands, and succeeds if the basic runners work', async () => {
  install('aria2c', '');
  const { code, stdout } = await doctor(['--timeout', '60']);
  expect(stdout).toMatch(/^sim: ready\n.*^process: ready\n.*^docker: not ready\n.*^aws: not ready\n/ms);
  expect(stdout).toContain('Run: sudo apt-get install docker.io');
  expect(stdout).toContain('Run: sudo apt-get install transmission-daemon');
  expect(stdout).toMatch(/ok +aria2/);
  expect(code).toBe(0);
}, 90_000);

it('fails if a named runner is not ready', async () => {
  install('docker', 'case "$*" in *image*) exit 1; esac');
  const { code, stdout } = await doctor(['docker', '--image', 'mine:1', '--timeout', '60', '--json']);
  const { ok, results } = JSON.parse(stdout);
  expect([code, ok, results.length]).toEqual([1, false, 1]);
  expect(results[0].checks).toMatchObject([
    { state: 'ok' },
    { state: 'ok' },
    { state: 'ok' },
    { state: 'missing', fix: 'docker build -t mine:1 .' },
  ]);
}, 90_000);

it('kills a check that hangs', async () => {
  const pids = join(folder, 'pids');
  writeFileSync(pids, '');
  install('docker', `echo $$ >> ${pids}; exec /bin/sleep 600`);
  const { code, stdout } = await doctor(['docker', '--timeout', '1']);
  expect(stdout).toMatch(/unknown +access to a running Docker engine\n +Timed out/);
  expect(code).toBe(1);
  const started = readFileSync(pids, 'utf8').match(/\d+/g) ?? [];
  await expect
    .poll(() => started.filter((pid) => identifyProcess(Number(pid))), { timeout: 30_000 })
    .toEqual([]);
}, 90_000);

it('does not contact a remote Docker engine with SKEP_OFFLINE', async () => {
  install('docker', `: > ${folder}/called`);
  const { stdout } = await doctor(['docker'], { DOCKER_HOST: 'tcp://203.0.113.1:2375', SKEP_OFFLINE: '1' });
  expect(stdout).toContain('Skipped, because SKEP_OFFLINE is set');
  expect(existsSync(join(folder, 'called'))).toBe(false);
}, 90_000);
