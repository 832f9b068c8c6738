/** Tests that Skep keeps the files of other programs, and detects their changes to a torrent's files. */
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import {
  appendFile,
  chmod,
  copyFile,
  cp,
  link,
  mkdir,
  readFile,
  readlink,
  rename,
  rm,
  stat,
  symlink,
  truncate,
  writeFile,
} from 'node:fs/promises';
import { join } from 'node:path';
import { type Address, HostError } from '@skep/host';
import { describe, expect, test } from 'vitest';
import { createMetainfo, type Metainfo } from '../../p2p-core/src/metainfo/index.ts';
import type { AddOptions, Node } from '../../p2p-core/src/node.ts';
import { copyLiveFolder } from '../../p2p-core/src/testing/copy-live-folder.ts';
import { digests, isDone, LocalSwarm } from '../../p2p-core/src/testing/local-swarm.ts';
import type { TorrentStatus } from '../../p2p-core/src/torrent/status.ts';
import { ResumeFiles } from '../../p2p-core/src/torrent/storage/resume.ts';

const swarm = new LocalSwarm();
const original = (path: string) => join(swarm.scratch, 'seed', path);
const copy = (path: string) => join(swarm.scratch, 'copy', path);

async function download(node: Node, metainfo: Metainfo, more: Partial<AddOptions> = {}) {
  return node.add({ metainfo, contentRoot: join(swarm.scratch, 'copy'), mode: 'download', ...more });
}

async function expectCopy(metainfo: Metainfo) {
  const [got, wanted] = [join(swarm.scratch, 'copy'), join(swarm.scratch, 'seed')];
  expect(await digests(metainfo, got)).toEqual(await digests(metainfo, wanted));
}

/** Starts a peer that has only the first pieces of `a.bin`. A download from it never completes. */
async function partialPeer(metainfo: Metainfo, pieceCount: number): Promise<Address> {
  const contentRoot = join(swarm.scratch, 'partial');
  const bytes = await readFile(original('content/a.bin'));
  await mkdir(join(contentRoot, 'content'), { recursive: true });
  await writeFile(join(contentRoot, 'content/a.bin'), bytes.fill(0, pieceCount * metainfo.info.pieceLength));
  const node = await swarm.makeNode();
  const torrent = await download(node, metainfo, { contentRoot, overwrite: true });
  await torrent.waitFor(({ state }) => state === 'downloading');
  return node.listen;
}

describe('existing files', () => {
  test('a file that differs is not touched unless the caller allows it', async () => {
    const metainfo = await swarm.makeContent({ 'a.bin': 200_000 });
    const seeder = await swarm.makeNode();
    await swarm.seed(seeder, metainfo);
    // The first piece matches the torrent. The rest differs and is too long.
    const mine = Buffer.concat([
      (await readFile(original('content/a.bin'))).subarray(0, 65_536),
      randomBytes(500_000),
    ]);
    await mkdir(copy('content'), { recursive: true });
    await writeFile(copy('content/a.bin'), mine);
    const node = await swarm.makeNode();
    const refused = await download(node, metainfo, { peers: [seeder.listen] });
    await expect(refused.waitFor(isDone)).rejects.toMatchObject({
      code: 'content-exists',
      message: expect.stringContaining(
        'content/a.bin already exists and differs from the torrent: 32 % matches',
      ),
    });
    expect(await readFile(copy('content/a.bin'))).toEqual(mine);
    await node.remove(refused);

    const allowed = await download(node, metainfo, { peers: [seeder.listen], overwrite: true });
    expect((await allowed.waitFor(isDone)).downloadedBytes).toBe(200_000 - 65_536);
    await expectCopy(metainfo);
  });

  test('a complete copy is accepted without any peer', async () => {
    const metainfo = await swarm.makeContent({ 'a.bin': 200_000 });
    await mkdir(copy('content'), { recursive: true });
    await copyFile(original('content/a.bin'), copy('content/a.bin'));
    const torrent = await download(await swarm.makeNode(), metainfo);
    expect((await torrent.waitFor(isDone)).downloadedBytes).toBe(0);
  });
});

/**
 * Creates a Host that awaits `onHashed` after hashing the last piece, and `onCreated` after `createFiles`.
 */
function hostWithHooks(
  { info }: Metainfo,
  hooks: { onHashed?: () => Promise<unknown>; onCreated?: () => Promise<unknown> },
) {
  const host = swarm.makeHost();
  const openContent: typeof host.payload.openContent = async (layout) => {
    const content = await host.payload.openContent(layout);
    const hashRange = content.hashRange.bind(content);
    const createFiles = content.createFiles.bind(content);
    content.hashRange = async (offset, length, algorithm) => {
      const digest = await hashRange(offset, length, algorithm);
      if (offset + length === info.length) await hooks.onHashed?.();
      return digest;
    };
    content.createFiles = async (options) => {
      await createFiles(options);
      await hooks.onCreated?.();
    };
    return content;
  };
  return { ...host, payload: { ...host.payload, openContent } };
}

const once = (work: () => Promise<unknown>) => {
  let done: Promise<unknown> | undefined;
  return () => {
    done ??= work();
    return done;
  };
};

describe.each(['onHashed', 'onCreated'])('a complete copy that another program changes (%s)', (moment) => {
  const start = async (change: (path: string) => Promise<unknown>) => {
    const metainfo = await swarm.makeContent({ 'a.bin': 200_000, 'b.bin': 200_000 });
    await mkdir(copy('content'), { recursive: true });
    for (const name of ['a.bin', 'b.bin'])
      await copyFile(original(`content/${name}`), copy(`content/${name}`));
    const host = hostWithHooks(metainfo, { [moment]: once(() => change(copy('content/a.bin'))) });
    const seeder = await swarm.makeNode();
    await swarm.seed(seeder, metainfo);
    return {
      metainfo,
      torrent: await download(await swarm.makeNode({}, host), metainfo, { peers: [seeder.listen] }),
    };
  };

  test.each<[string, (path: string) => Promise<unknown>]>([
    ['edited', (path) => writeFile(path, 'mine', { flag: 'r+' })],
    ['made longer', (path) => appendFile(path, 'mine')],
    ['replaced', (path) => writeFile(`${path}.new`, 'mine').then(() => rename(`${path}.new`, path))],
  ])('a file that is %s is kept, and the download fails', async (_, change) => {
    const { torrent } = await start(change);
    await expect(torrent.waitFor(isDone)).rejects.toMatchObject({ code: 'content-exists' });
    expect(await readFile(copy('content/a.bin'), 'latin1')).toContain('mine');
  });

  test('a file that is removed is fetched', async () => {
    const { metainfo, torrent } = await start((path) => rm(path));
    await torrent.waitFor(isDone);
    await expectCopy(metainfo);
  });
});

test('a file that is edited after its last check is checked again', async () => {
  const metainfo = await swarm.makeContent({ 'a.bin': 200_000 });
  const seeder = await swarm.makeNode();
  await swarm.seed(seeder, metainfo);
  const edit = once(() => writeFile(copy('content/a.bin'), 'mine', { flag: 'r+' }));
  const node = await swarm.makeNode({}, hostWithHooks(metainfo, { onHashed: edit }));
  const torrent = await download(node, metainfo, { peers: [seeder.listen], downloadBytesPerSecond: 400_000 });
  await torrent.waitFor(isDone);
  await edit();
  await expectCopy(metainfo);
});

test('a download that stops during its final check does not report success', async () => {
  const metainfo = await swarm.makeContent({ 'a.bin': 200_000 });
  const seeder = await swarm.makeNode();
  await swarm.seed(seeder, metainfo);
  const host = hostWithHooks(metainfo, { onHashed: async (): Promise<void> => void torrent.stop() });
  const options = { peers: [seeder.listen], downloadBytesPerSecond: 400_000 };
  const node = await swarm.makeNode({ dataDirectory: join(swarm.scratch, 'state') }, host);
  const torrent = await download(node, metainfo, options);
  await expect(torrent.waitFor(isDone)).rejects.toThrow('stopped');
});

test('a download resumes next to small files that the user already had', async () => {
  const metainfo = await swarm.makeContent({ 'a.txt': 100, 'b.bin': 600_000, 'c.txt': 100 });
  const seeder = await swarm.makeNode();
  await swarm.seed(seeder, metainfo);
  await mkdir(copy('content'), { recursive: true });
  for (const name of ['a.txt', 'c.txt']) await copyFile(original(`content/${name}`), copy(`content/${name}`));
  const dataDirectory = join(swarm.scratch, 'state');
  const first = await swarm.makeNode({ dataDirectory });
  await (await download(first, metainfo)).waitFor(({ state }) => state === 'downloading');
  await first.close();
  const second = await swarm.makeNode({ dataDirectory });
  await (await download(second, metainfo, { peers: [seeder.listen] })).waitFor(isDone);
  await expectCopy(metainfo);
});

test('the download fails if a link makes two of its folders the same', async () => {
  const metainfo = await swarm.makeContent({ 'a/x.bin': 200_000, 'b/x.bin': 200_000 });
  const seeder = await swarm.makeNode();
  await swarm.seed(seeder, metainfo);
  await mkdir(copy('content/a'), { recursive: true });
  await symlink('a', copy('content/b'));
  const options = { peers: [seeder.listen], overwrite: true };
  await expect((await download(await swarm.makeNode(), metainfo, options)).waitFor(isDone)).rejects.toThrow(
    'are the same file, because',
  );
});

test('an existing complete file keeps its permissions', async () => {
  await swarm.makeContent({ 'a.sh': 200_000, 'b.sh': 100 });
  for (const name of ['a.sh', 'b.sh']) await chmod(original(`content/${name}`), 0o755);
  const metainfo = await createMetainfo(swarm.makeHost(), original('content'));
  await mkdir(copy('content'), { recursive: true });
  await writeFile(copy('content/a.sh'), await readFile(original('content/a.sh')), { mode: 0o600 });
  const seeder = await swarm.makeNode();
  await swarm.seed(seeder, metainfo);
  await (await download(await swarm.makeNode(), metainfo, { peers: [seeder.listen] })).waitFor(isDone);
  const modes = await Promise.all(['a.sh', 'b.sh'].map((name) => stat(copy(`content/${name}`))));
  expect(modes.map(({ mode }) => mode & 0o700)).toEqual([0o600, 0o700]);
});

test('a complete read-only copy is accepted and not modified', async () => {
  const metainfo = await swarm.makeContent({ 'a.bin': 200_000 });
  await mkdir(copy('content'), { recursive: true });
  await copyFile(original('content/a.bin'), copy('content/a.bin'));
  const host = swarm.makeHost();
  const { payload } = host;
  // A write would still succeed if the test runs as root, so the test also compares modification times.
  const openContent: typeof payload.openContent = async (layout) => {
    await chmod(copy('content/a.bin'), 0o444);
    return payload.openContent(layout);
  };
  const node = await swarm.makeNode({}, { ...host, payload: { ...payload, openContent } });
  const before = await stat(copy('content/a.bin'));
  await (await download(node, metainfo)).waitFor(isDone);
  expect((await stat(copy('content/a.bin'))).mtimeMs).toBe(before.mtimeMs);
});

test('a link out of the download folder fails with "unsafe-path", not with "content-exists"', async () => {
  const metainfo = await swarm.makeContent({ 'a.bin': 200_000 });
  await mkdir(copy('content'), { recursive: true });
  await symlink(original('content/a.bin'), copy('content/a.bin'));
  const torrent = await download(await swarm.makeNode(), metainfo);
  await expect(torrent.waitFor(isDone)).rejects.toMatchObject({ code: 'unsafe-path' });
});

test('a file at the path of a link is kept unless overwrite is set', async () => {
  await swarm.makeContent({ 'a.bin': 100_000 });
  await symlink('a.bin', original('content/link'));
  const metainfo = await createMetainfo(swarm.makeHost(), original('content'));
  const seeder = await swarm.makeNode();
  await swarm.seed(seeder, metainfo);
  await mkdir(copy('content'), { recursive: true });
  await writeFile(copy('content/link'), 'mine');
  const node = await swarm.makeNode();
  const refused = await download(node, metainfo);
  await expect(refused.waitFor(isDone)).rejects.toMatchObject({ code: 'content-exists' });
  expect(await readFile(copy('content/link'), 'utf8')).toBe('mine');
  await node.remove(refused);
  const allowed = await download(node, metainfo, { peers: [seeder.listen], overwrite: true });
  await allowed.waitFor(isDone);
  expect(await readFile(copy('content/link'))).toEqual(await readFile(original('content/a.bin')));
});

test.each<[string, (path: string) => Promise<unknown>, string]>([
  ['removed', async () => {}, 'recreated'],
  ['replaced by a file', (path) => writeFile(path, 'mine'), 'kept'],
  ['changed', (path) => symlink('mine', path), 'kept'],
])('a link that is $0 during the download is $2', async (_, change, outcome) => {
  await swarm.makeContent({ 'a.bin': 600_000 });
  await symlink('a.bin', original('content/link'));
  const metainfo = await createMetainfo(swarm.makeHost(), original('content'));
  const seeder = await swarm.makeNode();
  await swarm.seed(seeder, metainfo);
  const node = await nodeWithHook(metainfo, async () => {
    await rm(copy('content/link'));
    await change(copy('content/link'));
  });
  const done = (await download(node, metainfo, { peers: [seeder.listen] })).waitFor(isDone);
  if (outcome === 'kept') {
    await expect(done).rejects.toMatchObject({ code: 'content-exists' });
    expect(await readlink(copy('content/link')).catch(() => readFile(copy('content/link'), 'utf8'))).toBe(
      'mine',
    );
  } else {
    await done;
    expect(await readlink(copy('content/link'))).toBe('a.bin');
  }
});

test('missing files are added to a folder that has the other files', async () => {
  const metainfo = await swarm.makeContent({ 'a.bin': 200_000, 'b.bin': 200_000, 'tiny.txt': 10 });
  const seeder = await swarm.makeNode();
  await swarm.seed(seeder, metainfo);
  await mkdir(copy('content'), { recursive: true });
  for (const name of ['a.bin', 'tiny.txt'])
    await copyFile(original(`content/${name}`), copy(`content/${name}`));
  const torrent = await download(await swarm.makeNode(), metainfo, { peers: [seeder.listen] });
  await torrent.waitFor(isDone);
  await expectCopy(metainfo);
});

test('a file that differs only in a piece shared with a missing file is kept', async () => {
  const metainfo = await swarm.makeContent({ 'a.bin': 200_000, 'b.bin': 200_000 });
  const seeder = await swarm.makeNode();
  await swarm.seed(seeder, metainfo);
  const mine = await readFile(original('content/a.bin'));
  mine.write('my tag', mine.length - 6);
  await mkdir(copy('content'), { recursive: true });
  await writeFile(copy('content/a.bin'), mine);
  const torrent = await download(await swarm.makeNode(), metainfo, { peers: [seeder.listen] });
  await expect(torrent.waitFor(isDone)).rejects.toMatchObject({
    code: 'content-exists',
    message: 'content/a.bin already exists and differs from the torrent.',
  });
  expect((await readFile(copy('content/a.bin'))).equals(mine)).toBe(true);
});

test('an edit of a finished file between two runs is kept', async () => {
  const metainfo = await swarm.makeContent({ 'a.bin': 131_072, 'b.bin': 200_000 });
  const node = await swarm.makeNode({ dataDirectory: join(swarm.scratch, 'state') });
  const seeder = await swarm.makeNode();
  await swarm.seed(seeder, metainfo);
  const first = await download(node, metainfo, { peers: [seeder.listen] });
  await first.waitFor(isDone);
  await node.close();
  await writeFile(copy('content/a.bin'), 'edited', { flag: 'r+' });
  const again = await swarm.makeNode({ dataDirectory: join(swarm.scratch, 'state') });
  const torrent = await download(again, metainfo, { peers: [seeder.listen] });
  await expect(torrent.waitFor(isDone)).rejects.toMatchObject({ code: 'content-exists' });
  expect((await readFile(copy('content/a.bin'), 'utf8')).slice(0, 6)).toBe('edited');
});

test('overwriting a file does not change its other hard links', async () => {
  const metainfo = await swarm.makeContent({ 'a.bin': 200_000 });
  const seeder = await swarm.makeNode();
  await swarm.seed(seeder, metainfo);
  await mkdir(copy('content'), { recursive: true });
  const backup = randomBytes(200_000);
  await writeFile(copy('backup'), backup);
  await link(copy('backup'), copy('content/a.bin'));
  const options = { peers: [seeder.listen], overwrite: true };
  const torrent = await download(await swarm.makeNode(), metainfo, options);
  await torrent.waitFor(isDone);
  await expectCopy(metainfo);
  expect((await readFile(copy('backup'))).equals(backup)).toBe(true);
});

describe('two downloads into one folder', () => {
  test('the second download of the same torrent fails with a lock error', async () => {
    const metainfo = await swarm.makeContent({ 'a.bin': 200_000 });
    const dataDirectory = join(swarm.scratch, 'state');
    const first = await download(await swarm.makeNode({ dataDirectory }), metainfo);
    await first.waitFor(({ state }) => state === 'downloading');
    const second = await download(await swarm.makeNode({ dataDirectory }), metainfo);
    await expect(second.waitFor(isDone)).rejects.toMatchObject({ code: 'locked' });
    await first.stop();
    second.resume();
    await second.waitFor(({ state }) => state === 'downloading');
  });

  test('torrents of one name may share a folder and a finished file, but not an unfinished one', async () => {
    const whole = await swarm.makeContent({ 'a.bin': 200_000 });
    const make = (pieceLength: number) => swarm.makeContent({}, 'content', pieceLength);
    const sameFile = await make(16_384);
    const seeder = await swarm.makeNode();
    const node = await swarm.makeNode();
    const first = await download(node, whole);
    await first.waitFor(({ state }) => state === 'downloading');
    const second = await download(node, sameFile, { overwrite: true });
    await expect(second.waitFor(isDone)).rejects.toMatchObject({ code: 'locked' });
    const inOtherProcess = await download(await swarm.makeNode(), await make(32_768));
    await expect(inOtherProcess.waitFor(isDone)).rejects.toMatchObject({ code: 'locked' });

    await rename(join(swarm.scratch, 'seed/content/a.bin'), join(swarm.scratch, 'a.bin'));
    const otherFile = await swarm.makeContent({ 'b.bin': 1_000 });
    await rename(join(swarm.scratch, 'a.bin'), join(swarm.scratch, 'seed/content/a.bin'));
    for (const metainfo of [whole, otherFile]) await swarm.seed(seeder, metainfo);
    await (await download(node, otherFile, { peers: [seeder.listen] })).waitFor(isDone);

    first.addPeers([seeder.listen]);
    await first.waitFor(isDone);
    for (const torrent of [second, inOtherProcess]) {
      torrent.resume();
      await torrent.waitFor(isDone);
    }
  });

  test('downloads of different torrents both complete', async () => {
    const seeder = await swarm.makeNode();
    const both = [
      await swarm.makeContent({ 'a.bin': 200_000 }, 'one'),
      await swarm.makeContent({ 'a.bin': 200_000 }, 'two'),
    ];
    for (const metainfo of both) await swarm.seed(seeder, metainfo);
    for (const metainfo of both) {
      const torrent = await download(await swarm.makeNode(), metainfo, { peers: [seeder.listen] });
      await torrent.waitFor(isDone);
      await expectCopy(metainfo);
    }
  });
});

describe('changes during a download', () => {
  test.each<[string, (path: string) => Promise<unknown>]>([
    ['removed', (path) => rm(path)],
    ['edited', (path) => writeFile(path, 'edited', { flag: 'r+' })],
    ['truncated', (path) => writeFile(path, '')],
  ])('a finished file that is %s is repaired', async (_, change) => {
    const metainfo = await swarm.makeContent({ 'a.bin': 300_000, 'b.bin': 300_000, 'c.bin': 300_000 });
    // The first peer has only two of the files, so the download waits while the test changes one.
    const partialRoot = join(swarm.scratch, 'partial');
    await mkdir(join(partialRoot, 'content'), { recursive: true });
    for (const name of ['a.bin', 'b.bin'])
      await copyFile(original(`content/${name}`), join(partialRoot, 'content', name));
    const partial = await swarm.makeNode();
    await download(partial, metainfo, { contentRoot: partialRoot, overwrite: true });
    const torrent = await download(await swarm.makeNode(), metainfo, { peers: [partial.listen] });
    await torrent.waitFor(({ pieces }) => pieces.have === 9);

    await change(copy('content/a.bin'));
    const seeder = await swarm.makeNode();
    await swarm.seed(seeder, metainfo);
    torrent.addPeers([seeder.listen]);
    const { error } = await torrent.waitFor(isDone);
    expect(error).toBeUndefined();
    await expectCopy(metainfo);
  });
});

test.each([
  ['before the first piece', 4],
  ['before the first piece', 600_000],
  ['after some pieces', 4],
  ['after some pieces', 600_000],
])('a user’s file that replaces one of the torrent’s files %s is kept (%i bytes)', async (moment, length) => {
  const mine = randomBytes(length);
  const metainfo = await swarm.makeContent({ 'a.bin': 600_000, 'b.bin': 600_000 });
  const seeder = await swarm.makeNode();
  await swarm.seed(seeder, metainfo);
  const node = await swarm.makeNode({ dataDirectory: join(swarm.scratch, 'state') });
  const torrent = await download(node, metainfo, { downloadBytesPerSecond: 400_000 });
  await torrent.waitFor(({ state }) => state === 'downloading');
  if (moment === 'after some pieces') {
    torrent.addPeers([seeder.listen]);
    await torrent.waitFor(({ pieces }) => pieces.have >= 3);
  }
  await writeFile(copy('mine'), mine);
  await rename(copy('mine'), copy('content/a.bin'));
  torrent.addPeers([seeder.listen]);
  await expect(torrent.waitFor(isDone)).rejects.toMatchObject({ code: 'content-exists' });
  expect((await readFile(copy('content/a.bin'))).equals(mine)).toBe(true);
  // The user takes the file away, and the download continues.
  await rename(copy('content/a.bin'), copy('mine'));
  torrent.resume();
  torrent.addPeers([seeder.listen]);
  await torrent.waitFor(isDone);
  await expectCopy(metainfo);
});

test('a download that failed to start does not treat later files as its own', async () => {
  const metainfo = await swarm.makeContent({ 'a.bin': 200_000, 'b.bin': 200_000 });
  const seeder = await swarm.makeNode();
  await swarm.seed(seeder, metainfo);
  await mkdir(copy('content'), { recursive: true });
  await symlink('nowhere', copy('content/b.bin'));
  const start = async () => {
    const node = await swarm.makeNode({ dataDirectory: join(swarm.scratch, 'state') });
    const torrent = await download(node, metainfo, { peers: [seeder.listen] });
    await expect(torrent.waitFor(isDone)).rejects.toThrow();
    await node.close();
  };
  await start();
  await rm(copy('content/b.bin'));
  const mine = randomBytes(200_000);
  await writeFile(copy('content/b.bin'), mine);
  await start();
  expect((await readFile(copy('content/b.bin'))).equals(mine)).toBe(true);
});

test.each(['zeros', 'other data', 'a note and zeros'])(
  'a stopped download resumes over zeros but not over user data (file holds %s)',
  async (what) => {
    const metainfo = await swarm.makeContent({ 'a.bin': 600_000 });
    const seeder = await swarm.makeNode();
    await swarm.seed(seeder, metainfo);
    const run = async (until: (status: TorrentStatus) => boolean, peer = seeder.listen) => {
      const node = await swarm.makeNode({ dataDirectory: join(swarm.scratch, 'state') });
      const torrent = await download(node, metainfo, { peers: [peer] });
      await torrent.waitFor(until).finally(() => node.close());
    };
    await run(({ pieces }) => pieces.have >= 5, await partialPeer(metainfo, 5));
    // A power loss can leave zeros. Any other data comes from a user.
    const now = what === 'other data' ? randomBytes(600_000) : Buffer.alloc(600_000);
    if (what === 'a note and zeros') now.write('my own note', 300_000);
    await writeFile(copy('content/a.bin'), now, { flag: 'r+' });
    if (what === 'zeros') {
      await run(isDone);
      await expectCopy(metainfo);
    } else {
      await expect(run(isDone)).rejects.toMatchObject({ code: 'content-exists' });
      expect((await readFile(copy('content/a.bin'))).equals(now)).toBe(true);
    }
  },
);

test('a killed download rejects a user’s file without overwriting the zeros in it', async () => {
  const metainfo = await swarm.makeContent({ 'a.bin': 600_000 });
  const seeder = await swarm.makeNode();
  await swarm.seed(seeder, metainfo);
  const run = async (state: string, until: (status: TorrentStatus) => boolean, peer = seeder.listen) => {
    const node = await swarm.makeNode({ dataDirectory: join(swarm.scratch, state) });
    const torrent = await download(node, metainfo, { peers: [peer] });
    await torrent.waitFor(until);
    return node;
  };
  const node = await run('state', ({ pieces }) => pieces.have >= 5, await partialPeer(metainfo, 5));
  copyLiveFolder(join(swarm.scratch, 'state'), join(swarm.scratch, 'killed'));
  await node.close();
  const mine = randomBytes(600_000).fill(0, 0, 500_000);
  await writeFile(copy('content/a.bin'), mine, { flag: 'r+' });
  await expect(run('killed', isDone)).rejects.toMatchObject({ code: 'content-exists' });
  expect((await readFile(copy('content/a.bin'))).equals(mine)).toBe(true);
});

test('a small file that is removed after a kill is fetched again', async () => {
  const metainfo = await swarm.makeContent({ 'a.bin': 300_000, 'b.bin': 5_000, 'c.bin': 300_000 });
  const seeder = await swarm.makeNode();
  await swarm.seed(seeder, metainfo);
  const first = await swarm.makeNode({ dataDirectory: join(swarm.scratch, 'state') });
  const torrent = await download(first, metainfo, {
    peers: [seeder.listen],
    downloadBytesPerSecond: 300_000,
  });
  await torrent.waitFor(({ pieces }) => pieces.have >= 1);
  copyLiveFolder(join(swarm.scratch, 'state'), join(swarm.scratch, 'killed'));
  await torrent.waitFor(isDone);
  await first.close();
  await rm(copy('content/b.bin'));
  const second = await swarm.makeNode({ dataDirectory: join(swarm.scratch, 'killed') });
  await (await download(second, metainfo, { peers: [seeder.listen] })).waitFor(isDone);
  await expectCopy(metainfo);
});

test.each([
  ['copied', (from: string, to: string) => cp(from, to, { recursive: true })],
  ['moved', rename],
  [
    'copied without its end',
    async (from: string, to: string) => {
      await cp(from, to, { recursive: true });
      await truncate(join(to, 'content/a.bin'), 299_000);
    },
  ],
])('a stopped download that was %s to another folder continues only with overwrite', async (_, put) => {
  const metainfo = await swarm.makeContent({ 'a.bin': 300_000, 'b.bin': 400, 'c.bin': 300_000 });
  const seeder = await swarm.makeNode();
  await swarm.seed(seeder, metainfo);
  const first = await swarm.makeNode({ dataDirectory: join(swarm.scratch, 'state') });
  const begun = await download(first, metainfo, { peers: [await partialPeer(metainfo, 3)] });
  await begun.waitFor(({ pieces }) => pieces.have >= 3);
  await first.close();
  await put(copy(''), join(swarm.scratch, 'other'));
  const second = await swarm.makeNode({ dataDirectory: join(swarm.scratch, 'other-state') });
  const contentRoot = join(swarm.scratch, 'other');
  const options = { peers: [seeder.listen], contentRoot };
  const refused = await download(second, metainfo, options);
  await expect(refused.waitFor(isDone)).rejects.toMatchObject({ code: 'content-exists' });
  await second.remove(refused);
  const torrent = await download(second, metainfo, { ...options, overwrite: true });
  await torrent.waitFor(isDone);
  expect(torrent.status().downloadedBytesThisRun).toBeLessThan(600_400);
  expect(await digests(metainfo, contentRoot)).toEqual(await digests(metainfo, join(swarm.scratch, 'seed')));
});

test.each([0, 5])('a user’s edit to a stopped download with %i pieces is kept', async (pieces) => {
  const metainfo = await swarm.makeContent({ 'a.bin': 600_000 });
  const seeder = await swarm.makeNode();
  await swarm.seed(seeder, metainfo);
  const run = async (peers: readonly Address[], until: (status: TorrentStatus) => boolean) => {
    const node = await swarm.makeNode({ dataDirectory: join(swarm.scratch, 'state') });
    const torrent = await download(node, metainfo, { peers });
    await torrent.waitFor(until).finally(() => node.close());
  };
  await run(
    [await partialPeer(metainfo, pieces)],
    (status) => status.state === 'downloading' && status.pieces.have >= pieces,
  );
  // The user copies in the complete file, with 100 bytes changed.
  const mine = await readFile(original('content/a.bin'));
  mine.fill(7, 500_000, 500_100);
  await writeFile(copy('content/a.bin'), mine, { flag: 'r+' });
  for (let attempt = 0; attempt < 2; attempt++)
    await expect(run([seeder.listen], isDone)).rejects.toMatchObject({ code: 'content-exists' });
  expect((await readFile(copy('content/a.bin'))).equals(mine)).toBe(true);
});

test.each(['together', 'one after the other'])(
  'exactly one download succeeds when two that share a path start %s',
  async (start) => {
    const folder = await swarm.makeContent({ 'a.bin': 600_000 });
    const other = join(swarm.scratch, 'other/a.bin');
    await mkdir(join(swarm.scratch, 'other'));
    await writeFile(other, randomBytes(600_000));
    const single = await createMetainfo(swarm.makeHost(), other);
    const seeder = await swarm.makeNode();
    await swarm.seed(seeder, folder);
    await swarm.seed(seeder, single, { contentRoot: join(swarm.scratch, 'other') });
    await mkdir(copy('content'), { recursive: true });
    const peers = [seeder.listen];
    const first = await download(await swarm.makeNode(), folder);
    if (start !== 'together') await first.waitFor(({ state }) => state === 'downloading');
    const second = await download(await swarm.makeNode(), single, { peers, contentRoot: copy('content') });
    await Promise.allSettled([second.waitFor(isDone)]);
    first.addPeers(peers);
    const ends = await Promise.allSettled([first, second].map((torrent) => torrent.waitFor(isDone)));
    expect(ends.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);
    const winner = ends[0]!.status === 'fulfilled' ? original('content/a.bin') : other;
    expect((await readFile(copy('content/a.bin'))).equals(await readFile(winner))).toBe(true);
  },
);

/** A node that awaits `onLast` once it has stored the last piece. */
async function nodeWithHook(metainfo: Metainfo, onLast: () => Promise<void>): Promise<Node> {
  const host = swarm.makeHost();
  const openContent: typeof host.payload.openContent = async (layout) => {
    const content = await host.payload.openContent(layout);
    const storePiece = content.storePiece.bind(content);
    let left = metainfo.info.pieceCount;
    content.storePiece = async (...piece) => {
      const outcome = await storePiece(...piece);
      if (--left === 0) await onLast();
      return outcome;
    };
    return content;
  };
  return swarm.makeNode({}, { ...host, payload: { ...host.payload, openContent } });
}

test.each([0, 100])(
  'a user’s file that replaces one of the torrent’s files (%i bytes) just after the last piece is kept',
  async (length) => {
    const mine = randomBytes(5_000);
    const metainfo = await swarm.makeContent({ 'a.bin': 600_000, 'b.bin': length });
    const seeder = await swarm.makeNode();
    await swarm.seed(seeder, metainfo);
    const node = await nodeWithHook(metainfo, async () => {
      await writeFile(copy('mine'), mine);
      await rename(copy('mine'), copy('content/b.bin'));
    });
    const torrent = await download(node, metainfo, { peers: [seeder.listen] });
    await expect(torrent.waitFor(isDone)).rejects.toMatchObject({ code: 'content-exists' });
    expect((await readFile(copy('content/b.bin'))).equals(mine)).toBe(true);
  },
);

test('a disk that cannot be read stops the download', async () => {
  const metainfo = await swarm.makeContent({ 'a.bin': 600_000 });
  const seeder = await swarm.makeNode();
  await swarm.seed(seeder, metainfo);
  const host = swarm.makeHost();
  const openContent: typeof host.payload.openContent = async (layout) => {
    const content = await host.payload.openContent(layout);
    content.hashRange = async () => {
      throw new HostError('io', 'a bad sector');
    };
    return content;
  };
  const node = await swarm.makeNode({}, { ...host, payload: { ...host.payload, openContent } });
  const torrent = await download(node, metainfo, { peers: [seeder.listen], downloadBytesPerSecond: 400_000 });
  await expect(torrent.waitFor(isDone)).rejects.toMatchObject({ code: 'io' });
});

test('a file that becomes a link during the download stops it', async () => {
  const metainfo = await swarm.makeContent({ 'a.bin': 600_000, 'b.bin': 600_000 });
  const seeder = await swarm.makeNode();
  await swarm.seed(seeder, metainfo);
  const node = await nodeWithHook(metainfo, async () => {
    await rename(copy('content/a.bin'), join(swarm.scratch, 'elsewhere'));
    await symlink(join(swarm.scratch, 'elsewhere'), copy('content/a.bin'));
  });
  const torrent = await download(node, metainfo, { peers: [seeder.listen] });
  await expect(torrent.waitFor(isDone)).rejects.toMatchObject({ code: 'unsafe-path' });
});

test.each(['content', 'content/b.bin'])(
  '%s is removed during the download, and fetched again',
  async (path) => {
    const metainfo = await swarm.makeContent({ 'a.bin': 600_000, 'b.bin': 600_000 });
    const seeder = await swarm.makeNode();
    await swarm.seed(seeder, metainfo);
    const torrent = await download(await swarm.makeNode(), metainfo, {
      peers: [seeder.listen],
      downloadBytesPerSecond: 400_000,
    });
    await torrent.waitFor(({ pieces }) => pieces.have >= 3);
    await rm(copy(path), { recursive: true });
    await torrent.waitFor(isDone);
    await expectCopy(metainfo);
  },
);

test('a file that is edited during its download is repaired', async () => {
  const metainfo = await swarm.makeContent({ 'a.bin': 600_000 });
  const seeder = await swarm.makeNode();
  await swarm.seed(seeder, metainfo);
  const torrent = await download(await swarm.makeNode(), metainfo, {
    peers: [seeder.listen],
    downloadBytesPerSecond: 400_000,
  });
  await torrent.waitFor(({ pieces }) => pieces.have >= 3);
  await writeFile(copy('content/a.bin'), randomBytes(70_000), { flag: 'r+' });
  await torrent.waitFor(isDone);
  await expectCopy(metainfo);
});

test('an edit to pieces that existed before the download is repaired', async () => {
  const metainfo = await swarm.makeContent({ 'a.bin': 600_000 });
  const seeder = await swarm.makeNode();
  await swarm.seed(seeder, metainfo);
  // The file has its full length, and its first half matches the torrent.
  const half = await readFile(original('content/a.bin'));
  half.fill(7, 300_000);
  await mkdir(copy('content'), { recursive: true });
  await writeFile(copy('content/a.bin'), half);
  const options = { peers: [seeder.listen], overwrite: true, downloadBytesPerSecond: 100_000 };
  const torrent = await download(await swarm.makeNode(), metainfo, options);
  await torrent.waitFor(({ state, progress }) => state === 'downloading' && progress > 0.6);
  await writeFile(copy('content/a.bin'), 'edited', { flag: 'r+' });
  await torrent.waitFor(isDone);
  await expectCopy(metainfo);
});

test('data that a user appends during the download is kept', async () => {
  const metainfo = await swarm.makeContent({ 'a.bin': 600_000 });
  const seeder = await swarm.makeNode();
  await swarm.seed(seeder, metainfo);
  const node = await nodeWithHook(metainfo, () => appendFile(copy('content/a.bin'), 'more'));
  const torrent = await download(node, metainfo, { peers: [seeder.listen] });
  await expect(torrent.waitFor(isDone)).rejects.toMatchObject({
    code: 'content-exists',
    message: expect.stringContaining('4 bytes longer'),
  });
  expect((await readFile(copy('content/a.bin'))).subarray(600_000).toString()).toBe('more');
});

test('an edit shortly before a stop is found when the download is complete', async () => {
  const metainfo = await swarm.makeContent({ 'a.bin': 100_000, 'b.bin': 1_000_000 }, 'content', 16_384);
  const seeder = await swarm.makeNode();
  await swarm.seed(seeder, metainfo);
  const dataDirectory = join(swarm.scratch, 'state');
  const peers = [seeder.listen];
  const first = await swarm.makeNode({ dataDirectory });
  const torrent = await download(first, metainfo, { peers, downloadBytesPerSecond: 400_000 });
  // Pieces arrive in random order, so wait for the one that the test edits.
  const start = (await readFile(original('content/a.bin'))).subarray(0, 16_384);
  await torrent.waitFor(
    ({ pieces }) => pieces.have > 0 && readFileSync(copy('content/a.bin')).subarray(0, 16_384).equals(start),
  );
  await writeFile(copy('content/a.bin'), 'edited', { flag: 'r+' });
  await first.close();
  const second = await download(await swarm.makeNode({ dataDirectory }), metainfo, { peers });
  await second.waitFor(isDone);
  await expectCopy(metainfo);
});

describe('changes while seeding', () => {
  test('the seed reports the change and withholds the affected piece until the file is restored', async () => {
    const metainfo = await swarm.makeContent({ 'a.bin': 300_000, 'b.bin': 300_000 });
    const torrent = await swarm.seed(await swarm.makeNode(), metainfo);
    const before = await readFile(original('content/b.bin'));
    await writeFile(original('content/b.bin'), 'edited', { flag: 'r+' });
    const { error, pieces } = await torrent.waitFor((status) => status.error !== undefined);
    expect(error?.message).toBe(
      'Another program changed or removed content/b.bin. 1 piece is no longer offered until the original is restored.',
    );
    expect(pieces.total - pieces.have).toBe(1);
    await writeFile(original('content/b.bin'), before);
    await torrent.waitFor((status) => status.error === undefined && status.pieces.have === pieces.total);
  });

  test('the seed detects that its folder was moved away and back, even with open files', async () => {
    const metainfo = await swarm.makeContent({ 'a.bin': 300_000, 'b.bin': 300_000 });
    const torrent = await swarm.seed(await swarm.makeNode(), metainfo);
    await rename(original('content'), original('away'));
    // The folder can move between the checks of its two files, so the first error may name only one of them.
    const { error } = await torrent.waitFor(({ error, pieces }) => error !== undefined && pieces.have === 0);
    expect(error?.message).toContain('Nothing is offered until the original is restored.');
    await rename(original('away'), original('content'));
    await torrent.waitFor((status) => status.error === undefined && status.progress === 1);
  });

  test('a completed download is not repaired, because the change may be intentional', async () => {
    const metainfo = await swarm.makeContent({ 'a.bin': 300_000, 'b.bin': 300_000 });
    const seeder = await swarm.makeNode();
    await swarm.seed(seeder, metainfo);
    const torrent = await download(await swarm.makeNode(), metainfo, { peers: [seeder.listen] });
    await torrent.waitFor(isDone);
    await writeFile(copy('content/b.bin'), 'mine');
    await torrent.waitFor((status) => status.error !== undefined);
    await torrent.stop();
    expect(await readFile(copy('content/b.bin'), 'utf8')).toBe('mine');
  });
});

test('a seed continues while another program writes the same bytes to its file again', async () => {
  const metainfo = await swarm.makeContent({ 'a.bin': 600_000 });
  const host = swarm.makeHost();
  const node = await swarm.makeNode({}, host);
  const torrent = await swarm.seed(node, metainfo);
  const bytes = await readFile(original('content/a.bin'));
  await writeFile(original('content/a.bin'), '');
  // Restore the file just before the seed checks it.
  const { stat } = host.files;
  host.files.stat = async (path) => {
    await writeFile(original('content/a.bin'), bytes);
    return stat.call(host.files, path);
  };
  const copying = await download(await swarm.makeNode(), metainfo, { peers: [node.listen] });
  await copying.waitFor(isDone);
  expect(torrent.status().error).toBeUndefined();
  await expectCopy(metainfo);
});

test('a link with .. after a linked folder resolves to the same file after download', async () => {
  await swarm.makeContent({ a: 10, 'd/a': 20, 'd/e/f': 1 });
  await symlink('d/e', original('content/folder'));
  await symlink('folder/../a', original('content/up'));
  const metainfo = await createMetainfo(swarm.makeHost(), original('content'));
  const seeder = await swarm.makeNode();
  await swarm.seed(seeder, metainfo);
  await (await download(await swarm.makeNode(), metainfo, { peers: [seeder.listen] })).waitFor(isDone);
  expect(await readFile(copy('content/up'))).toEqual(await readFile(original('content/up')));
});

test('an edit that a finished download detected is still kept by the next run', async () => {
  const metainfo = await swarm.makeContent({ 'a.bin': 200_000 });
  const seeder = await swarm.makeNode();
  await swarm.seed(seeder, metainfo);
  const dataDirectory = join(swarm.scratch, 'state');
  const node = await swarm.makeNode({ dataDirectory });
  const first = await download(node, metainfo, { peers: [seeder.listen] });
  await first.waitFor(isDone);
  await writeFile(copy('content/a.bin'), 'edited', { flag: 'r+' });
  await first.waitFor(({ error }) => error !== undefined);
  await node.close();
  const second = await download(await swarm.makeNode({ dataDirectory }), metainfo, {
    peers: [seeder.listen],
  });
  await expect(second.waitFor(isDone)).rejects.toMatchObject({ code: 'content-exists' });
  expect(await readFile(copy('content/a.bin'), 'latin1')).toMatch(/^edited/);
});

test('a seed offers the other files if the path of one becomes inaccessible', async () => {
  const metainfo = await swarm.makeContent({ 'a.bin': 65_536, 'b.bin': 65_536 });
  const torrent = await swarm.seed(await swarm.makeNode(), metainfo);
  await symlink('a.bin', original('content/loop'));
  await rename(original('content/loop'), original('content/a.bin'));
  expect(await torrent.waitFor(({ error }) => error !== undefined)).toMatchObject({ pieces: { have: 1 } });
});

test.each(['./d/', 'd/../d', 'deep/../a'])('a complete copy may spell a link as %s', async (text) => {
  await swarm.makeContent({ 'd/a': 10, 'd/e/f': 10 });
  await symlink('d/e', original('content/deep'));
  await symlink(text, original('content/link'));
  const metainfo = await createMetainfo(swarm.makeHost(), original('content'));
  await (await download(await swarm.makeNode(), metainfo, { contentRoot: original('') })).waitFor(isDone);
  expect(await readlink(original('content/link'))).toBe(text);
});

test.each([
  ['content/a', (path: string) => appendFile(path, 'more')],
  ['content/link', (path: string) => rm(path)],
])('a seed warns about a change to %s that damages no piece', async (path, change) => {
  await swarm.makeContent({ a: 100 });
  await symlink('a', original('content/link'));
  const torrent = await swarm.seed(await swarm.makeNode(), await swarm.makeContent({}));
  await change(original(path));
  await torrent.stop();
  expect(torrent.status()).toMatchObject({
    warning: expect.stringContaining(`at ${path}.`),
    error: undefined,
    progress: 1,
  });
});

describe('overwriting through links', () => {
  async function expectUnsafe(metainfo: Metainfo) {
    const node = await swarm.makeNode();
    const torrent = await download(node, metainfo, { overwrite: true });
    await expect(torrent.waitFor(({ state }) => state === 'downloading')).rejects.toMatchObject({
      code: 'unsafe-path',
    });
  }

  test('keeps a file outside the folder that is in the place of a link', async () => {
    await swarm.makeContent({ a: 100 });
    await mkdir(original('content/sub'));
    await symlink('../a', original('content/sub/notes'));
    const metainfo = await createMetainfo(swarm.makeHost(), original('content'), {});
    await mkdir(copy('content'), { recursive: true });
    await symlink(swarm.scratch, copy('content/sub'));
    await writeFile(join(swarm.scratch, 'notes'), 'mine');
    await expectUnsafe(metainfo);
    expect(await readFile(join(swarm.scratch, 'notes'), 'utf8')).toBe('mine');
  });

  test('rejects two paths to one file that also has a hard link', async () => {
    const metainfo = await swarm.makeContent({ 'a/x': 65_536, 'b/x': 65_536 });
    await cp(original('content/a'), copy('content/a'), { recursive: true });
    await link(copy('content/a/x'), copy('backup'));
    await symlink('a', copy('content/b'));
    await expectUnsafe(metainfo);
  });

  test('keeps a complete file that is also in the place of another file', async () => {
    const metainfo = await swarm.makeContent({ 'a/x': 131_072, 'b/x': 65_536 });
    await cp(original('content/a'), copy('content/a'), { recursive: true });
    await symlink('a', copy('content/b'));
    await expectUnsafe(metainfo);
    expect((await stat(copy('content/a/x'))).size).toBe(131_072);
  });
});

test('a broken link does not become a working link', async () => {
  await swarm.makeContent({ a: 100 });
  await symlink('missing/../a', original('content/link'));
  expect((await swarm.makeContent({})).info.links).toEqual([]);
});

test('a download resumes after a disk failure that lost all of its pieces', async () => {
  const metainfo = await swarm.makeContent({ a: 200_000 });
  const stateDirectory = join(swarm.scratch, 'state');
  const first = await download(await swarm.makeNode(), metainfo, { stateDirectory });
  await first.waitFor(({ state }) => state === 'downloading');
  await first.stop();
  await writeFile(copy('content/a'), new Uint8Array(200_000));
  await new ResumeFiles(swarm.makeHost(), {
    directory: stateDirectory,
    infoHash: first.infoHash,
  }).recordFailure();
  const seeder = await swarm.makeNode();
  await swarm.seed(seeder, metainfo);
  await (
    await download(await swarm.makeNode(), metainfo, { stateDirectory, peers: [seeder.listen] })
  ).waitFor(isDone);
  await expectCopy(metainfo);
});
