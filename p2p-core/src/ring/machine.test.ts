/** Tests whole rings with the default timing. */
import { describe, expect, it } from 'vitest';
import { maxIncarnationAtAge, maxLamportTimeAtAge } from './age-limits.ts';
import { MAX_COUNT } from './configuration.ts';
import { World } from './testing/world.ts';

function settledRing(seed: number, options: Partial<ConstructorParameters<typeof World>[0]> = {}) {
  const world = new World({ seed, slots: ['a', 'b', 'c'], latencyMs: [1, 5], leaseMs: 5_000, ...options });
  expect(world.runUntil(() => world.leader() !== undefined, 5_000)).toBe(true);
  world.run(2_000);
  const leader = world.leader()!;
  const followers = ['a', 'b', 'c'].filter((slot) => slot !== leader);
  return { world, leader, followers };
}

function deathsOf(world: World, slot: string) {
  return world.eventsOf('member-dead').filter(({ event }) => 'member' in event && event.member.slot === slot);
}

const seeds = Array.from({ length: 20 }, (_, index) => index + 1);

describe('detection', () => {
  it('tolerates a 5 s pause of any node', { tags: ['slow'] }, () => {
    for (const seed of seeds) {
      for (const slot of ['a', 'b', 'c']) {
        const { world } = settledRing(seed);
        world.pause(slot, 5_000);
        world.run(20_000);
        expect(world.eventsOf('member-dead'), `seed ${seed}, ${slot}`).toEqual([]);
        expect(world.asked).toEqual([]);
        expect(world.eventsOf('member-suspected').length).toBeGreaterThan(0);
        const states = world.nodes().flatMap((node) => node.machine!.status(world.nowMs).members);
        expect(states.every(({ state }) => state === 'alive')).toBe(true);
      }
    }
  });

  it('declares a silent node dead after the grace period and redeploys it once', () => {
    for (const seed of seeds) {
      const { world, followers } = settledRing(seed);
      const pausedMs = world.nowMs;
      world.pause(followers[0]!, 60_000);
      world.run(15_000);
      const [first] = deathsOf(world, followers[0]!);
      expect(first!.event).toMatchObject({ cause: 'silence' });
      expect(first!.event.atMs - pausedMs).toBeGreaterThanOrEqual(5_500);
      expect(first!.event.atMs - pausedMs).toBeLessThan(8_000);
      expect(world.asked.map(({ slot, generation }) => [slot, generation])).toEqual([[followers[0], 1]]);
    }
  });

  it('declares no false deaths in a ring of 20 with 30% packet loss', () => {
    const slots = Array.from({ length: 20 }, (_, index) => `bootstrap-${index + 1}`);
    const world = new World({ seed: 7, slots, latencyMs: [25, 25], loss: 0.3, leaseMs: 5_000 });
    world.run(77_000);
    expect(world.eventsOf('member-suspected').length).toBeGreaterThan(0);
    expect(world.eventsOf('member-dead')).toEqual([]);
  });

  it('marks a silent member as alive when it responds again', () => {
    const { world, followers } = settledRing(3);
    world.pause(followers[0]!, 15_000);
    world.run(20_000);
    expect(deathsOf(world, followers[0]!).length).toBe(2);
    for (const node of world.nodes()) {
      const { members } = node.machine!.status(world.nowMs);
      expect(members.every(({ state }) => state === 'alive')).toBe(true);
    }
  });

  it('detects a crash from a refused connection within two probe intervals', () => {
    for (const seed of seeds) {
      const { world, followers } = settledRing(seed);
      const crashedMs = world.nowMs;
      world.crash(followers[0]!);
      world.run(3_000);
      const [first] = deathsOf(world, followers[0]!);
      expect(first!.event).toMatchObject({ cause: 'evidence', detail: 'its agent refused a connection' });
      expect(first!.event.atMs - crashedMs).toBeLessThan(1_000);
    }
  });

  it('does not suspect a member that has never been seen', () => {
    const { world, followers } = settledRing(5);
    const slot = followers[0]!;
    world.crash(slot);
    world.run(2_000);
    world.replace(slot, world.lease.term);
    world.crash(slot);
    const before = world.events.length;
    world.run(30_000);
    const about = world.events
      .slice(before)
      .filter(
        ({ event }) => 'member' in event && event.member.slot === slot && event.member.generation === 2,
      );
    expect(about).toEqual([]);
  });

  it('declares no deaths on an isolated follower', () => {
    const { world, leader, followers } = settledRing(6);
    const [alone, other] = followers as [string, string];
    world.partition([[alone], [leader, other]]);
    world.run(30_000);
    const deaths = world.eventsOf('member-dead').filter(({ node }) => node === alone);
    expect(deaths).toEqual([]);
    expect(deathsOf(world, alone).length).toBe(2);
  });
});

describe('leader failover', () => {
  it('has a new leader with a lease within 500 ms of the evidence', { tags: ['slow'] }, () => {
    for (const seed of Array.from({ length: 200 }, (_, index) => index + 1)) {
      const { world, leader, followers } = settledRing(seed, { persistMs: [2, 20] });
      const member = world.node(leader).id;
      world.crash(leader);
      const crashedMs = world.nowMs;
      world.step(followers[0]!, { type: 'death-observed', member, evidence: 'exit 137' });
      const leads = () => world.leader() !== undefined && world.leader() !== leader;
      expect(world.runUntil(leads, 500), `seed ${seed} took ${world.nowMs - crashedMs} ms`).toBe(true);
      world.run(1_000);
      expect(world.asked).toMatchObject([{ slot: leader, generation: 1, term: 2 }]);
    }
  });

  it('makes every member follow the leader, even if slow disks put one a term ahead', {
    tags: ['slow'],
  }, () => {
    let ahead = 0;
    for (let seed = 1; seed <= 100; seed += 1) {
      const world = new World({ seed, slots: ['a', 'b', 'c'], leaseMs: 5_000, persistMs: [1, 2_000] });
      // The second leader follows a leader that has stepped down.
      for (const round of [1, 2]) {
        world.run(30_000);
        const leader = world.leader()!;
        const views = world.nodes().map(({ machine }) => machine!.status(world.nowMs));
        expect(views, `seed ${seed}, leader ${round}`).toMatchObject(
          views.map(() => ({ leader: { slot: leader } })),
        );
        if (views.some(({ term }) => term > world.lease.term)) ahead += 1;
        for (const slot of ['a', 'b', 'c']) world.cutAuthority(slot, slot === leader);
      }
      for (const { event } of world.eventsOf('leader-changed'))
        if (event.type === 'leader-changed' && event.leader)
          expect(world.elected.get(event.term)).toEqual(new Set([`${event.leader.slot}@1`]));
    }
    expect(ahead).toBeGreaterThan(0);
  });

  it('elects a new leader when the leader cannot reach the control API', () => {
    for (const seed of seeds) {
      const { world, leader } = settledRing(seed);
      world.cutAuthority(leader, true);
      expect(world.runUntil(() => ![undefined, leader].includes(world.leader()), 8_000)).toBe(true);
      expect(world.eventsOf('lease-lost').map(({ node }) => node)).toContain(leader);
      expect(world.asked).toEqual([]);
    }
  });

  it('transfers leadership when the leader leaves, without redeploying it', () => {
    const { world, leader } = settledRing(2);
    world.step(leader, { type: 'leave' });
    expect(world.runUntil(() => ![undefined, leader].includes(world.leader()), 1_000)).toBe(true);
    world.run(30_000);
    expect(world.asked).toEqual([]);
    expect(world.eventsOf('member-left').length).toBe(2);
  });

  it('elects a node only if it has a majority and can reach the control API', () => {
    const { world, leader, followers } = settledRing(7);
    for (const slot of followers) world.cutAuthority(slot, true);
    world.run(1_100);
    world.crash(leader);
    world.run(20_000);
    expect(world.elected.size).toBe(1);
    world.cutAuthority(followers[0]!, false);
    expect(world.runUntil(() => world.leader() === followers[0], 3_000)).toBe(true);
    world.crash(followers[0]!);
    world.cutAuthority(followers[1]!, false);
    world.run(20_000);
    expect(world.leader()).toBe(undefined);
  });

  it('has at most one active leader per term, and stops an isolated leader before its lease expires', {
    tags: ['slow'],
  }, () => {
    for (const seed of seeds) {
      const { world, leader, followers } = settledRing(seed, { loss: 0.2, duplication: 0.2 });
      world.partition([[leader], followers]);
      world.cutAuthority(leader, true);
      const cutMs = world.nowMs;
      for (let step = 0; step < 1_000; step += 1) {
        world.run(10);
        const acting = world.nodes().filter((node) => node.machine!.status(world.nowMs).leading);
        const terms = new Set(acting.map((node) => node.machine!.status(world.nowMs).term));
        expect(terms.size, `seed ${seed} at ${world.nowMs}`).toBe(acting.length);
        if (world.nowMs - cutMs >= 4_010) expect(acting.map((node) => node.id.slot)).not.toContain(leader);
      }
      expect(followers).toContain(world.leader());
    }
  });
});

describe('after a slot is replaced', () => {
  it('the new generation joins and the old one emits generation-over', () => {
    const { world, followers } = settledRing(8);
    const slot = followers[0]!;
    const old = world.node(slot).machine!;
    world.replace(slot, world.lease.term);
    world.run(3_000);
    const outputs = old.step(world.nowMs, { type: 'configure', configuration: world.configuration });
    expect(outputs.map((output) => output.type === 'event' && output.event.type)).toContain(
      'generation-over',
    );
    expect(old.step(world.nowMs + 5_000, { type: 'wake' })).toEqual([]);
    const { members } = world.node(followers[1]!).machine!.status(world.nowMs);
    expect(members.find(({ member }) => member.slot === slot)).toMatchObject({
      member: { slot, generation: 2 },
      state: 'alive',
      incarnation: 0,
    });
    expect(world.asked).toEqual([]);
  });

  it('members drop datagrams from the old generation', () => {
    const { world, followers } = settledRing(9);
    const [slot, other] = followers as [string, string];
    const old = world.node(slot).machine!;
    world.replace(slot, world.lease.term);
    world.run(1_000);
    const sent = old.step(world.nowMs, { type: 'wake' }).filter((output) => output.type === 'send');
    const before = world.node(other).machine!.status(world.nowMs).dropped['old-generation'];
    for (const { envelope } of sent)
      world.step(other, { type: 'received', envelope: { ...envelope, to: world.node(other).id } });
    const after = world.node(other).machine!.status(world.nowMs).dropped['old-generation'];
    expect(sent.length).toBeGreaterThan(0);
    expect(after - before).toBe(sent.length);
  });
});

it('redeploys slots outside the ring only while they are reported dead', () => {
  const { world, leader } = settledRing(10);
  const deaths = [
    { slot: 'peer-1', generation: 3, reason: 'exit 1', cause: 'evidence' as const },
    { slot: 'peer-2', generation: 1, reason: 'exit 1', cause: 'evidence' as const },
  ];
  world.step(leader, { type: 'slot-deaths', deaths });
  world.run(1_000);
  expect(world.asked.map(({ slot, generation, term }) => [slot, generation, term]).sort()).toEqual([
    ['peer-1', 3, 1],
    ['peer-2', 1, 1],
  ]);
  world.step(leader, { type: 'slot-deaths', deaths: [] });
  world.run(20_000);
  expect(world.asked.length).toBe(2);
});

it.each(['evidence', 'silence'] as const)(
  'redeploys a departed member that is reported dead by %s',
  (cause) => {
    const { world, leader } = settledRing(2);
    world.step(leader, { type: 'leave' });
    expect(world.runUntil(() => ![undefined, leader].includes(world.leader()), 1_000)).toBe(true);
    const death = { slot: leader, generation: 1, reason: 'exit code 0' };
    const report = (generation: number) =>
      world.step(world.leader()!, { type: 'slot-deaths', deaths: [{ ...death, generation, cause }] });
    report(2);
    world.run(1_000);
    expect(world.asked).toEqual([]);
    report(1);
    world.run(1_000);
    expect(world.asked).toMatchObject([{ slot: leader, generation: 1, cause }]);
  },
);

it('ignores a silence reported by the control API if the member still responds', () => {
  const { world, leader, followers } = settledRing(2);
  const deaths = [{ slot: followers[0]!, generation: 1, reason: 'unheard', cause: 'silence' as const }];
  world.step(leader, { type: 'slot-deaths', deaths });
  world.run(20_000);
  expect(world.asked).toEqual([]);
});

it('timestamps events so that an effect never precedes its cause', () => {
  const { world } = settledRing(11);
  const elected = world.eventsOf('elected')[0]!.event.lamport;
  const granted = world.eventsOf('lease-granted')[0]!.event.lamport;
  const votes = world.eventsOf('vote-granted').map(({ event }) => event.lamport);
  expect(Math.min(...votes)).toBeLessThan(elected);
  expect(elected).toBeLessThan(granted);
  const learnt = world.eventsOf('leader-changed').filter(({ event }) => event.lamport > elected);
  expect(learnt.length).toBe(2);
});

it('pings all members on request and reports which ones responded', () => {
  const slots = Array.from({ length: 9 }, (_, index) => `n${index}`);
  const world = new World({ seed: 4, slots, latencyMs: [1, 5], leaseMs: 5_000 });
  world.run(5_000);
  world.pause('n3', 3_000);
  const askedMs = world.nowMs;
  world.step('n0', { type: 'ping-all' });
  world.run(20);
  const { members } = world.node('n0').machine!.status(world.nowMs);
  const silent = members.filter(({ lastAnswerMs = 0 }) => lastAnswerMs < askedMs);
  expect(silent.map(({ member }) => member.slot)).toEqual(['n3']);
});

describe('a malicious member', () => {
  it('cannot delay an election by claiming an overlong lease', () => {
    const { world, leader, followers } = settledRing(12);
    const { id } = world.node(leader);
    const term = world.lease.term + 1;
    for (const slot of followers) {
      world.lie(leader, slot, { term, leader: { member: id, term, grant: 1, leaseMs: 600_000 } });
    }
    world.pause(leader, 60_000);
    expect(world.runUntil(() => followers.includes(world.leader() ?? ''), 10_000)).toBe(true);
  });

  it('cannot push the Lamport clock past its limit, although its datagrams are accepted', () => {
    const { world, leader, followers } = settledRing(14);
    const [liar, victim] = followers as [string, string];
    for (const lamport of [maxLamportTimeAtAge(world.nowMs) + 1_000, MAX_COUNT - 1]) {
      world.lie(liar, leader, { lamport });
      world.run(1_000);
      expect(world.node(leader).machine!.status(world.nowMs).dropped['too-far-ahead']).toBe(0);
    }
    world.crash(victim);
    world.run(10_000);
    expect(deathsOf(world, victim).length).toBeGreaterThan(0);
    for (const { event } of deathsOf(world, victim)) expect(event.lamport).toBeLessThan(1_000_000);
  });

  it.each(['dead', 'left'] as const)(
    'cannot mark another member as %s with an incarnation that is too high to refute',
    (standing) => {
      const { world, leader, followers } = settledRing(13);
      const [liar, victim] = followers as [string, string];
      const { id: member } = world.node(victim);
      const lie = (to: string, incarnation: number) =>
        world.lie(liar, to, { gossip: [{ member, incarnation, standing }] });
      // The first claim is within the limit, so the leader forwards it and the victim refutes it. The other
      // two claims are above the limit and are ignored.
      lie(leader, maxIncarnationAtAge(world.nowMs));
      lie(leader, MAX_COUNT - 1);
      lie(victim, MAX_COUNT - 1);
      world.run(5_000);
      for (const node of world.nodes()) {
        for (const held of node.machine!.status(world.nowMs).members) {
          expect(held.state).toBe('alive');
          expect(held.incarnation).toBeLessThan(maxIncarnationAtAge(world.nowMs));
        }
      }
      expect(world.eventsOf('member-refuted').length).toBeGreaterThan(0);
    },
  );
});
