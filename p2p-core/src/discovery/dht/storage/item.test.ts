/** Tests stored items (BEP 44) and mutable torrents (BEP 46). */

import { fromHex, toHex } from '@skep/host/bytes';
import { describe, expect, it } from 'vitest';
import { decodeBencode, encodeBencode } from '../../../wire/bencode.ts';
import { createDht, type Dht } from '../dht.ts';
import { decodeKrpc, encodeKrpc, type KrpcMessage } from '../krpc.ts';
import type { StoreResult } from '../networks.ts';
import { compute, World } from '../testing/world.ts';
import { checkItem, type DhtItem, signItem, targetOf } from './item.ts';
import { ITEM_LIFETIME_MS, ItemStore, MAX_CHECKS_PER_SUBNET, MAX_ITEMS } from './item-store.ts';
import {
  formatMutableLink,
  parseMutableLink,
  resolveMutableLink,
  torrentPointer,
} from './mutable-torrent.ts';

const value = encodeBencode('Hello World!');
const privateKey = new Uint8Array(32).fill(1);
const salt = new TextEncoder().encode('foobar');
const version = (seq: number, text = 'a') => signItem(privateKey, { value: encodeBencode(text), salt, seq });

describe('the published vectors', () => {
  const publicKey = fromHex('77ff84905a91936367c01360803104f92432fcd904a43511876df5cdf3e7e548')!;

  it.each([
    [
      undefined,
      '4a533d47ec9c7d95b1ad75f576cffc641853b750',
      '305ac8aeb6c9c151fa120f120ea2cfb923564e11552d06a5d856091e5e853cff1260d3f39e4999684aa92eb73ffd136e6f4f3ecbfda0ce53a1608ecd7ae21f01',
    ],
    [
      salt,
      '411eba73b6f087ca51a3795d9c8c938d365e32c1',
      '6834284b6b24c3204eb2fea824d82f88883a3d95e8b4a21b8c0ded553d17d17ddf9a8a7104b1258f30bed3787e6cb896fca78c58f8e03b5f18f14951a87d9a08',
    ],
  ])('of BEP 44 hold for mutable item %#', (salt, target, signature) => {
    const item = { value, publicKey, salt, seq: 1, signature: fromHex(signature)! };
    expect(toHex(targetOf(compute, item))).toBe(target);
    expect(checkItem(item)).toEqual(item);
    expect(checkItem({ ...item, seq: 2 })).toMatchObject({ code: 206 });
  });

  it('of BEP 44 hold for the immutable item', () => {
    expect(toHex(targetOf(compute, { value }))).toBe('e5f96f6f38320f0f33959cb4d3d656452117aadb');
  });

  it.each([
    ['', 'cc3f9d90b572172053626f9980ce261a850d050b'],
    ['&s=6e', '59ee7c2cb9b4f7eb1986ee2d18fd2fdb8a56554f'],
  ])('of BEP 46 hold for link %#', (end, target) => {
    const text = `magnet:?xs=urn:btpk:8543d3e6115f0f98c944077a4493dcd543e49c739fd998550a1f614ab36ed63e${end}`;
    const link = parseMutableLink(text)!;
    expect([toHex(targetOf(compute, link)), formatMutableLink(link)]).toEqual([target, text]);
    expect(parseMutableLink(`${text}x`)).toBeUndefined();
  });
});

it('encodes the messages of BEP 32, 33, 42 and 44 as canonical bencode, and decodes them', () => {
  const id = new Uint8Array(20);
  const common = { transactionId: salt, id };
  const query = { ...common, kind: 'query', readOnly: true } as const;
  const item = version(1, 'x'.repeat(996));
  const filters = { seeds: new Uint8Array(256).fill(1), leeches: new Uint8Array(256) };
  const nodes = {
    nodes: new Uint8Array(8 * 26),
    nodes6: new Uint8Array(8 * 38),
    token: salt,
    ip: new Uint8Array(18),
  };
  const messages: KrpcMessage[] = [
    { ...query, method: 'put', token: salt, item, cas: 0 },
    { ...query, method: 'get', target: id, seq: 3, want: [4, 6] },
    { ...query, method: 'get_peers', infoHash: id, scrape: true, noSeed: true, want: [6] },
    { ...query, method: 'announce_peer', infoHash: id, token: salt, port: 1, impliedPort: false, seed: true },
    { ...common, ...nodes, kind: 'response', item: { ...item, salt: undefined } },
    { ...common, ...nodes, kind: 'response', filters },
  ];
  for (const message of messages) {
    const datagram = encodeKrpc(message).slice();
    expect(decodeKrpc(datagram)).toEqual(message);
    expect(encodeBencode(decodeBencode(datagram).value)).toEqual(datagram);
  }
});

describe('the item store', () => {
  const weakKey = { publicKey: new Uint8Array(32).with(0, 1), signature: new Uint8Array(64).with(0, 1) };

  it.each([
    ['a large value', { value: encodeBencode('x'.repeat(997)) }, undefined, 205],
    ['a value that is not bencoded', { value: salt }, undefined, 203],
    ['a long salt', { ...version(6), salt: new Uint8Array(65) }, undefined, 207],
    ['a forged value', { ...version(6), value }, undefined, 206],
    ['a key for which anyone can sign', { ...version(6), ...weakKey }, undefined, 206],
    ['a negative seq', { ...version(6), seq: -1 }, undefined, 203],
    ['an older version', version(4), undefined, 302],
    ['another value with the same seq', version(5, 'b'), undefined, 302],
    ['a wrong cas', version(6), 4, 301],
    ['the right cas', version(6), 5, undefined],
    ['a repeated put', version(5), 4, undefined],
  ])('answers %s', (_, item, cas, code) => {
    const store = new ItemStore({ compute });
    store.put(version(5), undefined, 1, 0);
    expect(store.put(item, cas, 1, 0)?.code).toBe(code);
    expect(store.get(targetOf(compute, version(5)), 0)?.seq).toBe(cas === 5 ? 6 : 5);
  });

  it('keeps an item through a flood from another subnet, until it expires', () => {
    const store = new ItemStore({ compute });
    store.put({ value }, undefined, 0x0808_0808, 0);
    for (let count = 0; count < MAX_ITEMS + 20; count++)
      store.put({ value: encodeBencode(count) }, undefined, 0x0606_0600 + (count % 256), 0);
    expect(store.count).toBe(MAX_ITEMS);
    expect(store.get(targetOf(compute, { value }), ITEM_LIFETIME_MS - 1)).toEqual({ value });
    expect(store.get(targetOf(compute, { value }), ITEM_LIFETIME_MS)).toBeUndefined();
  });

  it('limits the signature checks of one subnet', () => {
    const store = new ItemStore({ compute });
    const forged = { ...version(1), ...weakKey };
    for (let count = 0; count < MAX_CHECKS_PER_SUBNET; count++) store.put(forged, undefined, 0x0606_0606, 0);
    const codeFor = (host: number, nowMs: number) => store.put(forged, undefined, host, nowMs)?.code;
    expect([codeFor(0x0606_0607, 0), codeFor(0x0808_0808, 0), codeFor(0x0606_0606, 10_000)]).toEqual([
      202, 206, 206,
    ]);
  });
});

describe('a DHT', () => {
  const at = (index: number) => ({ host: `10.0.0.${index + 1}`, port: 6881 });
  async function start() {
    const world = new World();
    const nodes: Dht[] = [];
    for (let index = 0; index < 16; index++)
      nodes.push(await createDht({ host: world.host(index) }, { local: at(index), bootstrap: [at(0)] }));
    world.run(5_000);
    const result = <T>(begin: (done: (result: T) => void) => void): T => {
      const results: T[] = [];
      begin((each) => results.push(each));
      expect(world.run(30_000, () => results.length > 0)).toBe(true);
      return results[0]!;
    };
    const put = (item: DhtItem, cas?: number) =>
      result<StoreResult>((done) => nodes[1]!.putItem(item, done, cas));
    return { world, nodes, result, put };
  }

  it('returns an immutable item, and nothing for another target', async () => {
    const { nodes, result, put } = await start();
    expect(put({ value })).toEqual({ accepted: 8, errors: [] });
    const get = (target: Uint8Array) => result((done) => nodes[9]!.getItem({ target }, done));
    expect([get(targetOf(compute, { value })), get(new Uint8Array(20))]).toEqual([{ value }, undefined]);
  });

  it('resolves a link to the latest torrent, and reports a conflict', async () => {
    const { nodes, result, put } = await start();
    const pointer = (seq: number) =>
      signItem(privateKey, { value: torrentPointer(new Uint8Array(20).fill(seq)), salt, seq });
    expect([put(pointer(1)).accepted, put(pointer(2), 1).accepted]).toEqual([8, 8]);
    expect(put(pointer(3), 1)).toMatchObject({ accepted: 0, errors: { 0: { code: 301 } } });
    const link = parseMutableLink(formatMutableLink(pointer(1)))!;
    expect(result((done) => resolveMutableLink(nodes[9]!, link, done))).toEqual(new Uint8Array(20).fill(2));
  });

  it.each([
    ['an unsigned value', { value }],
    ['a wrong signature', { ...version(9), value }],
    ['another key', signItem(new Uint8Array(32), { value, salt, seq: 9 })],
    ['an older version', version(1)],
  ])('ignores a node that returns %s', async (_, item) => {
    const { world, result, put } = await start();
    put(version(2));
    const socket = await world.host(66).net.bindUdp(at(66), (datagram, from) => {
      const query = decodeKrpc(datagram);
      if (query?.kind !== 'query') return;
      socket.send(
        encodeKrpc({ kind: 'response', transactionId: query.transactionId, id: new Uint8Array(20), item }),
        from,
      );
    });
    const reader = await createDht({ host: world.host(77) }, { local: at(77), bootstrap: [at(66), at(0)] });
    const { publicKey } = version(2);
    expect(result((done) => reader.getItem({ publicKey, salt }, done))).toEqual(version(2));
  });
});
