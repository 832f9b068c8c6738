/** Tests the agent's side of a download, with the real tracker and a client that only makes claims. */
import { createHash, randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { toHex } from '@skep/host/bytes';
import { createNodeHost } from '@skep/host/node';
import { createMetainfo, parseMetainfo } from '@skep/p2p-core/metainfo';
import { expect, it, onTestFinished, vi } from 'vitest';
import type { Job } from './client.ts';
import { ClientTorrent } from './client-torrent.ts';
import { announceUrl, Tracker } from './tracker.ts';

const patient = { timeout: 20_000 };
const content = randomBytes(100_000);

/** The file on disk has the right size, but its last byte is wrong. */
async function startWithDamagedFile(mode: Job['mode']) {
  const host = createNodeHost();
  const folder = mkdtempSync(join(tmpdir(), 'skep-client-'));
  const [path, torrentPath] = [join(folder, 'file'), join(folder, 'torrent')];
  writeFileSync(path, content);
  const metainfo = {
    ...(await createMetainfo(host, path, {})),
    trackers: [['http://public.example/announce']],
  };
  writeFileSync(path, content.with(-1, content.at(-1)! ^ 1));
  const swarms = new Tracker(host);
  const requests = vi.fn((request: Request) => swarms.answer(request));
  const { local } = await host.http.serve({ host: '127.0.0.1', port: 0 }, requests);
  const counters = vi.fn(async () => ({ haveBytes: content.length }));
  const add = vi.fn(async () => ({ counters, remove: async () => undefined }));
  const infoHash = toHex(metainfo.info.infoHash);
  swarms.allow({ peers: [{ host: '127.0.0.1', passkey: 'key' }], infoHashes: [infoHash] });
  const tracker = announceUrl({ tracker: local, passkey: 'key' });
  const job = { infoHash, metainfo, torrentPath, folder, mode };
  const torrent = new ClientTorrent({ host, client: { add }, tracker, onComplete: () => undefined }, job);
  onTestFinished(async () => {
    await torrent.remove();
    await host.close();
    rmSync(folder, { recursive: true });
  });
  return { ...job, host, path, torrent, add, counters, requests, url: tracker };
}

it('waits for a seeder, hides other trackers, and trusts only the disk', {
  tags: ['slow'],
  timeout: 60_000,
}, async () => {
  const { host, path, torrentPath, infoHash, torrent, add, counters, requests, url } =
    await startWithDamagedFile('download');
  await vi.waitUntil(() => requests.mock.calls.length >= 2, patient);
  expect(add).not.toHaveBeenCalled();
  expect(parseMetainfo(host.compute, readFileSync(torrentPath)).trackers).toEqual([[url]]);

  await fetch(`${url}?port=1&info_hash=${infoHash.replace(/../g, '%$&')}`);
  await vi.waitUntil(() => counters.mock.calls.length >= 2, patient);
  expect(torrent.report().state).toBe('downloading');

  writeFileSync(path, content);
  await expect
    .poll(() => torrent.report().sha256, patient)
    .toBe(createHash('sha256').update(content).digest('hex'));
  expect(torrent.report().seconds).toBeGreaterThan(0.5);
});

it('keeps a seeder’s wrong files away from the client', async () => {
  const { torrent, add } = await startWithDamagedFile('seed');
  await expect.poll(() => torrent.report().message, patient).toContain('do not match');
  expect(add).not.toHaveBeenCalled();
});
