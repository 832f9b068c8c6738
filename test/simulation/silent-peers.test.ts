/** The leader replaces peers that are silent for longer than the grace period, and no others. */
import { CONTROL_API_NODE, ENDLESS_ORPHAN_MS, type Fault } from '@skep/contract';
import { ClusterWorld, type ClusterWorldOptions, safetyInvariants } from '@skep/sim';
import { describe, expect, it } from 'vitest';
import { sized } from '../bug-search/soak/size.ts';

async function pass(cluster: ClusterWorld, forMs: number): Promise<void> {
  await cluster.world.run({ untilMs: cluster.nowMs + forMs });
}

async function healed(cluster: ClusterWorld, withinMs = 120_000): Promise<void> {
  const deadlineMs = cluster.nowMs + withinMs;
  while (cluster.unhealed() !== undefined && cluster.nowMs < deadlineMs) await pass(cluster, 200);
  expect(cluster.unhealed()).toBeUndefined();
}

async function serving(options: Partial<ClusterWorldOptions>): Promise<ClusterWorld> {
  const cluster = await ClusterWorld.create({ seed: 1, invariants: safetyInvariants(), ...options });
  await healed(cluster);
  return cluster;
}

it('the leader keeps its lease and heals the ring first while 200 peers wait for a replacement', async () => {
  const cluster = await serving({ spec: { bootstrap: 3, peers: 200 } });
  const leases = () => cluster.ledger.events.filter(({ kind }) => kind === 'lease-granted');
  const [leader, ...others] = leases().map(({ slot }) => slot);
  expect(others).toEqual([]);
  cluster.inject({ kind: 'crash', nodes: Array.from({ length: 200 }, (_, index) => `peer-${index + 1}`) });
  await pass(cluster, 10_000);
  const follower = leader === 'bootstrap-1' ? 'bootstrap-2' : 'bootstrap-1';
  cluster.inject({ kind: 'crash', nodes: [follower] });
  await pass(cluster, 2_000);
  expect(cluster.ledger.slots.get(follower)!.generation).toBe(2);
  await pass(cluster, 60_000);
  expect(leases()).toHaveLength(1);
  // The default budget allows 20 replacements per minute.
  expect([...cluster.ledger.slots.values()].filter(({ generation }) => generation === 2)).toHaveLength(41);
});

it.each(sized([1], [1, 2, 3, 4]))(
  'no living node is replaced in two minutes of heavy loss (seed %i)',
  async (seed) => {
    const cluster = await serving({
      seed,
      spec: { bootstrap: 1, peers: 5, index: 1 },
      network: { latencyMs: 25, lossRate: 0.2 },
    });
    await pass(cluster, 120_000);
    expect(cluster.ledger.events.filter(({ kind }) => kind === 'redeployment-accepted')).toEqual([]);
    expect(cluster.violations).toEqual([]);
  },
);

it('real agents outlive a long outage of the control API, and heal afterwards', async () => {
  const outageMs = sized(20 * 60_000, 6 * 3_600_000);
  const cluster = await serving({ spec: { bootstrap: 3, peers: 1, orphanMs: ENDLESS_ORPHAN_MS } });
  cluster.control.crash(outageMs);
  await pass(cluster, outageMs + 60_000);
  cluster.inject({ kind: 'crash', nodes: ['peer-1'] });
  await pass(cluster, 30_000);
  await healed(cluster);
  expect([...cluster.ledger.slots.values()].map(({ generation }) => generation)).toEqual([1, 1, 1, 2]);
  expect(cluster.violations).toEqual([]);
});

describe('a peer', () => {
  const replacedAfterMs = async (cluster: ClusterWorld, slot: string): Promise<number | undefined> => {
    const beganMs = cluster.nowMs;
    const generation = cluster.ledger.slots.get(slot)!.generation;
    while (cluster.nowMs < beganMs + 30_000) {
      if (cluster.ledger.slots.get(slot)!.generation > generation) return cluster.nowMs - beganMs;
      await pass(cluster, 50);
    }
    return undefined;
  };

  it('behind a NAT is replaced if it is partitioned, but not if only its reports are lost', async () => {
    const groups = { home: { count: 2, nat: 'symmetric' } } as const;
    const cluster = await serving({ spec: { bootstrap: 3, peers: 3, groups } });
    cluster.inject({
      kind: 'partition',
      nodes: ['peer-2'],
      from: [CONTROL_API_NODE],
      way: 'both',
      forMs: 25_000,
    });
    expect(await replacedAfterMs(cluster, 'peer-2')).toBeUndefined();
    cluster.inject({ kind: 'partition', nodes: ['peer-3'], way: 'both', forMs: 25_000 });
    expect(await replacedAfterMs(cluster, 'peer-3')).toBeDefined();
  });

  it('is replaced within five seconds after the grace period if it is partitioned', async () => {
    const cluster = await serving({ spec: { bootstrap: 3, peers: 3 } });
    cluster.inject({ kind: 'partition', nodes: ['peer-2'], way: 'both', forMs: 12_000 });
    const afterMs = await replacedAfterMs(cluster, 'peer-2');
    expect(afterMs).toBeGreaterThan(cluster.spec.graceMs);
    expect(afterMs).toBeLessThan(cluster.spec.graceMs + 5_000);
    await healed(cluster);
    expect([...cluster.ledger.slots.values()].map(({ generation }) => generation)).toEqual([
      1, 1, 1, 1, 2, 1,
    ]);
    expect(cluster.violations).toEqual([]);
  });

  it.each([
    { kind: 'crash', nodes: ['peer-2'], power: true },
    { kind: 'pause', nodes: ['peer-2'], forMs: 60_000 },
  ] satisfies Fault[])('is replaced within 10 s of a $kind that the launcher does not see', async (fault) => {
    const cluster = await serving({
      spec: { bootstrap: 1, peers: 3 },
      fleet: { exitReportMs: [60_000, 60_000] },
    });
    cluster.inject(fault);
    expect(await replacedAfterMs(cluster, 'peer-2')).toBeLessThan(10_000);
    expect(cluster.violations).toEqual([]);
  });

  describe('that is cut off only from the control API', () => {
    async function cutOff(): Promise<ClusterWorld> {
      const spec = { bootstrap: 1, peers: 3, orphanMs: 40_000 };
      const cluster = await serving({ spec, fleet: { exitReportMs: [60_000, 60_000] } });
      cluster.inject({
        kind: 'partition',
        nodes: ['peer-2'],
        from: [CONTROL_API_NODE],
        way: 'both',
        forMs: 600_000,
      });
      await pass(cluster, 15_000);
      expect(cluster.ledger.slots.get('peer-2')!.generation).toBe(1);
      return cluster;
    }

    it('is replaced after orphanMs', async () => {
      const afterMs = await replacedAfterMs(await cutOff(), 'peer-2');
      expect(afterMs).toBeGreaterThan(23_000);
      expect(afterMs).toBeLessThan(26_000);
    });

    it('survives a short pause, but is replaced one grace period after a crash', async () => {
      const cluster = await cutOff();
      cluster.inject({ kind: 'pause', nodes: ['peer-2'], forMs: 5_000 });
      await pass(cluster, 6_000);
      cluster.inject({ kind: 'crash', nodes: ['peer-2'] });
      const afterMs = await replacedAfterMs(cluster, 'peer-2');
      expect(afterMs).toBeGreaterThan(5_500);
      expect(afterMs).toBeLessThan(7_000);
    });
  });

  it('is not replaced after a pause shorter than the grace period', async () => {
    const cluster = await serving({ spec: { bootstrap: 3, peers: 2 } });
    for (const slot of ['peer-1', 'peer-2', 'peer-1']) {
      cluster.inject({ kind: 'pause', nodes: [slot], forMs: 5_000 });
      expect(await replacedAfterMs(cluster, slot)).toBeUndefined();
    }
    expect(cluster.violations).toEqual([]);
  });

  it.each(['both', 'in', 'out'] as const)(
    'is not replaced when the control API is partitioned from all nodes (%s)',
    async (way) => {
      const cluster = await serving({ spec: { bootstrap: 3, peers: 4 } });
      cluster.inject({ kind: 'partition', nodes: [CONTROL_API_NODE], way, forMs: 20_000 });
      await pass(cluster, 45_000);
      await healed(cluster);
      expect([...cluster.ledger.slots.values()].map(({ generation }) => generation)).toEqual(
        Array(7).fill(1),
      );
      expect(cluster.violations).toEqual([]);
    },
  );

  it.each([102, 104, 106, 112])(
    'is not replaced after a partition just under the grace period on a lossy network (seed %i)',
    async (seed) => {
      const cluster = await serving({
        seed,
        spec: { bootstrap: 3, peers: 1, graceMs: 4_100 },
        network: { latencyMs: { minMs: 20, maxMs: 110 }, jitterMs: 15, udpLossRate: 0.1 },
        control: { latencyMs: { kind: 'exponential', meanMs: 150, maxMs: 2_000 } },
      });
      await pass(cluster, 500 + (seed - 100) * 137);
      cluster.inject({ kind: 'partition', nodes: ['peer-1'], way: 'both', forMs: 3_000 });
      await pass(cluster, 20_000);
      expect(cluster.ledger.slots.get('peer-1')!.generation).toBe(1);
      expect(cluster.violations).toEqual([]);
    },
  );
});
