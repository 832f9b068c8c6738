import type { Address } from '@skep/host';
import { createNodeHost } from '@skep/host/node';
import { parseAnnounceResponse } from '@skep/p2p-core/discovery/tracker';
import { expect, it, onTestFinished } from 'vitest';
import { serveRelay, Tracker } from './tracker.ts';

const peers = [1, 2, 3].map((number) => ({ host: `10.0.0.${number}`, passkey: `key${number}` }));
const infoHashes = ['61', 'fe', 'ff'].map((byte) => byte.repeat(20));
const first = { host: '10.0.0.1', port: 6882 };

function start() {
  const tracker = new Tracker(createNodeHost());
  tracker.allow({ peers, infoHashes });
  const announce = async (passkey: string, byte: string, rest = '') => {
    const url = `http://tracker/announce/${passkey}?info_hash=${byte.repeat(20)}&port=6882${rest}`;
    const response = tracker.answer(new Request(url));
    return parseAnnounceResponse(new Uint8Array(await response.arrayBuffer())).peers;
  };
  return { tracker, announce };
}

it('returns the other peers of the same torrent until they stop', async () => {
  const { announce } = start();
  await announce('key1', 'a');
  await announce('key2', '%ff');
  expect(await announce('key3', '%fe')).toEqual([]);
  expect(await announce('key3', '%61')).toEqual([first]);
  await announce('key1', 'a', '&event=stopped');
  expect(await announce('key3', 'a')).toEqual([]);
});

it('lets a caller change only its own entry, and only in the torrents of the cluster', async () => {
  const { announce } = start();
  await announce('key1', 'a');
  await expect(announce('guess', 'a', '&event=stopped')).rejects.toThrow('unknown passkey');
  await expect(announce('key2', 'b')).rejects.toThrow('unknown torrent');
  await announce('key2', 'a', '&event=stopped&ip=10.0.0.1');
  expect(await announce('key3', 'a')).toEqual([first]);
});

it('forgets a replaced machine and keeps the others', async () => {
  const { tracker, announce } = start();
  await announce('key1', 'a');
  await announce('key2', 'a');
  tracker.allow({ peers: peers.with(1, { host: '10.0.0.2', passkey: 'next' }), infoHashes });
  await expect(announce('key2', 'a')).rejects.toThrow('unknown passkey');
  expect(await announce('key3', 'a')).toEqual([first]);
});

it('is reached through a relay wherever it is now', async () => {
  const host = createNodeHost();
  onTestFinished(() => host.close());
  const local = { host: '127.0.0.1', port: 0 };
  let current: Address | undefined;
  const relay = await serveRelay(host, local, () => current);
  const url = `http://127.0.0.1:${relay.local.port}/announce/key2?info_hash=${'%ff'.repeat(20)}&port=6882`;
  expect((await host.http.fetch(url)).status).toBe(503);
  for (const number of [1, 3]) {
    const { tracker, announce } = start();
    await announce(`key${number}`, '%ff');
    current = (await host.http.serve(local, (request) => tracker.answer(request))).local;
    const { peers } = parseAnnounceResponse(new Uint8Array(await (await host.http.fetch(url)).arrayBuffer()));
    expect(peers).toEqual([{ host: `10.0.0.${number}`, port: 6882 }]);
  }
});
