/** Index nodes on real sockets and files. test/bug-search/index-replication simulates time and faults. */
import { mkdtempSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createNodeHost } from '@skep/host/node';
import { expect, it, onTestFinished } from 'vitest';
import { searchIndex, startAnnouncer, startIndexNode } from './index.ts';
import { encodeHashes, encodeRows, infoNamed, MAX_UPLOAD_BYTES, rowOf, seeded } from './testing/index.ts';

async function start() {
  const host = createNodeHost();
  const directory = mkdtempSync(join(tmpdir(), 'skep-index-'));
  const options = {
    listen: { host: '127.0.0.1', port: 0 },
    path: join(directory, 'index.sqlite'),
    maxRows: 1,
  };
  const index = await startIndexNode({ host }, options);
  onTestFinished(async () => {
    await index.close();
    await host.close();
    rmSync(directory, { recursive: true });
  });
  const statusOf = async (path: string, body?: Uint8Array, headers = {}) => {
    const url = `http://127.0.0.1:${index.listen.port}${path}`;
    const response = await host.http.fetch(url, { headers, ...(body && { method: 'POST', body }) });
    await response.body?.cancel();
    return response.status;
  };
  return { host, index, statusOf };
}

it('finds an announced torrent through another replica after the first one has stopped', async () => {
  const [{ host, index: first }, { index: second }] = [await start(), await start()];
  const info = infoNamed('BigBuckBunny', { files: ['film.mp4', 'extras/poster.png'] });
  const announcer = startAnnouncer({ host, node: { torrents: new Map([seeded(info)]) } });
  onTestFinished(() => announcer.close());
  announcer.setIndexNodes([first.listen]);
  await expect.poll(() => first.stats().rows, { timeout: 20_000 }).toBe(1);
  second.setPartners([first.listen]);
  await expect.poll(second.stats, { timeout: 20_000 }).toEqual({ rows: 1, isCaughtUp: true });
  await first.close();
  const fileNames = ['film.mp4', 'extras/poster.png'];
  expect(await searchIndex(host, [first.listen, second.listen], 'bunny post')).toEqual({
    rows: [{ infoHash: info.infoHash, name: 'BigBuckBunny', length: 2_000, fileCount: 2, fileNames }],
    answeredBy: second.listen,
    isCaughtUp: true,
  });
});

it('refuses bad requests and stores nothing from them', async () => {
  const { index, statusOf } = await start();
  const info = infoNamed('good');
  expect(await statusOf('/info', infoNamed('secret', { isPrivate: true }).infoBytes)).toBe(403);
  expect(await statusOf('/info', info.infoBytes.subarray(1))).toBe(400);
  expect(await statusOf('/info', new Uint8Array(MAX_UPLOAD_BYTES + 1))).toBe(413);
  expect(await statusOf('/info', info.infoBytes, { origin: 'http://example.com' })).toBe(400);
  expect(await statusOf('/rows', encodeRows([rowOf(info)]))).toBe(400);
  expect(await statusOf('/rows', encodeHashes(Array(201).fill(info.infoHash)))).toBe(400);
  expect(await statusOf('/announce', encodeHashes(Array(1_001).fill(info.infoHash)))).toBe(400);
  expect(await statusOf('/changes?after=-1')).toBe(400);
  expect(await statusOf('/search?q=*')).toBe(422);
  expect(await statusOf('/info')).toBe(404);
  expect(index.stats().rows).toBe(0);
  expect(await statusOf('/info', info.infoBytes)).toBe(204);
  expect(await statusOf('/info', infoNamed('one too many').infoBytes)).toBe(507);
  expect(await statusOf('/info', info.infoBytes)).toBe(204);
});

it('keeps only 128 connections, and answers again when they close', async () => {
  const { index, statusOf } = await start();
  const sockets = Array.from({ length: 200 }, () =>
    connect(index.listen)
      .on('error', () => {})
      .resume(),
  );
  await expect.poll(() => sockets.filter(({ closed }) => !closed).length, { timeout: 20_000 }).toBe(128);
  for (const socket of sockets) socket.destroy();
  await expect.poll(() => statusOf('/search?q=a').catch(() => 'refused')).toBe(200);
});
