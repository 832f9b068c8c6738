/** One of the cluster's own machines must not be able to fill or block an index node. */
import { createHash } from 'node:crypto';
import type { Host } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { expect, it } from 'vitest';
import { encodeHashes } from './messages.ts';
import { Quota } from './quota.ts';
import { createHandler } from './routes.ts';
import type { IndexStore } from './store.ts';
import { infoNamed } from './testing/index.ts';

const files = Array.from({ length: 1_500 }, (_, index) => String(index).padEnd(200, 'x'));
const [own, invented] = [infoNamed('own', { files }), infoNamed('invented')];

function start(merge = async () => []) {
  const hash = (algorithm: string, bytes: Uint8Array) => createHash(algorithm).update(bytes).digest();
  const clock = { now: () => 0, setTimer: () => ({ cancel() {} }) };
  const host = { clock, compute: { hash } } as unknown as Host;
  const quota = new Quota(host.clock);
  quota.exempt = new Set(['127.0.0.1']);
  quota.exemptTorrents = new Set([toHex(own.infoHash)]);
  const store = { add: async () => {}, merge, search: () => ({ rows: [] }) } as unknown as IndexStore;
  const handler = createHandler({ host, store, quota, progress: { isCaughtUp: true } });
  const upload = async ({ infoBytes }: typeof own, from = '127.0.0.1') => {
    const request = new Request('http://index/info', { method: 'POST', body: infoBytes.slice() });
    return (await handler(request, { host: from, port: 1 })).status;
  };
  const call = async (line: string) => {
    const [method, path] = line.split(' ') as [string, string];
    const body = method === 'POST' ? encodeHashes([own.infoHash]).slice() : null;
    const request = new Request(`http://index${path}`, { method, body });
    return (await handler(request, { host: '127.0.0.1', port: 1 })).status;
  };
  return { upload, call };
}

it('limits the invented torrents of a cluster member, and still accepts those of the cluster', async () => {
  const { upload } = start();
  for (let count = 0; count < 1_000; count++) expect(await upload(invented)).toBe(204);
  expect([await upload(invented), await upload(invented, '127.6.6.6'), await upload(own)]).toEqual([
    429, 429, 204,
  ]);
});

it('refuses writes while 128 wait for the disk, and still answers searches', async () => {
  const disk = Promise.withResolvers<never[]>();
  const { call } = start(() => disk.promise);
  const waiting = Array.from({ length: 128 }, () => call('POST /announce'));
  expect([await call('POST /announce'), await call('GET /search?q=a')]).toEqual([503, 200]);
  disk.resolve([]);
  expect(new Set(await Promise.all(waiting))).toEqual(new Set([200]));
  expect(await call('POST /announce')).toBe(200);
});

it('parses a large torrent only if it belongs to the cluster', async () => {
  const { upload } = start();
  const large = infoNamed('invented', { files });
  expect([await upload(large), await upload(large, '10.6.6.6'), await upload(own)]).toEqual([429, 413, 204]);
});
