import { parseAnnounceResponse } from '@skep/p2p-core/discovery/tracker';
import { createNodeHost } from '@skep/p2p-core/host/node';
import { expect, it } from 'vitest';
import { Tracker } from './tracker.ts';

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
