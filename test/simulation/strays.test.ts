/**
 * Tests strays (machines that keep running after the launcher reports them as terminated) and duplicate
 * launches.
 */
import { type ClusterWorld, type FleetMachine, type Simulation, simulate } from '@skep/sim';
import { describe, expect, it } from 'vitest';
import { Operator } from '../bug-search/simulated-faults/operator.ts';

const served = (): Promise<Simulation> =>
  simulate({ seed: 3, cluster: { bootstrap: 3, peers: 1 }, fleet: { bootMs: [8_000, 9_000] } });

describe('a stray leader', () => {
  it('loses leadership, and runs until its successor takes its address', async () => {
    const world = await served();
    const old = world.leader!;
    const stray = world.cluster.machineIn(old)!;
    world.inject({ kind: 'stray', nodes: [old], forMs: 60_000 });
    await world.until(() => world.generationOf(old) === 2);
    // The stray has been replaced, but it cannot reach the control API to find out.
    expect(stray.state).toBe('exited');
    expect(stray.host?.state).toBe('running');
    await world.healed();
    expect(world.leader).not.toBe(old);
    expect(stray.host?.state).toBe('dead');
    expect(world.violations).toEqual([]);
  });
});

describe('a recreated cluster', () => {
  it('rejects a stray from the old cluster, which then exits', async () => {
    const { cluster, stray } = await recreateWithStray();
    expect(stray.ref.clusterUid).not.toBe(cluster.ledger.uid);
    // The stray has the same slot and generation as a current machine, and is still partitioned.
    expect(cluster.ledger.machine(stray.ref.slot, stray.ref.generation)?.state).toBe('serving');
    expect(stray.host?.state).toBe('running');
    await cluster.world.run({ untilMs: cluster.nowMs + 60_000, until: () => stray.host?.state === 'dead' });
    expect(stray.host?.state).toBe('dead');
    expect(cluster.unhealed()).toBeUndefined();
    expect(cluster.violations).toEqual([]);
  });
});

/** Recreates a cluster with a smaller ring. The old cluster's peer keeps running as a stray. */
async function recreateWithStray(): Promise<{ cluster: ClusterWorld; stray: FleetMachine }> {
  const simulation = await simulate({ seed: 5, cluster: { bootstrap: 4, peers: 1 } });
  const { cluster } = simulation;
  const stray = cluster.machineIn('peer-1')!;
  simulation.inject({ kind: 'stray', nodes: ['peer-1'], forMs: 30_000 });
  const operator = new Operator(cluster);
  operator.recreate({ bootstrap: 2, peers: 1 });
  await simulation.until(() => operator.pendingGoal === undefined);
  await simulation.healed();
  return { cluster, stray };
}

describe('a launch request that arrives late and twice', () => {
  it('creates only one machine', async () => {
    const world = await served();
    world.inject({ kind: 'launcher-outage', way: 'late', forMs: 1_500 });
    world.inject({ kind: 'crash', nodes: ['peer-1'] });
    await world.until(() => world.generationOf('peer-1') === 2);
    await world.healed();
    await world.pass(25_000);
    const launched = world.cluster.fleet.all().filter(({ ref }) => ref.slot === 'peer-1');
    expect(launched.map(({ ref }) => ref.generation)).toEqual([1, 2]);
    expect(world.story.some((line) => line.includes('the response was lost'))).toBe(true);
    expect(world.violations).toEqual([]);
  });
});
