/** Tests the counting of peers (BEP 33). */

import { parseIp } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { expect, it, vi } from 'vitest';
import { createDht, type Dht } from '../dht.ts';
import { compute, seededRandom, World } from '../testing/world.ts';
import { PeerStore } from './peer-store.ts';
import { estimatePeers, filterBitsOf, PeerFilter, SwarmCount } from './scrape.ts';

const infoHash = new Uint8Array(20).fill(1);

it('builds the filter that BEP 33 publishes', () => {
  const filter = new PeerFilter();
  const add = (host: string) => filter.add(filterBitsOf(compute, parseIp(host)!));
  for (let last = 0; last < 256; last++) add(`192.0.2.${last}`);
  for (let last = 0; last < 1_000; last++) add(`2001:db8::${last.toString(16)}`);
  expect(toHex(filter.bytes)).toMatch(/^f6c3f5eaa07ffd91bde89f777f26fb2b.*737ffffbfd9f6aeffeee76b6fd8f72ef$/);
  expect(estimatePeers(filter.bytes)).toBeCloseTo(1224.9308, 3);
});

it('ignores a saturated filter', () => {
  const count = new SwarmCount();
  count.add({ seeds: new Uint8Array(256).fill(0xff), leeches: new Uint8Array(256).with(0, 3) });
  expect(count.estimate()).toEqual({ seeds: 0, leeches: 1 });
});

it('omits seeds on request, including a leech that has become one', () => {
  const store = new PeerStore({ random: seededRandom(1) });
  for (const [port, isSeed] of [
    [1, false],
    [2, false],
    [1, true],
  ] as const)
    store.announce(infoHash, { host: '1.1.1.1', port }, 0, isSeed);
  expect(store.sample(infoHash, 0, 50, true)).toEqual([{ host: '1.1.1.1', port: 2 }]);
});

it('counts each seed and leech of a DHT once', async () => {
  const world = new World();
  const at = (index: number) => ({ host: `10.0.0.${index + 1}`, port: 6881 });
  const nodes: Dht[] = [];
  for (let index = 0; index < 20; index++)
    nodes.push(await createDht({ host: world.host(index) }, { local: at(index), bootstrap: [at(0)] }));
  for (const [index, dht] of nodes.slice(0, 10).entries())
    dht.announce(infoHash, 1, undefined, () => index < 3);
  world.run(10_000);
  const onDone = vi.fn();
  nodes[15]!.scrape(infoHash, onDone);
  world.run(5_000);
  expect(onDone.mock.calls).toEqual([[{ seeds: 3, leeches: 7 }]]);
});
