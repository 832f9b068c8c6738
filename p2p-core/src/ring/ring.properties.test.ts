/**
 * Checks election safety over many seeds with crashes, pauses, partitions, packet loss and duplication. The
 * last tests each break one safety rule, to prove that these runs can detect a violation.
 */
import { describe, expect, it } from 'vitest';
import { type Planted, World } from './testing/world.ts';

/** Runs a ring under random faults. Returns the terms in which more than one node was elected. */
function splitTerms(seed: number, planted: Planted = {}, replacing = true): number[] {
  const slots = seed % 3 === 0 ? ['a', 'b', 'c', 'd', 'e'] : ['a', 'b', 'c'];
  const world = new World({
    seed,
    slots,
    planted,
    latencyMs: [1, 40],
    loss: 0.1,
    duplication: 0.1,
    persistMs: [1, 60],
    leaseMs: 400,
    connectForEvidence: seed % 2 === 0,
    timing: {
      electionTimeoutMs: [150, 300],
      candidacyMs: [150, 300],
      retryMs: [10, 80],
      staggerMs: [1, 30],
      probeIntervalMs: 100,
      probeTimeoutMs: 50,
      graceMs: 1_000,
    },
  });
  const pick = () => slots[Math.floor(world.random() * slots.length)]!;
  const declareDead = (target: string) => {
    const member = world.node(target).id;
    for (const slot of slots)
      if (slot !== target)
        world.step(slot, { type: 'death-observed', member, evidence: 'injected by the test' });
  };
  for (let round = 0; round < 60; round += 1) {
    world.run(world.random() * 120);
    const what = world.random();
    if (what < 0.25) world.crash(pick());
    else if (what < 0.6) for (const slot of slots) world.restart(slot);
    else if (what < 0.7) world.pause(pick(), world.random() * 800);
    else if (what < 0.78) {
      const side = new Set(slots.filter(() => world.random() < 0.5));
      world.partition([[...side], slots.filter((slot) => !side.has(slot))]);
    } else if (what < 0.85) {
      const one = pick();
      world.partition([[one], slots.filter((slot) => slot !== one)]);
    } else if (what < 0.92) world.partition(undefined);
    else if (what < 0.96) declareDead(pick());
    else if (what < 0.98) {
      // Trigger a leadership transfer. The node rejoins only after a crash and restart.
      world.step(world.leader() ?? pick(), { type: 'leave' });
    } else if (replacing) world.replace(pick(), highestTerm(world));
  }
  return [...world.elected].filter(([, who]) => who.size > 1).map(([term]) => term);
}

/** The highest known term. A replacement that votes only above it cannot repeat its predecessor's votes. */
function highestTerm(world: World): number {
  return Math.max(
    world.lease.term,
    ...world.nodes().map((node) => node.machine?.status(world.nowMs).term ?? 0),
  );
}

function seedsThatFail(count: number, planted: Planted): number {
  let failing = 0;
  for (let seed = 1; seed <= count; seed += 1) if (splitTerms(seed, planted).length > 0) failing += 1;
  return failing;
}

/**
 * Runs an election among five nodes and replaces voters during it. Like the control API, it admits
 * replacements at the lease's term, so two generations of a slot may vote in one term. Returns the number of
 * distinct slots that voted for each winner.
 */
function slotsThatElected(seed: number): number[] {
  const slots = ['a', 'b', 'c', 'd', 'e'];
  const latencyMs = [1, 60] as const;
  const world = new World({ seed, slots, latencyMs, persistMs: [1, 20], leaseMs: 2_000, loss: 0.5 });
  const pick = () => slots[Math.floor(world.random() * slots.length)]!;
  world.runUntil(() => world.leader() !== undefined, 10_000);
  const leader = world.leader() ?? pick();
  const member = world.node(leader).id;
  world.crash(leader);
  for (const slot of slots)
    world.step(slot, { type: 'death-observed', member, evidence: 'injected by the test' });
  for (let replaced = 0; replaced < 4; replaced += 1) {
    const before = world.eventsOf('vote-granted').length;
    world.runUntil(() => world.eventsOf('vote-granted').length > before, 1_000);
    world.run(world.random() * 60);
    world.replace(world.eventsOf('vote-granted').at(-1)!.node, world.lease.term);
  }
  world.run(2_000);
  const votes = world.events.flatMap(({ node, event }) =>
    event.type === 'vote-granted' ? [{ node, event }] : [],
  );
  return world.events.flatMap(({ node, event: elected }) => {
    if (elected.type !== 'elected') return [];
    const voted = votes.filter(({ event }) => event.term === elected.term && event.candidate.slot === node);
    return [new Set([node, ...voted.map((vote) => vote.node)]).size];
  });
}

describe('a ring under faults', () => {
  it('elects at most one leader per term', () => {
    for (let seed = 1; seed <= 300; seed += 1) expect(splitTerms(seed), `seed ${seed}`).toEqual([]);
  });

  it('requires a majority of distinct slots even if voters are replaced during the election', () => {
    for (let seed = 1; seed <= 100; seed += 1) {
      expect(Math.min(...slotsThatElected(seed)), `seed ${seed}`).toBeGreaterThanOrEqual(3);
    }
  });

  it('elects two leaders in a term if votes are not saved', () => {
    expect(seedsThatFail(300, { skipPersistence: true })).toBeGreaterThan(0);
  });

  it('elects two leaders in a term if a new generation ignores its admission term', () => {
    expect(seedsThatFail(300, { hideAdmission: true })).toBeGreaterThan(0);
  });

  it('elects two leaders in a term if candidates count forged votes', () => {
    expect(seedsThatFail(100, { forgeOneVote: true })).toBeGreaterThan(0);
  });
});
