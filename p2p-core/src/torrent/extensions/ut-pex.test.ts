import { join } from 'node:path';
import { type Address, encodeCompactAddress, formatAddress, parseAddress } from '@skep/host';
import { concatBytes, toHex } from '@skep/host/bytes';
import { expect, test } from 'vitest';
import { digests, isDone, LocalSwarm } from '../../testing/local-swarm.ts';
import { decodeBencode, encodeBencode } from '../../wire/bencode.ts';
import type { ExtensionContext, ExtensionPeer } from './extension.ts';
import { utPex } from './ut-pex.ts';

const swarm = new LocalSwarm();
const peerAt = (text: string, isSeed = false) =>
  ({ address: parseAddress(text), listenAddress: parseAddress(text), isSeed }) as ExtensionPeer;
const listing = (...texts: string[]) =>
  encodeBencode({ added: concatBytes(texts.map((text) => encodeCompactAddress(parseAddress(text)!))) });

function start(partner: ExtensionPeer, info: object | null = { private: false }) {
  const state = { nowMs: 0, peers: [partner], added: [] as string[], sent: [] as Record<string, string>[] };
  const session = utPex.start({
    host: { clock: { now: () => state.nowMs } },
    info: () => info ?? undefined,
    peers: () => state.peers,
    addPeers: (addresses: Address[]) => state.added.push(...addresses.map(formatAddress)),
    send: (_: unknown, payload: Uint8Array) => {
      const fields = [...(decodeBencode(payload).value as Map<string, Uint8Array>)];
      state.sent.push(
        Object.fromEntries(fields.flatMap(([key, value]) => (value.length ? [[key, toHex(value)]] : []))),
      );
    },
  } as unknown as ExtensionContext);
  session.onHandshake!(partner, new Map());
  return { session, state };
}

test('sends only changes, at most once a minute, and no local address to a distant peer', () => {
  const { session, state } = start(peerAt('9.9.9.9:1'));
  state.peers.push(peerAt('1.2.3.4:5', true), peerAt('[2001:db8::1]:6'), peerAt('192.168.0.1:7'));
  session.tick!(0);
  state.peers.splice(1, 1);
  for (const atMs of [59_000, 60_000, 200_000]) session.tick!(atMs);
  expect(state.sent).toEqual([
    {
      added: '010203040005',
      'added.f': '02',
      added6: '20010db80000000000000000000000010006',
      'added6.f': '00',
    },
    { dropped: '010203040005' },
  ]);
});

test('ignores floods, junk, and local addresses from a distant peer', () => {
  const partner = peerAt('9.9.9.9:1');
  const { session, state } = start(partner);
  session.onMessage(partner, listing('127.0.0.1:22', '10.0.0.1:80', '224.0.0.1:1', '0.0.0.0:1', '1.1.1.1:1'));
  session.onMessage(partner, Uint8Array.of(0x64, 0x35));
  session.onMessage(partner, listing('2.2.2.2:2'));
  expect(state.added).toEqual(['1.1.1.1:1']);
  state.nowMs = 60_000;
  session.onMessage(partner, listing(...Array.from({ length: 999 }, (_, at) => `3.3.3.3:${at + 1}`)));
  expect(state.added).toHaveLength(201);
});

test.each([{ private: true }, null])('stays silent and deaf if the metadata is %o', (info) => {
  const partner = peerAt('9.9.9.9:1');
  const { session, state } = start(partner, info);
  state.peers.push(peerAt('1.2.3.4:5'));
  session.tick!(0);
  session.onMessage(partner, listing('1.1.1.1:1'));
  expect([session.isOffered!(), state.sent, state.added]).toEqual([false, [], []]);
});

test('a leech finds the seed through a peer that uploads almost nothing', { tags: ['slow'] }, async () => {
  const metainfo = await swarm.makeContent({ a: 2_000_000 });
  const seed = await swarm.makeNode({ peerExchange: true });
  await swarm.seed(seed, metainfo);
  const limits = { uploadBytesPerSecond: 1, downloadBytesPerSecond: 1 };
  const middle = await swarm.makeNode({ peerExchange: true, ...limits });
  await middle.add({
    metainfo,
    contentRoot: join(swarm.scratch, 'middle'),
    mode: 'download',
    peers: [seed.listen],
  });
  const leech = await swarm.makeNode({ peerExchange: true });
  const contentRoot = join(swarm.scratch, 'copy');
  await (await leech.add({ metainfo, contentRoot, mode: 'download', peers: [middle.listen] })).waitFor(
    isDone,
  );
  expect(await digests(metainfo, contentRoot)).toEqual(await digests(metainfo, join(swarm.scratch, 'seed')));
});
