/** Tests IPv6 and nodes that serve both address families (BEP 32). */

import type { Address } from '@skep/host';
import { expect, it } from 'vitest';
import { createDht, type Dht } from './dht.ts';
import { familyOf } from './endpoint.ts';
import type { DhtOptions } from './options.ts';
import { World } from './testing/world.ts';

const infoHash = new Uint8Array(20).fill(1);
const at4 = (index: number) => ({ host: `10.0.0.${index}`, port: 6881 });
const at6 = (index: number) => ({ host: `2001:db8:${index}::1`, port: 6881 });

function startOnBoth(world: World, index: number, options: Omit<DhtOptions, 'local'>): Promise<Dht> {
  const host = world.host(index);
  const bindUdp: typeof host.net.bindUdp = async (local, onMessage) => {
    const sockets = {
      4: await host.net.bindUdp(at4(index), onMessage),
      6: await host.net.bindUdp(at6(index), onMessage),
    };
    return { local, send: (message, to) => sockets[familyOf(to.host)].send(message, to), close: () => {} };
  };
  return createDht(
    { host: { ...host, net: { ...host.net, bindUdp } } },
    { ...options, local: { host: '::', port: 6881 } },
  );
}

/** Node 1 serves both families, nodes 2 to 29 only IPv6, and nodes 30 to 39 only IPv4. */
async function start() {
  const world = new World();
  const nodes = [await startOnBoth(world, 1, { bootstrap: [] })];
  for (let index = 2; index < 40; index++) {
    const at = index < 30 ? at6 : at4;
    nodes.push(await createDht({ host: world.host(index) }, { local: at(index), bootstrap: [at(1)] }));
    world.run(100);
  }
  const find = (dht: Dht) => {
    const peers: Address[] = [];
    dht.findPeers(infoHash, (more) => peers.push(...more));
    world.run(5_000);
    return peers.map(({ host }) => host).sort();
  };
  return { world, nodes, find };
}

it('joins IPv6 through an IPv4 bootstrap node, and announces and searches in both families', async () => {
  const { world, nodes, find } = await start();
  const dht = await startOnBoth(world, 50, { bootstrap: [at4(1)] });
  world.run(1_000);
  dht.announce(infoHash, 6881);
  world.run(1_000);
  expect([find(nodes[5]!), find(nodes[35]!), find(nodes[0]!)]).toEqual([
    [at6(50).host],
    [at4(50).host],
    [at4(50).host, at6(50).host],
  ]);
});

it('returns to both families from a snapshot, even after a start without a network', async () => {
  const { world, nodes } = await start();
  const offline = await startOnBoth(new World(), 60, { bootstrap: [], snapshot: nodes[0]!.snapshot() });
  const dht = await startOnBoth(world, 60, { bootstrap: [], snapshot: offline.snapshot() });
  world.run(1_000);
  expect(new Set(dht.contacts().map(({ address }) => familyOf(address.host)))).toEqual(new Set([4, 6]));
});

it('accepts any spelling of an address', async () => {
  const { world, nodes } = await start();
  const answers: boolean[] = [];
  for (const host of ['2001:DB8:2:0::0001', '::ffff:10.0.0.30'])
    nodes[0]!.ping({ host, port: 6881 }, (answered) => answers.push(answered));
  world.run(5_000);
  expect(answers).toEqual([true, true]);
});
