/** Tests delayed disk failures: the operating system accepts a write, but the data never reaches the disk. */
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { cp, lstat, readFile, rm, stat, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { type Content, HostError } from '@skep/host';
import type { NodeHost } from '@skep/host/node';
import { expect, test } from 'vitest';
import type { Metainfo } from '../../metainfo/index.ts';
import type { AddOptions } from '../../node.ts';
import { copyLiveFolder } from '../../testing/copy-live-folder.ts';
import { digests, isDone, LocalSwarm } from '../../testing/local-swarm.ts';
import type { Torrent } from '../torrent.ts';

const swarm = new LocalSwarm();
const copy = () => join(swarm.scratch, 'copy');
const state = () => join(swarm.scratch, 'state');
const brokenDisk = new HostError('io', 'the disk is broken');

/** The torrent of the last `run`. */
let torrent: Torrent | undefined;
const hasAll = () => torrent?.status().progress === 1;

/** Creates a Host that applies `change` to each `Content` that it opens. */
function hostWith(change: (content: Content) => void): NodeHost {
  const host = swarm.makeHost();
  const openContent: typeof host.payload.openContent = async (layout) => {
    const content = await host.payload.openContent(layout);
    change(content);
    return content;
  };
  return { ...host, payload: { ...host.payload, openContent } };
}

/** Creates a Host that calls `sync` instead of `Content.sync`. */
function hostWithSync(
  sync: (content: Content, files: readonly number[] | undefined) => Promise<void>,
): NodeHost {
  return hostWith((content) => {
    const flush = content.sync.bind(content);
    content.sync = (files) => sync({ ...content, sync: flush }, files);
  });
}

/** Creates a Host whose first file exists only in the page cache until it is rewritten. */
function hostWithLostFile(): NodeHost {
  return hostWith((content) => {
    let isLost = true;
    const hashRange = content.hashRange.bind(content);
    content.hashRange = async (offset, length, algorithm, source) =>
      source === 'disk' && offset < 600_000 && isLost
        ? new Uint8Array(20)
        : hashRange(offset, length, algorithm, source);
    const rewrite = content.rewrite.bind(content);
    content.rewrite = async (files) => {
      await rewrite(files);
      if (files.includes(0)) isLost = false;
    };
  });
}

async function run(
  host: NodeHost,
  dataDirectory: string,
  metainfo: Metainfo,
  more: Partial<AddOptions> = {},
) {
  const node = await swarm.makeNode({ dataDirectory }, host);
  torrent = await node.add({ metainfo, contentRoot: copy(), mode: 'download', ...more });
  try {
    return await torrent.waitFor(isDone);
  } finally {
    await node.close();
  }
}

/** Runs a download whose final flush fails. As on Linux, the error is reported only once. */
async function runOnFailingDisk() {
  const metainfo = await swarm.makeContent({ 'a.bin': 600_000, 'sub/b.bin': 100_000 });
  const seeder = await swarm.makeNode();
  await swarm.seed(seeder, metainfo);
  const more = { peers: [seeder.listen] };
  let hasFailed = false;
  const host = hostWithSync(async (content) => {
    if (hasFailed || !hasAll()) return content.sync();
    hasFailed = true;
    throw brokenDisk;
  });
  await expect(run(host, state(), metainfo, more)).rejects.toMatchObject({ code: 'io' });
  return { metainfo, again: (host = swarm.makeHost()) => run(host, state(), metainfo, more) };
}

async function expectWhole(metainfo: Metainfo): Promise<void> {
  expect(await digests(metainfo, copy())).toEqual(await digests(metainfo, join(swarm.scratch, 'seed')));
}

test('rewrites a file that is readable from the cache but incomplete on disk', async () => {
  const { metainfo, again } = await runOnFailingDisk();
  const inode = async () => (await stat(join(copy(), 'content/a.bin'))).ino;
  const before = await inode();
  await again(hostWithLostFile());
  expect(await inode()).not.toBe(before);
  await expectWhole(metainfo);
});

test('rewrites files after a failed flush, even if they look intact', async () => {
  const { metainfo, again } = await runOnFailingDisk();
  const inode = async () => (await stat(join(copy(), 'content/a.bin'))).ino;
  const before = await inode();
  await again();
  expect(await inode()).not.toBe(before);
  await expectWhole(metainfo);
});

test.each([
  [
    'holds zeros where the disk lost data',
    (path: string) => writeFile(path, new Uint8Array(300_000), { flag: 'r+' }),
  ],
  ['was removed with its folder', (path: string) => rm(dirname(path), { recursive: true })],
])('the next run completes a file that %s', async (_, change) => {
  const { metainfo, again } = await runOnFailingDisk();
  await change(join(copy(), 'content/a.bin'));
  await again();
  await expectWhole(metainfo);
});

test.each([
  ['a link', (path: string) => symlink('/etc/hostname', path)],
  ['a link to the content', (path: string) => symlink(join(swarm.scratch, 'seed/content/a.bin'), path)],
  ['a pipe', async (path: string) => void execFileSync('mkfifo', [path])],
])('the next run does not touch %s at the path of a file', async (_, make) => {
  const { again } = await runOnFailingDisk();
  const path = join(copy(), 'content/a.bin');
  await rm(path);
  await make(path);
  const { ino } = await lstat(path);
  await expect(again()).rejects.toMatchObject({ code: expect.any(String) });
  expect((await lstat(path)).ino).toBe(ino);
});

test('the next run resumes after a partly written piece', async () => {
  const metainfo = await swarm.makeContent({ 'a.bin': 600_000, 'b.bin': 100_000 });
  const seeder = await swarm.makeNode();
  await swarm.seed(seeder, metainfo);
  const more = { peers: [seeder.listen] };
  let stored = 0;
  const host = hostWith((content) => {
    const store = content.storePiece.bind(content);
    content.storePiece = async (piece, offset, ...hash) => {
      if (++stored < 5) return store(piece, offset, ...hash);
      const path = join(copy(), 'content/a.bin');
      const half = (await readFile(join(swarm.scratch, 'seed/content/a.bin'))).subarray(
        offset,
        offset + 9_000,
      );
      await writeFile(path, Buffer.concat([(await readFile(path)).subarray(0, offset), half]), {
        flag: 'r+',
      });
      throw new HostError('disk-full', 'the disk is full');
    };
  });
  await expect(run(host, state(), metainfo, more)).rejects.toMatchObject({ code: 'disk-full' });
  const next = swarm.makeHost();
  const stat = next.files.stat.bind(next.files);
  // Imitate an in-memory file system, where timestamps do not reveal every write.
  next.files.stat = async (path) => {
    const found = await stat(path);
    return found && { ...found, hidesWrites: true };
  };
  await run(next, state(), metainfo, more);
  await expectWhole(metainfo);
});

/** Runs a download. `killed` is a copy of the state that a kill just before the last flush would leave. */
async function runUntilKilled() {
  const metainfo = await swarm.makeContent({ 'a.bin': 600_000, 'b.bin': 100_000 });
  const seeder = await swarm.makeNode();
  await swarm.seed(seeder, metainfo);
  const killed = join(swarm.scratch, 'killed');
  const host = hostWithSync(async (content) => {
    if (hasAll() && !existsSync(killed)) copyLiveFolder(state(), killed);
    return content.sync();
  });
  await run(host, state(), metainfo, { peers: [seeder.listen] });
  return { metainfo, killed, peers: [seeder.listen] };
}

test('flushes the files of a killed run before reporting them as complete', async () => {
  const { metainfo, killed } = await runUntilKilled();
  const flushed: (readonly number[] | undefined)[] = [];
  const broken = hostWithSync(async (_, files) => {
    flushed.push(files);
    throw brokenDisk;
  });
  await expect(run(broken, killed, metainfo)).rejects.toMatchObject({ code: 'io' });
  expect(flushed[0]).toEqual([0, 1]);
});

test('keeps a short text that a user wrote to a file after a kill', async () => {
  const { metainfo, killed, peers } = await runUntilKilled();
  const path = join(copy(), 'content/a.bin');
  await writeFile(path, 'my own note');
  await expect(run(swarm.makeHost(), killed, metainfo, { peers })).rejects.toMatchObject({
    code: 'content-exists',
  });
  expect(await readFile(path, 'utf8')).toBe('my own note');
});

test('accepts a file that a user copied in only if its data reached the disk', async () => {
  const metainfo = await swarm.makeContent({ 'a.bin': 600_000, 'b.bin': 100_000 });
  await cp(join(swarm.scratch, 'seed'), copy(), { recursive: true });
  await expect(run(hostWithLostFile(), state(), metainfo)).rejects.toMatchObject({ code: 'content-exists' });
  await run(hostWithLostFile(), state(), metainfo, { overwrite: true });
  await expectWhole(metainfo);
});

test('flushes existing files', async () => {
  const metainfo = await swarm.makeContent({ 'a.bin': 600_000, 'b.bin': 100_000 });
  await cp(join(swarm.scratch, 'seed'), copy(), { recursive: true });
  const flushed: (readonly number[] | undefined)[] = [];
  const host = hostWithSync(async (content, files) => {
    flushed.push(files);
    return content.sync(files);
  });
  await run(host, state(), metainfo);
  expect(flushed[0]).toEqual([0, 1]);
});

test('detects silent data loss at the end of the download', async () => {
  const metainfo = await swarm.makeContent({ 'a.bin': 600_000, 'b.bin': 100_000 });
  const seeder = await swarm.makeNode();
  await swarm.seed(seeder, metainfo);
  const more = { peers: [seeder.listen] };
  await expect(run(hostWithLostFile(), state(), metainfo, more)).rejects.toMatchObject({ code: 'io' });
  await run(hostWithLostFile(), state(), metainfo, more);
  await expectWhole(metainfo);
});
