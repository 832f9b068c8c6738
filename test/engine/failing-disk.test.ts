/**
 * Tests delayed write errors: the kernel accepts all writes, but the disk stores only some of them. The disk
 * is a sparse image file on a tmpfs that is too small for it.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Running, runCli, startCli } from 'skep/testing';
import { afterAll, afterEach, expect, test } from 'vitest';

const FILES = 8;
const FILE_BYTES = 5_000_000;
const scratch = mkdtempSync(join(tmpdir(), 'skep-failing-disk-'));
const memory = join(scratch, 'memory');
const disk = join(scratch, 'disk');
const image = join(memory, 'image');
let seed: Running | undefined;

afterAll(() => rmSync(scratch, { recursive: true }));

afterEach(async () => {
  seed?.child.kill('SIGKILL');
  await seed?.finished;
  // Unmount lazily, because the kernel releases the image shortly after its file system is unmounted.
  for (const mounted of [disk, memory]) spawnSync('umount', ['--lazy', mounted]);
  for (const name of readdirSync(scratch)) rmSync(join(scratch, name), { recursive: true });
});

const run = (command: string, ...args: string[]) => execFileSync(command, args, { stdio: 'pipe' });

/**
 * Mounting requires root. The test uses XFS for two reasons:
 * - XFS can copy a file by sharing its blocks (a reflink). Such a copy omits data that is only in the page
 *   cache, so the test also detects a recovery that relies on copying.
 * - XFS retries failed metadata writes, so the file system survives the failure.
 */
test('data reported as verified is on disk, even after a disk failure', async () => {
  const content = join(scratch, 'content');
  for (const directory of [content, memory, disk]) mkdirSync(directory);
  const names = Array.from({ length: FILES }, (_, index) => `f${index}`);
  for (const name of names) writeFileSync(join(content, name), randomBytes(FILE_BYTES));
  run('mount', '-t', 'tmpfs', '-o', 'size=400M', 'none', memory);
  run('truncate', '-s', '400M', image);
  run('mkfs.xfs', '-q', '-f', '-K', image);
  run('mount', '-o', `remount,size=${statSync(image).blocks * 512 + 25_000_000}`, memory);
  run('mount', '-o', 'loop', image, disk);

  const torrent = join(scratch, 'content.torrent');
  const state = join(scratch, 'state');
  expect(await runCli(['torrent', 'create', content, '-o', torrent], state)).toMatchObject({ code: 0 });
  seed = startCli(['seed', content, '--torrent', torrent, '--json'], state);
  await seed.line();
  // The resume state is on the failing disk too.
  const get = () => runCli(['get', torrent, '-o', join(disk, 'copy')], join(disk, 'state'));
  expect(await get()).toMatchObject({ code: 7 });
  run('mount', '-o', 'remount,size=400M', memory);
  expect(await get()).toMatchObject({ code: 0, stdout: expect.stringContaining('verified') });

  // Remount to drop the page cache.
  run('umount', disk);
  run('mount', '-o', 'loop', image, disk);
  for (const name of names)
    expect(readFileSync(join(disk, 'copy/content', name)).equals(readFileSync(join(content, name)))).toBe(
      true,
    );
}, 60_000);

test('skep status warns of a full disk', async () => {
  mkdirSync(memory);
  run('mount', '-t', 'tmpfs', '-o', 'size=1M', 'none', memory);
  expect((await runCli(['status'], memory)).stderr).toContain('has only 1.0 MiB free');
});
