/** Tests adding and removing ring members, with and without concurrent failures. */
import { type ApiClient, ApiError } from '@skep/contract';
import type { HostError } from '@skep/host';
import { ClusterWorld, type ClusterWorldOptions, safetyInvariants } from '@skep/sim';
import { describe, expect, it } from 'vitest';

const params = { cluster: 'bees' };

async function pass(cluster: ClusterWorld, forMs: number): Promise<void> {
  await cluster.world.run({ untilMs: cluster.nowMs + forMs });
}

/** Returns the reason why the ring is still changing or healing, or undefined if it is stable. */
function unsettled(cluster: ClusterWorld): string | undefined {
  const moving = cluster.ledger.ring?.members.find((member) => !member.voter);
  if (moving !== undefined) return `${moving.slot} is joining or leaving`;
  const leaving = [...cluster.ledger.slots.values()].find((slot) => slot.leaving);
  return leaving === undefined ? cluster.unhealed() : `${leaving.slot} is leaving`;
}

async function settled(cluster: ClusterWorld, withinMs = 120_000): Promise<void> {
  const deadlineMs = cluster.nowMs + withinMs;
  while (unsettled(cluster) !== undefined && cluster.nowMs < deadlineMs) await pass(cluster, 200);
  expect(unsettled(cluster)).toBeUndefined();
}

async function serving(options: Partial<ClusterWorldOptions>): Promise<ClusterWorld> {
  const cluster = await ClusterWorld.create({ seed: 1, invariants: safetyInvariants(), ...options });
  await settled(cluster);
  return cluster;
}

/** Retries a request while the ring is changing, or while the store or the control API is down. */
async function retry(cluster: ClusterWorld, send: (client: ApiClient) => Promise<unknown>): Promise<void> {
  for (let tries = 0; tries < 120; tries++) {
    const outcome = await cluster.world.complete(
      send(cluster.client).then(
        () => 'done',
        (error: unknown) => (error instanceof ApiError ? error.problem?.code : (error as HostError).code),
      ),
    );
    if (outcome === 'done') return;
    expect(['ring-changing', 'reset', 'store-unavailable', 'refused']).toContain(outcome);
    await pass(cluster, 500);
  }
  throw new Error('the request still failed after a minute of retries');
}

const grow = (client: ApiClient) => client.addNode({ params, body: { group: 'bootstrap' } });
const shrink = (slot: string) => (client: ApiClient) =>
  client.removeNode({ params: { ...params, slot: slot as 'bootstrap-1' } });
const voters = (cluster: ClusterWorld) =>
  (cluster.ledger.ring?.members ?? []).filter(({ voter }) => voter).map(({ slot }) => slot);

describe('the ring', () => {
  it('grows from three to five members, then shrinks by removing the leader twice', async () => {
    const cluster = await serving({ spec: { bootstrap: 3, peers: 2 } });
    await retry(cluster, grow);
    await retry(cluster, grow);
    await settled(cluster);
    expect(voters(cluster)).toEqual([1, 2, 3, 4, 5].map((ordinal) => `bootstrap-${ordinal}`));
    for (const size of [4, 3]) {
      const leader = cluster.leader!;
      await retry(cluster, shrink(leader));
      await settled(cluster);
      expect(voters(cluster)).toHaveLength(size);
      expect(voters(cluster)).not.toContain(leader);
      expect(cluster.fleet.living().some(({ ref }) => ref.slot === leader)).toBe(false);
    }
    expect(cluster.violations).toEqual([]);
    // The removed members left gracefully, so none was redeployed.
    expect(cluster.ledger.events.filter(({ kind }) => kind === 'redeployment-accepted')).toEqual([]);
  });

  it.each([1, 2, 3, 4, 5, 6])(
    'grows and shrinks while nodes and the control API crash (seed %i)',
    async (seed) => {
      const cluster = await serving({ seed, spec: { bootstrap: 3, peers: 1 }, network: { lossRate: 0.05 } });
      const crash = (delayMs: number, of: () => string | undefined) =>
        cluster.in(delayMs, () => {
          const slot = of();
          if (slot !== undefined) cluster.crash(slot, 'process');
        });
      crash(200 * seed, () => cluster.leader);
      crash(
        900 * seed,
        () => [...cluster.ledger.slots.values()].findLast(({ role }) => role === 'bootstrap')?.slot,
      );
      cluster.in(600 * seed, () => cluster.control.crash());
      await retry(cluster, grow);
      await retry(cluster, grow);
      await settled(cluster);
      expect(voters(cluster)).toHaveLength(5);
      crash(150 * seed, () => cluster.leader);
      await retry(cluster, shrink('bootstrap-1'));
      await retry(cluster, shrink('bootstrap-4'));
      await settled(cluster);
      expect(voters(cluster)).toEqual(['bootstrap-2', 'bootstrap-3', 'bootstrap-5']);
      expect(cluster.violations).toEqual([]);
    },
  );
});
