import { formatAddress } from '@skep/host';
import { describe, expect, it } from 'vitest';
import { seededRandom } from '../testing/world.ts';
import { PeerStore } from './peer-store.ts';

const hash = (index: number): Uint8Array => Uint8Array.of(index >> 8, index & 255, ...new Uint8Array(18));
const peer = (index: number): { host: string; port: number } => ({
  host: `10.0.${index >> 8}.${index & 255}`,
  port: 5,
});
const make = (options = {}): PeerStore => new PeerStore({ random: seededRandom(1) }, options);
const texts = (store: PeerStore, index: number, nowMs: number): string[] =>
  store.sample(hash(index), nowMs).map(formatAddress).sort();

describe('the peer store', () => {
  it('returns each announced peer once', () => {
    const store = make();
    for (const index of [1, 2, 1]) store.announce(hash(0), peer(index), 0);
    expect(texts(store, 0, 0)).toEqual(['10.0.0.1:5', '10.0.0.2:5']);
    expect(texts(store, 1, 0)).toEqual([]);
    expect(store.peerCount).toBe(2);
  });

  it('samples every host before it repeats one', () => {
    const store = make();
    for (let port = 1; port <= 400; port++) store.announce(hash(0), { ...peer(99), port }, 0);
    for (let index = 0; index < 10; index++) store.announce(hash(0), peer(index), 0);
    const hosts = store.sample(hash(0), 0).map(({ host }) => host);
    expect([hosts.length, new Set(hosts).size]).toEqual([50, 11]);
  });

  it('expires peers that do not announce again', () => {
    const store = make({ lifetimeMs: 1_000 });
    store.announce(hash(0), peer(1), 0);
    store.announce(hash(0), peer(2), 0);
    store.announce(hash(0), peer(2), 500);
    expect(texts(store, 0, 1_000)).toEqual(['10.0.0.2:5']);
    store.expire(1_500);
    expect([store.peerCount, store.infoHashCount]).toEqual([0, 0]);
  });

  it('returns a random sample of 50 from a large swarm', () => {
    const store = make();
    for (let index = 0; index < 300; index++) store.announce(hash(0), peer(index), 0);
    const seen = new Set<string>();
    for (let round = 0; round < 60; round++) {
      const sample = texts(store, 0, 0);
      expect(new Set(sample).size).toBe(50);
      for (const text of sample) seen.add(text);
    }
    expect(seen.size).toBe(300);
  });

  it('rejects new peers when an infohash or the whole store is full', () => {
    const store = make({ maxPeersPerInfoHash: 10, maxPeers: 15 });
    for (let index = 0; index < 20; index++) store.announce(hash(0), peer(index), index);
    const first = Array.from({ length: 10 }, (_, index) => `10.0.0.${index}:5`);
    expect(texts(store, 0, 20)).toEqual(first);
    for (let index = 20; index < 40; index++) store.announce(hash(index), peer(index), 30);
    expect([store.peerCount, store.infoHashCount]).toEqual([15, 6]);
    expect(texts(store, 0, 30)).toEqual(first);
    store.announce(hash(0), peer(3), 40);
    expect(store.peerCount).toBe(15);
  });

  it('keeps and accepts the peers of other hosts while one host floods it', () => {
    const store = make({ maxPeersPerInfoHash: 10, maxPeers: 100 });
    const flooder = (port: number) => ({ host: '9.9.9.9', port: port + 1 });
    for (let index = 0; index < 5; index++) store.announce(hash(0), peer(index), 0);
    for (let index = 0; index < 500; index++) store.announce(hash(0), flooder(index), 1);
    for (let index = 1; index < 500; index++) store.announce(hash(index), flooder(0), 1);
    expect(store.peerCount).toBe(100);
    for (let index = 5; index < 9; index++) store.announce(hash(0), peer(index), 2);
    for (let index = 9; index < 50; index++) store.announce(hash(1_000 + index), peer(index), 2);
    const others = texts(store, 0, 2).filter((text) => !text.startsWith('9.'));
    expect(others).toEqual(Array.from({ length: 9 }, (_, index) => `10.0.0.${index}:5`));
    for (let index = 9; index < 50; index++)
      expect(texts(store, 1_000 + index, 2)).toEqual([`10.0.0.${index}:5`]);
    expect(store.peerCount).toBe(100);
  });

  it('accepts a new peer from a host that has filled the store', () => {
    const store = make({ maxPeers: 100 });
    for (let index = 0; index < 500; index++)
      store.announce(hash(index), { host: '9.9.9.9', port: 1 }, index);
    expect(store.peerCount).toBe(100);
    store.announce(hash(1_000), { host: '9.9.9.9', port: 7 }, 501);
    expect(texts(store, 1_000, 501)).toEqual(['9.9.9.9:7']);
    expect(store.peerCount).toBe(100);
  });

  it.each([
    ['one swarm', () => 0],
    ['the store', (index: number) => index + 1],
  ])('accepts a new local peer after many loopback addresses have filled %s', (_, torrentOf) => {
    const store = make({ maxPeers: 100, maxPeersPerInfoHash: 20 });
    for (let index = 0; index < 200; index++)
      store.announce(hash(torrentOf(index)), { host: `127.6.6.${index}`, port: 1 }, index);
    store.announce(hash(0), { host: '127.0.0.1', port: 7 }, 201);
    expect(texts(store, 0, 201)).toContain('127.0.0.1:7');
  });

  it('ignores peers without a valid IPv4 address and port', () => {
    const store = make();
    for (const bad of [
      { host: '::1', port: 5 },
      { host: 'localhost', port: 5 },
      { host: '1.2.3.4', port: 0 },
    ])
      store.announce(hash(0), bad, 0);
    expect([store.peerCount, store.infoHashCount]).toEqual([0, 0]);
  });
});
