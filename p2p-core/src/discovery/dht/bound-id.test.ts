/** Tests node ids that are bound to addresses (BEP 42), and the limits per address and subnet. */

import { encodeCompactAddress } from '@skep/host';
import { fromHex } from '@skep/host/bytes';
import { describe, expect, it } from 'vitest';
import { AddressVote, bindId, isBoundTo } from './bound-id.ts';
import { createDht, type Dht } from './dht.ts';
import { readId } from './node-id.ts';
import type { DhtOptions } from './options.ts';
import { RoutingTable } from './routing-table.ts';
import { World } from './testing/world.ts';

const anyId = new Uint8Array(20).fill(7);

describe('a bound id', () => {
  // The table of BEP 42, and an IPv6 case from libtorrent's tests.
  it.each([
    ['124.31.75.21', '5fbfbff10c5d6a4ec8a88e4c6ab4c28b95eee401'],
    ['21.75.31.124', '5a3ce9c14e7a08645677bbd1cfe7d8f956d53256'],
    ['65.23.51.170', 'a5d43220bc8f112a3d426c84764f8c2a1150e616'],
    ['84.124.73.14', '1b0321dd1bb1fe518101ceef99462b947a01ff41'],
    ['43.213.53.83', 'e56f6cbf5b7c4be0237986d5243b87aa6d51305a'],
    ['2001:b829:2123:be84:e16c:d6ae:5290:49f1', '0a8ad123be84e16cd6ae529049f1f1bbe9ebb304'],
  ])('for %s is %s', (host, hex) => {
    const id = fromHex(hex)!;
    const wrong = id.with(2, id[2]! ^ 8);
    expect(bindId(wrong, host)).toEqual(id);
    expect([id, wrong].map((each) => isBoundTo(each, host))).toEqual([true, false]);
  });

  it('is not required of local addresses', () => {
    const local = [
      '10.1.2.3',
      '172.31.0.1',
      '192.168.0.1',
      '169.254.0.1',
      '127.0.0.9',
      '::1',
      'fd00::1',
      'fe80::1',
    ];
    expect([...local, '172.32.0.1', '192.169.0.1'].filter((host) => isBoundTo(anyId, host))).toEqual(local);
  });
});

describe('the vote on our address', () => {
  const cast = (vote: AddressVote, host: string, voterOf: (index: number) => string, length: number) => {
    for (let index = 0; index < length; index++)
      vote.count(encodeCompactAddress({ host, port: 1 }), voterOf(index), 0);
    return vote.winner;
  };

  it('counts each subnet once, and ignores local addresses', () => {
    expect(cast(new AddressVote(), '8.8.8.8', (index) => `6.6.6.${index}`, 100)).toBeUndefined();
    expect(cast(new AddressVote(), '10.0.0.1', (index) => `6.6.${index}.1`, 100)).toBeUndefined();
  });

  it('corrects an early lie, and then pauses', () => {
    const vote = new AddressVote();
    expect(cast(vote, '6.6.6.6', (index) => `6.6.${index}.1`, 5)).toBe('6.6.6.6');
    expect(cast(vote, '8.8.8.8', (index) => `7.7.${index}.1`, 32)).toBe('8.8.8.8');
    expect(cast(vote, '6.6.6.6', (index) => `6.6.${index}.1`, 200)).toBe('8.8.8.8');
  });
});

describe('a DHT with public addresses', () => {
  const at = (index: number) => ({ host: `50.0.${index}.1`, port: 6881 });
  async function start(options: Partial<DhtOptions>) {
    const world = new World();
    const nodes: Dht[] = [];
    for (let index = 0; index < 12; index++)
      nodes.push(
        await createDht({ host: world.host(index) }, { local: at(index), bootstrap: [at(0)], ...options }),
      );
    world.run(5_000);
    const knowing = (host: string) =>
      nodes.filter((dht) => dht.contacts().some(({ address }) => address.host === host));
    return { world, nodes, knowing };
  }

  it('tells a node behind a NAT its address, and accepts its new id', async () => {
    const { world, knowing } = await start({ enforceNodeIds: true });
    const host = world.host(99);
    const bindUdp: typeof host.net.bindUdp = async (local, onMessage) => ({
      ...(await host.net.bindUdp(at(99), onMessage)),
      local,
    });
    const local = { host: '192.168.0.2', port: 6881 };
    const dht = await createDht(
      { host: { ...host, net: { ...host.net, bindUdp } } },
      { local, bootstrap: [at(0)] },
    );
    expect(isBoundTo(dht.nodeId, at(99).host)).toBe(false);
    world.run(5_000);
    expect(dht.externalHosts()).toEqual([at(99).host]);
    expect(isBoundTo(dht.nodeId, at(99).host)).toBe(true);
    expect(knowing(at(99).host).length).toBeGreaterThan(4);
  });

  it.each([true, false])(
    'with enforceNodeIds %s, can join through a node with a wrong id',
    async (enforceNodeIds) => {
      const { world, knowing } = await start({ enforceNodeIds });
      const router = await createDht(
        { host: world.host(98) },
        { local: at(98), bootstrap: [at(0)], nodeId: anyId },
      );
      world.run(5_000);
      const dht = await createDht(
        { host: world.host(99) },
        { local: at(99), bootstrap: [at(98)], enforceNodeIds },
      );
      dht.announce(anyId, 1);
      world.run(5_000);
      expect(dht.stats().nodes).toBeGreaterThan(7);
      expect([knowing(at(98).host).length > 0, router.stats().peersStored > 0]).toEqual([
        !enforceNodeIds,
        !enforceNodeIds,
      ]);
    },
  );
});

it.each([
  ['one public address', () => '50.0.0.1', 1],
  ['one public /24', (index: number) => `50.0.0.${index}`, 3],
  ['one IPv6 /64', (index: number) => `2001:db8::${index}`, 1],
  ['one IPv6 /48', (index: number) => `2001:db8:0:${index}::1`, 3],
  ['one private /24', (index: number) => `10.0.0.${index}`, 8],
  ['one private IPv6 network', (index: number) => `fd00::${index}`, 8],
])('a routing table limits the nodes of %s', (_, hostOf, size) => {
  const table = new RoutingTable(new Uint8Array(20), 0);
  for (let port = 1; port <= 8; port++)
    table.recordResponse(readId(anyId.with(19, port)), { host: hostOf(port), port }, 0);
  expect(table.size).toBe(size);
});
