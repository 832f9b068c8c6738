/** Tests Skep on a file system with limited features, such as a USB stick or sshfs. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Running, runCli, startCli } from 'skep/testing';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { killAndWait, pause } from './clients/client.ts';

/** The system Python, which can import Debian packages such as python3-fusepy. */
const PYTHON = '/usr/bin/python3';
let directory = '';
let stick = '';
let driver: ChildProcess;
let seed: Running | undefined;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'skep-usb-'));
  stick = join(directory, 'stick');
});

afterEach(async () => {
  seed?.child.kill('SIGKILL');
  await seed?.finished;
  spawnSync('umount', [stick]);
  await killAndWait(driver);
  rmSync(directory, { recursive: true });
});

async function plugIn(): Promise<void> {
  const storage = join(directory, 'storage');
  mkdirSync(storage);
  mkdirSync(stick);
  writeFileSync(join(storage, 'label'), '');
  const script = join(import.meta.dirname, 'clients/usb_stick.py');
  driver = spawn(PYTHON, [script, storage, stick], { stdio: 'inherit' });
  while (!existsSync(join(stick, 'label'))) {
    expect(driver.exitCode).toBeNull();
    await pause(50);
  }
}

test('creates, downloads and rechecks a torrent on a USB stick', async () => {
  await plugIn();
  const content = join(directory, 'content');
  mkdirSync(content);
  const names = Array.from({ length: 20 }, (_, index) => `f${index}`);
  for (const name of names) writeFileSync(join(content, name), randomBytes(50_000));
  chmodSync(join(content, 'f3'), 0o755);
  const state = join(directory, 'state');
  const file = join(stick, 'content.torrent');
  expect(await runCli(['torrent', 'create', content, '-o', stick], state)).toMatchObject({ code: 0 });
  seed = startCli(['seed', content, '--json'], state);
  await seed.line();
  const get = async () => runCli(['get', file, '-o', stick, '--download-limit', '400K'], state);
  expect(await get()).toMatchObject({ code: 0, stdout: expect.stringContaining('verified after') });
  for (const name of names)
    expect(readFileSync(join(stick, 'content', name)).equals(readFileSync(join(content, name)))).toBe(true);
  expect(await get()).toMatchObject({ code: 0, stdout: expect.stringContaining('already complete') });
});
