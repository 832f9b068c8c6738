/** Tests that a node returns to the DHT from its saved state after its bootstrap node has died. */
import { createNode, type NodeOptions } from '@skep/p2p-core';
import { SimWorld } from '@skep/sim';
import { expect, it } from 'vitest';

const at = (index: number) => ({ host: `10.0.0.${index}`, port: 6881 });
const bootstrap = [at(1)];

it.each([
  ['a data directory', { dataDirectory: '/data' }, true],
  ['a shared file', { dht: { bootstrap, nodesFile: '/data/nodes' } }, false],
])('a crashed node returns from %s', async (_, state: Partial<NodeOptions>, keepsId) => {
  const world = new SimWorld({ seed: 1 });
  const wait = (ms: number) => world.run({ untilMs: world.nowMs + ms });
  const hosts = [1, 2, 3, 4].map((index) => world.createHost({ address: at(index).host }));
  for (const [index, host] of hosts.entries())
    await world.complete(createNode({ host }, { listen: at(index + 1), dht: { bootstrap } }));
  const host = world.createHost({ address: at(9).host });
  const options = { listen: at(9), dht: { bootstrap }, ...state };
  const first = await world.complete(createNode({ host }, options));
  await wait(6_000);
  hosts[0]!.crash();
  host.crash();
  await wait(60_000);

  const second = await world.complete(createNode({ host: host.restart() }, options));
  await wait(1_000);
  expect(second.dht!.stats().nodes).toBe(3);
  expect(second.dht!.nodeId.join() === first.dht!.nodeId.join()).toBe(keepsId);
});
