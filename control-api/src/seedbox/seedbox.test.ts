/** Tests two seedboxes on loopback, with real files. */
import { randomBytes } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DownloadSettings, decodePieceMap } from '@skep/contract';
import { createNodeHost } from '@skep/host/node';
import { createMetainfo, encodeMetainfo } from '@skep/p2p-core/metainfo';
import { afterAll, afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { fileResponse, offeredFiles } from './content.ts';
import { Seedbox } from './seedbox.ts';
import { describeTorrent, resolveContent, resolveSource } from './sources.ts';
import { Uploads } from './uploads.ts';

const real = createNodeHost();
let hashedRanges = 0;
const written: string[] = [];
/** Counts hashing, and notes the saved files and the ports that the seedboxes get. */
const host: typeof real = {
  ...real,
  files: new Proxy(real.files, {
    get:
      (files, name: 'writeAtomic') =>
      (path: string, data: Uint8Array, ...rest: []) => {
        if (name === 'writeAtomic') written.push(path);
        return files[name](path, data, ...rest);
      },
  }),
  net: {
    ...real.net,
    connectTcp: (...args) => real.net.connectTcp(...args),
    async listenTcp(...args) {
      const listener = await real.net.listenTcp(...args);
      ports.push(listener.local.port);
      return listener;
    },
  },
  payload: {
    allocatePiece: (length) => real.payload.allocatePiece(length),
    fillPiece: (...args) => real.payload.fillPiece(...args),
    async openContent(layout) {
      const content = await real.payload.openContent(layout);
      const hashRange = content.hashRange.bind(content);
      content.hashRange = (...args) => {
        hashedRanges++;
        return hashRange(...args);
      };
      return content;
    },
  },
};
const bytes = randomBytes(300_000);
const boxes: Seedbox[] = [];
const ports: number[] = [];
const errors: string[] = [];
const slowly = { timeout: 20_000, interval: 20 };
let root = '';
const at = (path: string) => join(root, path);
const settings = (some: Partial<DownloadSettings>) => DownloadSettings.parse(some);

async function open(name: string): Promise<Seedbox> {
  const network = { listen: { host: '127.0.0.1', port: 0 }, dht: false } as const;
  const onError = (message: string) => errors.push(message);
  boxes.push(
    await Seedbox.open(host, { directory: at(`${name}-state`), defaultFolder: at(name), network, onError }),
  );
  return boxes.at(-1)!;
}

/** Shares a.bin from a new seedbox. */
async function share() {
  const seed = await open('seed');
  const source = await resolveContent(host, at('a.bin'));
  await seed.add(source);
  await expect.poll(() => seed.view(source.infoHash).state, slowly).toBe('seeding');
  const link = await resolveSource(host, {
    kind: 'magnet',
    magnet: `${source.magnet}&x.pe=127.0.0.1:${ports.at(-1)}`,
  });
  return { seed, source, link, hash: source.infoHash };
}

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'skep-seedbox-'));
  writeFileSync(at('a.bin'), bytes);
  errors.length = 0;
});
afterEach(async () => {
  for (const box of boxes.splice(0)) await box.close();
  rmSync(root, { recursive: true });
});
afterAll(() => real.close());

it('lifts limits at once, stops at the ratio, and resumes without hashing', { tags: ['slow'] }, async () => {
  const { seed, link, hash } = await share();
  const leech = await open('leech');
  await seed.set(hash, settings({ uploadBytesPerSecond: 1, ratio: 1 }));
  await leech.configure({ ...leech.settings, downloadBytesPerSecond: 1 });
  await leech.add(link);
  for (const lift of [
    () => leech.configure({ ...leech.settings, downloadBytesPerSecond: 0 }),
    () => seed.set(hash, settings({ ratio: 1 })),
  ]) {
    await expect.poll(() => leech.view(hash).haveBytes, slowly).toBeGreaterThan(0);
    await new Promise((resolve) => setTimeout(resolve, 200));
    expect(leech.view(hash).haveBytes).toBeLessThanOrEqual(16_384);
    await lift();
  }
  await expect.poll(() => leech.view(hash).state, slowly).toBe('seeding');
  expect(readFileSync(at('leech/a.bin'))).toEqual(bytes);
  await expect.poll(() => seed.view(hash).state, slowly).toBe('stopped');
  expect((await seed.set(hash, settings({ ratio: 1 }))).settings.ratio).toBe(0);
  await seed.close();

  await leech.set(hash, settings({ stopped: true }));
  await leech.close();
  hashedRanges = 0;
  const again = await open('leech');
  expect(again.list()).toMatchObject([
    { state: 'stopped', haveBytes: bytes.length, path: at('leech/a.bin') },
  ]);
  expect(decodePieceMap(again.pieces(hash))).toEqual(Array(19).fill(true));
  expect(await again.content(hash)).toBeDefined();
  await again.set(hash, settings({}));
  await expect.poll(() => again.view(hash).state, slowly).toBe('seeding');
  expect([hashedRanges, errors]).toEqual([0, []]);
});

it('overwrites no file with a download or an upload', async () => {
  const { link, source, hash } = await share();
  const leech = await open('leech');
  mkdirSync(at('leech'));
  writeFileSync(at('leech/a.bin'), 'mine');
  await leech.add(link);
  await expect.poll(() => leech.view(hash).message, slowly).toMatch('already exists');
  expect(await leech.content(hash)).toBeUndefined();
  await leech.remove(hash);
  const { path } = await leech.add(source, { copies: true });
  expect(readFileSync(path)).toEqual(bytes);
  expect(readFileSync(at('leech/a.bin'), 'utf8')).toBe('mine');
});

it('sends no bytes that differ from the torrent', async () => {
  const { seed, hash } = await share();
  const stored = (await seed.content(hash))!;
  writeFileSync(at('a.bin'), Buffer.concat([bytes.subarray(0, -1), Buffer.of(bytes.at(-1)! ^ 1)]));
  await expect((await fileResponse(host, stored, 0)).bytes()).rejects.toThrow('differs');
  writeFileSync(at('a.bin'), randomBytes(bytes.length));
  await expect(fileResponse(host, stored, 0)).rejects.toThrow('differs');
});

it('adds a watched file once it is whole, and not again after its removal', { tags: ['slow'] }, async () => {
  const { metainfo, infoHash } = await resolveContent(host, at('a.bin'));
  const file = encodeMetainfo(metainfo!);
  const box = await open('box');
  await box.configure({ ...box.settings, watchFolder: at('inbox') });
  writeFileSync(at('inbox/a.torrent'), file.subarray(0, 100));
  await expect.poll(() => errors, slowly).toEqual([expect.stringContaining('a.torrent')]);
  writeFileSync(at('inbox/a.torrent'), file);
  await expect.poll(() => box.list(), slowly).toMatchObject([{ infoHash }]);
  await box.remove(infoHash);
  await box.close();
  // The error for this file shows that the seedbox has looked at the folder again.
  writeFileSync(at('inbox/z.torrent'), 'bad');
  const again = await open('box');
  await expect.poll(() => errors, slowly).toHaveLength(2);
  expect(again.list()).toEqual([]);
});

it('accepts repeated parts, refuses gaps and folders, and deletes old uploads', async () => {
  const uploads = new Uploads(host, at('uploads'));
  uploads.close();
  for (const [from, to] of [
    [0, 10],
    [0, 10],
    [5, 20],
    [0, 5],
  ])
    await uploads.store('old', 'a', from!, bytes.subarray(from, to));
  expect(readFileSync(at('uploads/old/a'))).toEqual(bytes.subarray(0, 20));
  await expect(uploads.store('old', 'a', 21, bytes)).rejects.toThrow('has 20 bytes');
  await expect(uploads.store('old', 'b', 0, bytes)).rejects.toThrow('another name');
  await expect(uploads.store('new', '../a', 0, bytes)).rejects.toThrow('not a file name');
  await uploads.store('new', 'a', 0, bytes);
  utimesSync(at('uploads/old/a'), 1, 1);
  new Uploads(host, at('uploads')).close();
  await vi.waitFor(() => expect(existsSync(at('uploads/old'))).toBe(false), slowly);
  expect(existsSync(at('uploads/new/a'))).toBe(true);
});

it.each([
  ['a selection of files', /$/, '&so=0', 300_000],
  ['only the v2 infohash', /xt=urn:btih:\w+&/, '', 300_001],
])(
  'stops and resumes a hybrid magnet with %s',
  { tags: ['slow'] },
  async (_, pattern, replacement, haveBytes) => {
    mkdirSync(at('set'));
    writeFileSync(at('set/a'), bytes);
    writeFileSync(at('set/b'), 'b');
    const metainfo = await createMetainfo(host, at('set'), { format: 'hybrid' });
    const source = { ...describeTorrent(metainfo), metainfo, contentRoot: root };
    await (await open('seed')).add(source);
    const magnet = `${source.magnet.replace(pattern, replacement)}&x.pe=127.0.0.1:${ports.at(-1)}`;
    const leech = await open('leech');
    const { infoHash } = await leech.add(await resolveSource(host, { kind: 'magnet', magnet }));
    for (const stopped of [false, true, false]) {
      await leech.set(infoHash, settings({ stopped }));
      const state = stopped ? 'stopped' : 'seeding';
      await expect.poll(() => leech.view(infoHash), slowly).toMatchObject({ state, haveBytes });
    }
  },
);

it.each(['v1', 'hybrid', 'v2'] as const)(
  'offers only the selected file of a %s magnet',
  { tags: ['slow'] },
  async (format) => {
    mkdirSync(at('set'));
    for (const name of ['a', 'c']) writeFileSync(at(`set/${name}`), randomBytes(100_001));
    writeFileSync(at('set/b'), bytes);
    const metainfo = await createMetainfo(host, at('set'), { format });
    const source = { ...describeTorrent(metainfo), metainfo, contentRoot: root };
    await (await open('seed')).add(source);
    const index = metainfo.info.files.findIndex(({ path }) => path === 'set/b');
    const magnet = `${source.magnet}&so=${index}&x.pe=127.0.0.1:${ports.at(-1)}`;
    const leech = await open('leech');
    const { infoHash } = await leech.add(await resolveSource(host, { kind: 'magnet', magnet }));
    await expect.poll(() => leech.view(infoHash).state, slowly).toBe('seeding');
    for (const stopped of [false, true]) {
      await leech.set(infoHash, settings({ stopped }));
      const stored = (await leech.content(infoHash))!;
      const files = offeredFiles(stored);
      expect(files.map(([, { path }]) => path)).toEqual(['set/b']);
      expect(bytes.equals(await (await fileResponse(host, stored, files[0]![0])).bytes())).toBe(true);
    }
  },
);

const reaches = (box: Seedbox, hash: string, view: object) =>
  expect.poll(() => box.view(hash), slowly).toMatchObject(view);

it('does not download a moved file again when another one is selected', { tags: ['slow'] }, async () => {
  mkdirSync(at('set'));
  for (const name of ['a', 'b', 'c']) writeFileSync(at(`set/${name}`), randomBytes(100_001));
  const source = await resolveContent(host, at('set'));
  await (await open('seed')).add(source);
  const link = `${source.magnet}&x.pe=127.0.0.1:${ports.at(-1)}`;
  const leech = await open('leech');
  const folder = `${leech.settings.folder}/set`;
  async function filesAfter(selection: string) {
    await leech.add(await resolveSource(host, { kind: 'magnet', magnet: link + selection }));
    await reaches(leech, source.infoHash, { state: 'seeding' });
    return readdirSync(folder);
  }
  expect(await filesAfter('&so=0')).toEqual(['a']);
  renameSync(`${folder}/a`, at('moved'));
  expect(await filesAfter('&so=1')).toEqual(['b']);
  expect(await filesAfter('&so=2')).toEqual(['b', 'c']);
  expect(await filesAfter('&so=0')).toEqual(['a', 'b', 'c']);
  expect(readFileSync(`${folder}/a`).equals(readFileSync(at('moved')))).toBe(true);
});

it('uses the files whose names differ from the torrent only in the form of their accents', async () => {
  const leech = await open('leech');
  const { folder } = leech.settings;
  for (const path of [at('Café/été').normalize('NFD'), `${folder}/Café/été`.normalize('NFC')]) {
    mkdirSync(join(path, '..'), { recursive: true });
    writeFileSync(path, bytes);
  }
  const metainfo = await createMetainfo(host, at('Café').normalize('NFD'));
  const { infoHash } = await leech.add({ ...describeTorrent(metainfo), metainfo });
  await expect.poll(() => leech.view(infoHash).state, slowly).not.toBe('checking');
  expect(leech.view(infoHash)).toMatchObject({ state: 'seeding', haveBytes: bytes.length });
  expect(existsSync(leech.view(infoHash).path)).toBe(true);
  expect(readdirSync(folder).filter((name) => name.startsWith('Caf'))).toHaveLength(1);
});

it('waits for the files of a finished download, until they return or the user asks for them', {
  tags: ['slow'],
}, async () => {
  const { link, hash } = await share();
  const first = await open('leech');
  await first.add(link);
  await reaches(first, hash, { state: 'seeding', downloadRate: 0 });
  await first.close();
  renameSync(at('leech'), at('unmounted'));
  const leech = await open('leech');
  const waiting = { state: 'error', remedy: 'download', message: expect.stringContaining('Skep waits') };
  await reaches(leech, hash, waiting);
  expect(existsSync(at('leech'))).toBe(false);
  renameSync(at('unmounted'), at('leech'));
  await reaches(leech, hash, { state: 'seeding', downloadedBytes: bytes.length });

  renameSync(at('leech'), at('library'));
  await leech.retry(hash, { folder: at('library') });
  await reaches(leech, hash, { state: 'seeding', path: at('library/a.bin') });
  rmSync(at('library/a.bin'));
  await leech.retry(hash, {});
  await reaches(leech, hash, waiting);
  await leech.retry(hash, { allow: 'download' });
  await reaches(leech, hash, { state: 'seeding', downloadedBytes: 2 * bytes.length });
});

it('accepts the folder of the content itself as its new place', async () => {
  mkdirSync(at('mine/mine'), { recursive: true });
  writeFileSync(at('mine/mine/a.bin'), bytes);
  const box = await open('seed');
  const { infoHash } = await box.add(await resolveContent(host, at('mine')));
  await reaches(box, infoHash, { state: 'seeding' });
  mkdirSync(at('away'));
  renameSync(at('mine'), at('away/mine'));
  for (const folder of ['away/mine', 'away']) {
    expect((await box.retry(infoHash, { folder: at(folder) })).path).toBe(at('away/mine'));
    await reaches(box, infoHash, { state: 'seeding', haveBytes: bytes.length });
  }
});

it('uses the matching pieces of an existing file once the user allows it', async () => {
  const { link, hash } = await share();
  const leech = await open('leech');
  mkdirSync(at('leech'));
  writeFileSync(at('leech/a.bin'), Buffer.from(bytes).fill(0, 0, 16_384));
  await leech.add(link);
  await reaches(leech, hash, { state: 'error', remedy: 'overwrite' });
  await leech.retry(hash, { allow: 'overwrite' });
  await reaches(leech, hash, { state: 'seeding', downloadedBytes: 16_384 });
  expect(readFileSync(at('leech/a.bin'))).toEqual(bytes);
});

it('merges the metadata, trackers and peers of a torrent that is added again, and shows a refusal', {
  tags: ['slow'],
}, async () => {
  const server = createServer((_, response) => response.end('d14:failure reason12:Unregisterede'));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void server.close());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const { seed, source, link, hash } = await share();
  const leech = await open('leech');
  await leech.add(
    await resolveSource(host, { kind: 'magnet', magnet: `${source.magnet}&tr=${url}/announce` }),
  );
  await leech.add({ ...source, contentRoot: undefined });
  await reaches(leech, hash, {
    state: 'downloading',
    warnings: [expect.stringMatching(`${url}: .*Unregistered`)],
  });
  await expect.poll(() => errors.join(), slowly).toMatch(/a\.bin: .*Unregistered/);

  await seed.set(hash, settings({ uploadBytesPerSecond: 1 }));
  await leech.add(link);
  // The limit lets one piece through, which may be the short last one.
  await expect.poll(() => leech.view(hash).haveBytes, slowly).toBeGreaterThan(0);
  await expect
    .poll(() => leech.detail(hash), slowly)
    .toMatchObject({
      files: [{ path: 'a.bin', lengthBytes: bytes.length, haveBytes: leech.view(hash).haveBytes }],
      peers: [{ share: 1 }],
      trackers: [{ url, state: 'refused' }],
    });
  // The average of the engine needs more than half a minute to reach 0.
  await expect.poll(() => leech.view(hash).stalledMs, slowly).toBeGreaterThan(3_100);
  expect([leech.view(hash).downloadRate, leech.list().length]).toEqual([0, 1]);
  const running = leech.running(hash);
  await leech.add(link);
  expect(leech.running(hash)).toBe(running);
});

it('opens before its torrents run, keeps their order, and saves each one on its own', async () => {
  const box = await open('box');
  const hashes: string[] = [];
  for (let n = 0; n < 10; n++) {
    writeFileSync(at(`${n}.bin`), `${n}`);
    hashes.push((await box.add(await resolveContent(host, at(`${n}.bin`)))).infoHash);
  }
  await box.close();
  const again = await open('box');
  expect(hashes.filter((hash) => again.running(hash))).toEqual([]);
  expect(again.list()).toMatchObject(hashes.map((infoHash) => ({ infoHash, state: 'checking' })));
  await again.remove(hashes.pop()!);
  for (const hash of hashes) await reaches(again, hash, { state: 'seeding' });
  written.length = 0;
  await again.set(hashes[0]!, settings({ ratio: 2 }));
  expect(written.filter((path) => path.endsWith('.json'))).toEqual([expect.stringContaining(hashes[0]!)]);
  expect([again.list().length, errors]).toEqual([9, []]);
});
