/** Tests the UDP client and Skep's own tracker on loopback. test/interop tests both with other programs. */

import type { Address } from '@skep/host';
import { concatBytes, fromHex, toHex } from '@skep/host/bytes';
import { createNodeHost } from '@skep/host/node';
import fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import { announce, isSupportedTracker, scrape, startTracker, type TrackerServerOptions } from './index.ts';
import { SwarmTable } from './swarm-table.ts';
import {
  decodeAnnounce,
  decodeRequest,
  encodeAnnounce,
  encodeResponse,
  encodeWords,
} from './udp-messages.ts';

const infoHash = Uint8Array.from({ length: 20 }, (_, index) => 0xff - index * 11);
const local = { host: '127.0.0.1', port: 0 };
const requestOf = (port: number, leftBytes = 1) => ({
  infoHash,
  peerId: new Uint8Array(20).fill(0x70),
  port,
  uploadedBytes: 3,
  downloadedBytes: 2 ** 32,
  leftBytes,
});

function newHost() {
  const host = createNodeHost();
  onTestFinished(() => host.close());
  return host;
}

async function ownTracker(options: Partial<TrackerServerOptions> = {}) {
  const host = newHost();
  const tracker = await startTracker({ host }, { listen: local, ...options });
  onTestFinished(() => tracker.close());
  return { host, tracker, urlOf: (scheme: string) => `${scheme}://127.0.0.1:${tracker.local.port}/announce` };
}

/** A tracker that answers with the datagrams that `respond` returns. `connected` is a correct answer to `connect`. */
async function scripted(respond: (action: number, transactionId: number, count: number) => Uint8Array[]) {
  const host = newHost();
  const requests: Uint8Array[] = [];
  const socket = await host.net.bindUdp(local, (message, from: Address) => {
    const { action, transactionId } = decodeRequest(message)!;
    for (const answer of respond(action, transactionId, requests.push(message.slice())))
      socket.send(answer, from);
  });
  return { host, requests, url: `udp://localhost:${socket.local.port}/k?x=1` };
}
const answer = (action: number, transactionId: number, ...words: number[]) =>
  encodeResponse({ action, transactionId, body: encodeWords(...words) });

test('an announce has the layout of BEP 15, and the URL data of BEP 41', () => {
  const request = { ...requestOf(0x1ae1), event: 'started', key: 'deadbeef' } as const;
  const fields = [
    '0000000100000000',
    '0000000000000001',
    '0000000000000003',
    '00000002',
    '00000000',
    'deadbeef',
  ];
  expect(toHex(encodeAnnounce(request, new TextEncoder().encode('/dir?a=b&c=d')))).toBe(
    `${toHex(infoHash)}${'70'.repeat(20)}${fields.join('')}ffffffff1ae1020c2f6469723f613d6226633d64`,
  );
  expect([...encodeAnnounce(request, new Uint8Array(256)).subarray(82 + 257)]).toEqual([2, 1, 0]);
});

test.each(['udp://t', 'udp://t:0', 'udp://t:65536/announce', 'udp://:1', 'wss://t:1'])(
  'rejects %s',
  (url) => {
    expect(isSupportedTracker(url)).toBe(false);
  },
);

test('retries a lost request, and ignores junk, strangers and duplicates', { tags: ['slow'] }, async () => {
  const { host, url, requests } = await scripted((action, id, count) => {
    if (count === 1) return [new Uint8Array(3), answer(3, id + 1), answer(0, id)];
    if (action === 0) return [answer(0, id, 7, 8), answer(0, id, 7, 8)];
    return [concatBytes([answer(1, id, 900, 2, 1), fromHex('0102030400050607')!])];
  });
  const peers = [{ host: '1.2.3.4', port: 5 }];
  expect(await announce(host, url, requestOf(1))).toEqual({
    peers,
    intervalMs: 900_000,
    leeches: 2,
    seeds: 1,
  });
  expect(requests.map((bytes) => toHex(bytes.subarray(0, 12)))).toEqual([
    '000004172710198000000000',
    '000004172710198000000000',
    '000000070000000800000001',
  ]);
});

test('reports refusals without control characters, short answers, silence and cancellation', async () => {
  const body = new TextEncoder().encode('No\x1b[2J\0');
  const refusing = await scripted((_, transactionId) => [encodeResponse({ action: 3, transactionId, body })]);
  await expect(announce(refusing.host, refusing.url, requestOf(1))).rejects.toThrow(
    'The tracker refused: No [2J',
  );
  const short = await scripted((action, id) => [answer(action, id, 1, 2)]);
  await expect(announce(short.host, short.url, requestOf(1))).rejects.toMatchObject({ code: 'malformed' });
  await expect(scrape(short.host, short.url, infoHash)).rejects.toMatchObject({ code: 'malformed' });
  const { host, url } = await scripted(() => []);
  await expect(announce(host, url, requestOf(1), { timeoutMs: 50 })).rejects.toThrow('timed out');
  await expect(announce(host, url, requestOf(1), { signal: AbortSignal.timeout(20) })).rejects.toThrow(
    'cancelled',
  );
});

test.each([
  ['udp', 'http'],
  ['http', 'udp'],
])("Skep's tracker gives a seed from %s to a leech from %s", async (first, second) => {
  const { host, urlOf } = await ownTracker();
  await announce(host, urlOf(first), requestOf(7001, 0));
  expect(await announce(host, urlOf(second), requestOf(7002))).toMatchObject({
    peers: [{ host: '127.0.0.1', port: 7001 }],
    seeds: 1,
    leeches: 1,
    intervalMs: 120_000,
  });
  const completed = await announce(host, urlOf(second), { ...requestOf(7002, 0), event: 'completed' });
  expect(completed).toMatchObject({ seeds: 2, leeches: 0 });
  await announce(host, urlOf(first), { ...requestOf(7001, 0), event: 'stopped' });
  expect(await scrape(host, urlOf(first), infoHash)).toEqual({ seeds: 1, leeches: 0, downloads: 1 });
});

test.each(['udp', 'http'])('refuses a torrent that is not allowed, over %s', async (scheme) => {
  const { host, urlOf } = await ownTracker({ allowed: new Set() });
  await expect(announce(host, urlOf(scheme), requestOf(1))).rejects.toThrow('does not list that torrent');
});

test('a sender without a connection id adds no peer, and gets no more bytes than it sent', async () => {
  const { host, tracker } = await ownTracker();
  for (const message of [
    concatBytes([encodeWords(0, 0, 1, 9), encodeAnnounce(requestOf(1), new Uint8Array())]),
    encodeWords(0, 0, 2, 9),
  ]) {
    const received = Promise.withResolvers<Uint8Array>();
    (await host.net.bindUdp(local, (bytes) => received.resolve(bytes.slice()))).send(message, tracker.local);
    const response = await received.promise;
    expect([response[3], response.length <= message.length]).toEqual([3, true]);
  }
  expect(tracker.totals.peers).toBe(0);
});

test('the decoders accept any bytes', () => {
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 120, size: 'max' }), (bytes) => {
      expect(decodeRequest(bytes) === undefined).toBe(bytes.length < 16);
      expect(decodeAnnounce(bytes) === undefined).toBe(bytes.length < 82);
    }),
  );
});

test('the table limits each machine, hands out every peer in turn, and forgets silent ones', () => {
  const table = new SwarmTable({ maxPeersPerMachine: 120 });
  for (let port = 1; port <= 120; port++) table.announce(requestOf(port), '10.0.0.1', port);
  expect(() => table.announce(requestOf(121), '10.0.0.1', 0)).toThrow('too many peers');
  const lists = [1, 2, 3].map(() => table.announce(requestOf(1), '10.0.0.2', 500));
  expect(lists.map(({ length }) => length)).toEqual([50, 50, 50]);
  expect(new Set(lists.flat().map(toHex)).size).toBe(120);
  expect(table.announce(requestOf(1), '2001:db8::1', 0, 18)).toEqual([]);
  table.expire(200);
  expect(table.totals).toEqual({ torrents: 1, peers: 1 });
  table.announce(requestOf(121), '10.0.0.1', 0);
});

test('the table gives a loopback address only to peers on this computer', () => {
  const table = new SwarmTable();
  table.announce(requestOf(1), '127.0.0.1', 0);
  expect(table.announce(requestOf(2), '10.0.0.2', 0)).toEqual([]);
  expect(table.announce(requestOf(3), '127.0.0.1', 0)).toHaveLength(2);
});

test('an announce to a public tracker names SKEP_OFFLINE as the reason for its failure', async () => {
  const host = createNodeHost({ isOffline: true });
  onTestFinished(() => host.close());
  await expect(announce(host, 'udp://11.0.0.1:6969', requestOf(1))).rejects.toThrow(
    'SKEP_OFFLINE blocks 11.0.0.1',
  );
});
