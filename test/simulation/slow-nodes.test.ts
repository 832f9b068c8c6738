/** With default settings, the ring may suspect a slow node but must not replace it. */
import { type ClusterFault, type Simulation, simulate } from '@skep/sim';
import { describe, expect, it } from 'vitest';

type Faults = readonly { readonly atMs: number; readonly fault: ClusterFault }[];

const DURATION_MS = 30_000;

/** Pauses the node for `forMs` once every `everyMs`. */
const repeatedPauses = (slot: string, everyMs: number, forMs: number): Faults =>
  Array.from({ length: DURATION_MS / everyMs }, (_, turn) => ({
    atMs: turn * everyMs,
    fault: { kind: 'pause', nodes: [slot], forMs },
  }));

const slowdowns: Readonly<Record<string, (slot: string) => Faults>> = {
  'pauses three times for 5 s': (slot) => repeatedPauses(slot, 10_000, 5_000),
  'gets 10% of a CPU': (slot) => repeatedPauses(slot, 1_000, 900),
  'loses 30 % of all datagrams': (slot) => [
    { atMs: 0, fault: { kind: 'degrade', nodes: [slot], lossRate: 0.3, forMs: DURATION_MS } },
  ],
  'waits 2 s for its disk': (slot) => [
    { atMs: 0, fault: { kind: 'disk', nodes: [slot], delayMs: 2_000, forMs: DURATION_MS } },
  ],
};

async function runWithFaults(
  role: string,
  faultsOf: (slot: string) => Faults,
  graceMs?: number,
): Promise<{ world: Simulation; slot: string }> {
  const cluster = { bootstrap: 5, peers: 1, ...(graceMs === undefined ? {} : { graceMs }) };
  const world = await simulate({ seed: 1, cluster, network: { latencyMs: 25 } });
  const { leader } = world;
  const slot = role === 'leader' ? leader! : world.slots.find((other) => other !== leader)!;
  for (const { atMs, fault } of faultsOf(slot)) world.at(atMs, fault);
  await world.pass(DURATION_MS + 10_000);
  await world.healed();
  return { world, slot };
}

const isSuspected = ({ world, slot }: { world: Simulation; slot: string }): boolean =>
  world.cluster.ledger.events.some(
    ({ kind, data }) => kind === 'member-suspected' && data.member === `${slot}@1`,
  );

describe.each(['leader', 'follower'])('a %s', (role) => {
  it.each(Object.keys(slowdowns))('that %s is not replaced', async (slowdown) => {
    const { world } = await runWithFaults(role, slowdowns[slowdown]!);
    expect(world.slots.map((each) => world.generationOf(each))).toEqual(world.slots.map(() => 1));
    expect(world.violations).toEqual([]);
  });

  it('is suspected while paused, and replaced if the grace period is short', async () => {
    const pauses = slowdowns['pauses three times for 5 s']!;
    expect(isSuspected(await runWithFaults(role, pauses))).toBe(true);
    const { world, slot } = await runWithFaults(role, pauses, 2_500);
    expect(world.generationOf(slot)).toBeGreaterThan(1);
  });
});

it.each([
  { bootstrap: 3, slow: 2 },
  { bootstrap: 5, slow: 4 },
  { bootstrap: 5, slow: 3 },
])(
  'a ring of $bootstrap elects a leader while $slow members need 2 s to save a vote',
  async ({ bootstrap, slow }) => {
    for (let seed = 1; seed <= 5; seed++) {
      const world = await simulate({ seed, cluster: { bootstrap, peers: 1 } });
      const old = world.leader!;
      const nodes = world.slots.filter((slot) => slot !== old && slot.startsWith('bootstrap')).slice(0, slow);
      // Saving a vote takes two disk operations.
      world.inject({ kind: 'disk', nodes, delayMs: 1_000, forMs: 120_000 });
      await world.pass(2_000);
      world.inject({ kind: 'crash', nodes: [old] });
      // Without a leader, the watchdog would replace the node after 20 s.
      await world.until(() => world.generationOf(old) === 2, { withinMs: 12_000 });
      expect(world.violations).toEqual([]);
    }
  },
);
