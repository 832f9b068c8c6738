/** Checks from outside which pieces `skep get` writes past the page cache. Mounting and throttling need root. */
import { execFileSync, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { type Running, runCli, startCli } from 'skep/testing';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';

const content = randomBytes(64 * 2 ** 20);
const scratch = mkdtempSync(join(tmpdir(), 'skep-direct-'));
const [memory, disk, state, torrent] = ['memory', 'disk', 'state', 'torrent'].map((name) =>
  join(scratch, name),
) as [string, string, string, string];
const run = (command: string, ...args: string[]) => execFileSync(command, args, { encoding: 'utf8' }).trim();
let seed: Running;

beforeAll(async () => {
  for (const folder of [memory, disk]) mkdirSync(folder);
  const original = join(scratch, 'content');
  writeFileSync(original, content);
  await runCli(['torrent', 'create', original, '--piece-length', '1M', '-o', torrent], state);
  seed = startCli(['seed', original, '--torrent', torrent, '--json'], state);
  await seed.line();
});

afterEach(() => {
  for (const mounted of [disk, memory]) spawnSync('umount', ['--lazy', mounted]);
});

afterAll(async () => {
  seed.child.kill('SIGKILL');
  await seed.finished;
  rmSync(scratch, { recursive: true });
});

/** The disk is an image in memory, so that it is fast on any machine. */
function mountDisk(): void {
  const image = join(memory, 'image');
  run('mount', '-t', 'tmpfs', 'none', memory);
  run('truncate', '-s', '400M', image);
  run('mkfs.xfs', '-q', image);
  run('mount', '-o', 'loop', image, disk);
}

/** Downloads and compares the content. Returns the share of the copy that was in the page cache. */
async function download(onStart?: (pid: number) => void): Promise<number> {
  const { child, finished } = startCli(['get', torrent, '-o', disk], state);
  onStart?.(child.pid!);
  expect(await finished).toMatchObject({ code: 0, stdout: expect.stringContaining('verified') });
  const copy = join(disk, 'content');
  const cached = Number(run('fincore', '--bytes', '--noheadings', '--output', 'RES', copy));
  expect(readFileSync(copy).equals(content)).toBe(true);
  return cached / content.length;
}

test('pieces that no peer lacks bypass the page cache', async () => {
  mountDisk();
  expect(await download()).toBeLessThan(0.9);
});

test('a file system without O_DIRECT gets ordinary writes', async () => {
  run('mount', '-t', 'ramfs', 'none', disk);
  expect(await download()).toBe(1);
});

const isVersion1 = existsSync('/sys/fs/cgroup/blkio');

test('a throttled disk gets ordinary writes', async ({ skip }) => {
  const group = join('/sys/fs/cgroup', isVersion1 ? 'blkio' : '', basename(scratch));
  const limits = join(group, isVersion1 ? 'blkio.throttle.write_bps_device' : 'io.max');
  mountDisk();
  spawnSync('mkdir', [group]);
  try {
    skip(!existsSync(limits), 'This system cannot throttle a disk.');
    const device = run('findmnt', '--noheadings', '--output', 'MAJ:MIN', disk);
    writeFileSync(limits, `${device} ${isVersion1 ? '' : 'wbps='}20000000`);
    const cached = await download((pid) => writeFileSync(join(group, 'cgroup.procs'), String(pid)));
    expect(cached).toBeGreaterThan(0.5);
  } finally {
    if (existsSync(group)) rmdirSync(group);
  }
});
