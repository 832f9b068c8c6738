/** Clusters in which each machine gets its own address, and in which addresses are reused. */
import { CONTROL_API_NODE } from '@skep/contract';
import { type Simulation, simulate } from '@skep/sim';
import { describe, expect, it } from 'vitest';

const ring = ['bootstrap-1', 'bootstrap-2', 'bootstrap-3'];
const start = (seed: number, fleet = {}) =>
  simulate({ seed, cluster: { bootstrap: 3, index: 1, peers: 3 }, fleet: { ownAddresses: true, ...fleet } });
const addressOf = (world: Simulation, slot: string) => world.cluster.machineIn(slot)?.address;
const params = { cluster: 'bees' };

describe('with an address for each machine', () => {
  it('peers find content and the index after all bootstrap and index nodes have moved', async () => {
    const world = await start(1);
    const moving = [...ring, 'index-1'];
    const before = moving.map((slot) => addressOf(world, slot));
    world.inject({ kind: 'crash', nodes: [...moving, 'peer-3'] });
    await world.healed();
    expect(moving.filter((slot, at) => addressOf(world, slot) === before[at])).toEqual([]);
    await (await world.share({ name: 'film', sizeBytes: 500_000 })).spread({ withinMs: 20_000 });
    await world.pass(10_000);
    const { world: sim, client } = world.cluster;
    const { results } = await sim.complete(client.search({ params, query: { q: 'film' } }));
    expect(results).toMatchObject([{ name: 'film', seeds: 3 }]);
    for (const { slot, address } of await sim.complete(client.listNodes({ params })))
      expect(address?.host).toBe(addressOf(world, slot));
  });

  it('a dead peer is replaced although another node answers at its address', async () => {
    const world = await start(2, { exitReportMs: [100_000, 100_000] });
    const { world: sim, client } = world.cluster;
    const address = addressOf(world, 'peer-1');
    world.inject({ kind: 'crash', nodes: ['peer-1'] });
    while (!world.cluster.fleet.living().some((machine) => machine.address === address)) {
      await sim.complete(client.addNode({ params, body: {} }));
      await world.pass(200);
    }
    expect(world.generationOf('peer-1')).toBe(1);
    await world.until(() => world.generationOf('peer-1') === 2, { withinMs: 12_000 });
  });

  it('a peer or index node stays if only its reports are lost', async () => {
    const world = await start(3);
    const nodes = ['peer-1', 'index-1'];
    world.inject({ kind: 'partition', nodes, from: [CONTROL_API_NODE], way: 'both', forMs: 30_000 });
    await world.pass(40_000);
    expect(nodes.map((slot) => world.generationOf(slot))).toEqual([1, 1]);
  });
});
