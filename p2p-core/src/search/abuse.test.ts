/** One of the cluster's own machines must not be able to fill or block an index node. */
import { createHash } from 'node:crypto';
import { expect, it, vi } from 'vitest';
import { toHex } from '../bytes.ts';
import type { Host } from '../host/host.ts';
import { encodeHashes } from './messages.ts';
import { Quota } from './quota.ts';
import { createHandler } from './routes.ts';
import type { IndexStore } from './store.ts';
import { infoNamed } from './testing/index.ts';

const files = Array.from({ length: 1_500 }, (_, index) => String(index).padEnd(200, 'x'));
const [own, invented] = [infoNamed('own', { files }), infoNamed('invented')];

function start(workMs: number) {
  let nowMs = 0;
  const setTimer = vi.fn((_delayMs: number, _callback: () => void) => ({ cancel() {} }));
  const hash = vi.fn((algorithm: string, bytes: Uint8Array) => {
    nowMs += workMs;
    return createHash(algorithm).update(bytes).digest();
  });
  const host = { clock: { now: () => nowMs, setTimer }, compute: { hash } } as unknown as Host;
  const quota = new Quota(host.clock);
  quota.exempt = new Set(['127.0.0.1']);
  quota.exemptTorrents = new Set([toHex(own.infoHash)]);
  const work = vi.fn((result: unknown) => {
    nowMs += workMs;
    return result;
  });
  const store = {
    add: async () => {},
    merge: async () => work([]),
    rows: () => work([]),
    search: () => work({ rows: [] }),
    changes: () => work({ changes: [] }),
  } as unknown as IndexStore;
  const handler = createHandler({ host, store, quota, progress: { isCaughtUp: true } });
  const upload = async ({ infoBytes }: typeof own, from = '127.0.0.1') => {
    const request = new Request('http://index/info', { method: 'POST', body: infoBytes.slice() });
    return (await handler(request, { host: from, port: 1 })).status;
  };
  const call = async (line: string, signal: AbortSignal | null = null) => {
    const [method, path] = line.split(' ') as [string, string];
    const body = method === 'POST' ? encodeHashes([own.infoHash]).slice() : null;
    const request = new Request(`http://index${path}`, { method, body, signal });
    return (await handler(request, { host: '127.0.0.1', port: 1 })).status;
  };
  return { upload, call, work, setTimer };
}

it('limits the invented torrents of a cluster member, and still accepts those of the cluster', async () => {
  const { upload } = start(0);
  for (let count = 0; count < 1_000; count++) expect(await upload(invented)).toBe(204);
  expect([await upload(invented), await upload(invented, '127.6.6.6'), await upload(own)]).toEqual([
    429, 429, 204,
  ]);
});

it('rests between costly uploads that end together', async () => {
  const { upload, setTimer } = start(700);
  const [first, second] = [upload(own), upload(invented)];
  const onSecond = vi.fn();
  void second.then(onSecond);
  await first;
  await new Promise(setImmediate);
  expect(onSecond).not.toHaveBeenCalled();
  setTimer.mock.calls.find(([delayMs]) => delayMs >= 700 && delayMs <= 1_400)![1]();
  expect(await second).toBe(204);
});

it.each(['POST /rows', 'POST /announce', 'GET /search?q=a', 'GET /changes'])(
  'rests during a burst of %s, even if each call is short',
  async (line) => {
    const { call, work, setTimer } = start(6);
    const calls = [call(line), call(line), call(line)];
    await new Promise(setImmediate);
    expect(work).toHaveBeenCalledTimes(2);
    setTimer.mock.calls.find(([delayMs]) => delayMs === 12)![1]();
    expect(await Promise.all(calls)).toEqual([200, 200, 200]);
  },
);

it('drops a waiting call as soon as its caller has left', async () => {
  const { call, work } = start(700);
  await call('GET /changes');
  const caller = new AbortController();
  const waiting = call('GET /changes', caller.signal);
  caller.abort();
  expect([await waiting, await call('GET /changes', caller.signal)]).toEqual([503, 503]);
  expect(work).toHaveBeenCalledOnce();
});

it('parses a large torrent only if it belongs to the cluster', async () => {
  const { upload } = start(0);
  const large = infoNamed('invented', { files });
  expect([await upload(large), await upload(large, '10.6.6.6'), await upload(own)]).toEqual([429, 413, 204]);
});
