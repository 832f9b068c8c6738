/** Hand-written failure sequences, taken from the design and from bugs that the safety search found. */
import { CONTROL_API_NODE } from '@skep/contract';
import { ClusterWorld, type ClusterWorldOptions, safetyInvariants } from '@skep/sim';
import { describe, expect, it } from 'vitest';

/** Creates a cluster and waits until it is ready. */
async function serving(options: Partial<ClusterWorldOptions>): Promise<ClusterWorld> {
  const cluster = await ClusterWorld.create({ seed: 1, invariants: safetyInvariants(), ...options });
  await healed(cluster);
  return cluster;
}

async function healed(cluster: ClusterWorld, withinMs = 120_000): Promise<void> {
  const deadlineMs = cluster.nowMs + withinMs;
  while (cluster.unhealed() !== undefined && cluster.nowMs < deadlineMs) await pass(cluster, 200);
  expect(cluster.unhealed()).toBeUndefined();
}

async function pass(cluster: ClusterWorld, forMs: number): Promise<void> {
  await cluster.world.run({ untilMs: cluster.nowMs + forMs });
}

const generations = (cluster: ClusterWorld) =>
  [...cluster.ledger.slots.values()].map((slot) => slot.generation);

describe('healing', () => {
  it('does not replace a healthy node after the control API was paused', async () => {
    const cluster = await serving({ spec: { bootstrap: 3, peers: 0 } });
    cluster.crash('bootstrap-1', 'process');
    cluster.crash('bootstrap-2', 'process');
    await pass(cluster, 3_000);
    cluster.inject({ kind: 'pause', nodes: [CONTROL_API_NODE], forMs: 40_000 });
    await pass(cluster, 41_000);
    await healed(cluster);
    expect(cluster.violations).toEqual([]);
    expect(generations(cluster)).toEqual([2, 2, 1]);
  });

  it('replaces a partitioned leader exactly once, and the old machine exits', async () => {
    const cluster = await serving({ spec: { bootstrap: 3, peers: 0 } });
    const old = cluster.leader!;
    const machine = cluster.machineIn(old)!;
    cluster.inject({ kind: 'partition', nodes: [old], way: 'both', forMs: 20_000 });
    await pass(cluster, 21_000);
    await healed(cluster);
    expect(cluster.violations).toEqual([]);
    expect(machine.state).toBe('exited');
    expect(cluster.ledger.slots.get(old)?.generation).toBe(2);
    expect(generations(cluster).reduce((sum, generation) => sum + generation)).toBe(4);
  });

  it('replaces a paused node only if the pause exceeds the grace period', async () => {
    const cluster = await serving({ spec: { bootstrap: 3, peers: 0, graceMs: 6_000 } });
    for (const slot of cluster.slots) {
      cluster.inject({ kind: 'pause', nodes: [slot], forMs: 4_500 });
      await pass(cluster, 12_000);
    }
    await healed(cluster);
    expect(generations(cluster)).toEqual([1, 1, 1]);
    cluster.inject({ kind: 'pause', nodes: ['bootstrap-2'], forMs: 30_000 });
    await pass(cluster, 31_000);
    await healed(cluster);
    expect(generations(cluster)).toEqual([1, 2, 1]);
    expect(cluster.violations).toEqual([]);
  });

  it('replaces a hung bootstrap node even if all other members are replaced first', async () => {
    const cluster = await serving({ spec: { bootstrap: 3, peers: 0 } });
    cluster.inject({ kind: 'pause', nodes: ['bootstrap-3'], forMs: 90_000 });
    await pass(cluster, 1_000);
    cluster.crash('bootstrap-1', 'process');
    cluster.crash('bootstrap-2', 'process');
    await pass(cluster, 20_000);
    expect(generations(cluster)).toEqual([2, 2, 2]);
    await healed(cluster);
    expect(cluster.violations).toEqual([]);
  });

  it('recovers when all machines and the control API crash together', async () => {
    const cluster = await serving({ spec: { bootstrap: 5, peers: 2 } });
    for (const slot of cluster.slots) cluster.crash(slot, 'machine');
    cluster.control.crash(2_000);
    await pass(cluster, 3_000);
    await healed(cluster);
    expect(cluster.violations).toEqual([]);
    expect(generations(cluster)).toEqual([2, 2, 2, 2, 2, 2, 2]);
  });
});

describe('creation', () => {
  it('starts a cluster even if the store loses responses to commits', async () => {
    for (let seed = 1; seed <= 8; seed++) {
      const cluster = await serving({ seed, spec: { bootstrap: 3, peers: 0 }, rows: { failureRate: 0.3 } });
      expect(cluster.violations).toEqual([]);
    }
  });
});
