/** Tests that one IP address cannot take over a part of the DHT by using many ports. */

import { type Address, encodeCompactAddress } from '@skep/host';
import { concatBytes } from '@skep/host/bytes';
import { describe, expect, it } from 'vitest';
import { createDht, type Dht } from './dht.ts';
import { decodeKrpc, encodeKrpc } from './krpc.ts';
import { readId } from './node-id.ts';
import { QUESTIONABLE_AFTER_MS, RoutingTable } from './routing-table.ts';
import { World } from './testing/world.ts';

const key = new Uint8Array(20).fill(0xab);
const addressOf = (index: number) => ({ host: `10.0.0.${index + 1}`, port: 6881 });

async function start(world: World, addresses: readonly Address[]): Promise<Dht[]> {
  const nodes: Dht[] = [];
  for (const [index, local] of addresses.entries())
    nodes.push(await createDht({ host: world.host(index) }, { local, bootstrap: [addresses[0]!] }));
  world.run(5_000);
  return nodes;
}

/** Announces port 4000 from the last node, and counts the nodes that do not find it. */
function countMisses(world: World, nodes: readonly Dht[]): number {
  nodes.at(-1)!.announce(key, 4000);
  world.run(10_000);
  const missing = new Set(nodes);
  for (const dht of nodes) dht.findPeers(key, () => missing.delete(dht));
  world.run(10_000);
  return missing.size;
}

describe('many DHT nodes at one IP address', () => {
  it.each([
    [5, 0],
    [30, 0],
    [30, 60],
  ])('cannot hide a key from %i nodes by answering after %i ms', async (length, delayMs) => {
    const world = new World();
    const honest = await start(
      world,
      Array.from({ length }, (_, index) => addressOf(index)),
    );
    const { net, clock } = world.host(666);
    const fakes = Array.from({ length: 32 }, (_, index) => ({
      id: key.with(19, index),
      address: { host: '10.6.6.6', port: index + 1 },
    }));
    for (const [index, { id, address }] of fakes.entries()) {
      const named = fakes.slice(index % 24).slice(0, 8);
      const nodes = concatBytes(named.flatMap((fake) => [fake.id, encodeCompactAddress(fake.address)]));
      await net.bindUdp(address, (datagram, from) => {
        const query = decodeKrpc(datagram);
        if (query?.kind !== 'query') return;
        const answer = encodeKrpc({ ...query, kind: 'response', id, nodes, token: key }).slice();
        clock.setTimer(delayMs, () => world.send(answer, address, from));
      });
      const ping = encodeKrpc({ kind: 'query', method: 'ping', id, transactionId: key, readOnly: false });
      for (const { local } of honest) world.send(ping, address, local);
    }
    world.run(1_000);
    expect(countMisses(world, honest)).toBe(0);
  });

  it.each([1, 2, 3, 4, 5])('still find each other if they are honest (seed %i)', async (seed) => {
    const world = new World({ seed, jitterMs: 20 });
    const nodes = await start(
      world,
      Array.from({ length: 20 }, (_, index) => ({ host: '192.168.0.5', port: index + 1 })),
    );
    expect(countMisses(world, nodes)).toBe(0);
    expect(world.datagrams).toBeLessThan(20 * 200);
  });

  const tableOf = (host: string) => {
    const table = new RoutingTable(new Uint8Array(20), 0);
    for (let port = 1; port <= 5; port++) table.recordResponse(readId(key.with(19, port)), { host, port }, 0);
    return table;
  };

  it('get two entries in a routing table, except on 127.0.0.1', () => {
    expect([tableOf('10.6.6.6').size, tableOf('127.0.0.1').size]).toEqual([2, 5]);
  });

  it('replace an entry of their address only if it is bad, silent or has their port', () => {
    const host = '10.6.6.6';
    const table = tableOf(host);
    expect(table.wants(readId(key), { host, port: 9 }, 0)).toBe(false);
    expect(table.wants(readId(key), { host, port: 1 }, 0)).toBe(true);
    expect(table.wants(readId(key), { host, port: 9 }, QUESTIONABLE_AFTER_MS)).toBe(true);
    for (let count = 0; count < 2; count++) table.failed({ host, port: 1 });
    table.recordResponse(readId(key), { host, port: 9 }, 0);
    expect(table.recordQuery(readId(key), { host, port: 9 }, 0)).toBe(true);
    expect(table.recordQuery(readId(key.with(19, 1)), { host, port: 1 }, 0)).toBe(false);
  });
});
