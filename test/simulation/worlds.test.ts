/** Examples of `simulate`: start a cluster in virtual time, inject faults and check the results. */
import { CONTROL_API_NODE } from '@skep/contract';
import {
  forSeeds,
  type Invariant,
  LEADER_NODE,
  SimulationFailure,
  safetyInvariants,
  simulate,
} from '@skep/sim';
import { describe, expect, it } from 'vitest';
import { plants } from '../bug-search/simulated-faults/planted.ts';

/** `SKEP_SEED=17 npx vitest run test/simulation/worlds.test.ts -t NAME` runs only that seed. */
const only = process.env.SKEP_SEED === undefined ? undefined : Number(process.env.SKEP_SEED);
const replay = (name: string) => (seed: number) =>
  `SKEP_SEED=${seed} npx vitest run test/simulation/worlds.test.ts -t "${name}"`;

describe('a simulated cluster', () => {
  it('distributes a file while its leader crashes', async () => {
    const world = await simulate({
      seed: 1,
      cluster: { bootstrap: 3, peers: 4 },
      network: { latencyMs: 20 },
    });
    const film = await world.share({ name: 'film.mkv', sizeBytes: 4_000_000 });
    const old = world.leader!;
    world.inject({ kind: 'crash', nodes: [LEADER_NODE] });
    await film.spread();
    await world.healed();
    expect(world.generationOf(old)).toBe(2);
    expect(film.holders).toHaveLength(4);
  });

  it('distributes a file although a disk is temporarily full', async () => {
    const world = await simulate({ seed: 3, cluster: { bootstrap: 1, peers: 3 } });
    const [, slot] = world.slots.filter((each) => each.startsWith('peer'));
    world.inject({ kind: 'disk', nodes: [slot!], full: true, forMs: 15_000 });
    const film = await world.share({ sizeBytes: 4_000_000 });
    await world.pass(10_000);
    expect(film.holders).not.toContain(slot);
    await film.spread();
    expect(film.holders).toContain(slot);
  });

  it('heals after a partition', async () => {
    const world = await simulate({ seed: 2, cluster: { bootstrap: 5, peers: 0 } });
    const minority = ['bootstrap-1', 'bootstrap-2'];
    world.inject({ kind: 'partition', nodes: minority, way: 'both', forMs: 20_000 });
    await world.until(() => !minority.includes(world.leader ?? 'bootstrap-1'), { withinMs: 15_000 });
    await world.healed();
    expect(world.violations).toEqual([]);
  });

  it('survives crashes on a lossy network', async () => {
    await forSeeds({ count: 5, only, replay: replay('survives crashes') }, async (seed) => {
      const world = await simulate({
        seed,
        cluster: { bootstrap: 3, peers: 1 },
        network: { latencyMs: { minMs: 5, maxMs: 80 }, udpLossRate: 0.2 },
        rows: { failureRate: 0.05 },
        faults: [
          { atMs: 1_000, fault: { kind: 'crash', nodes: ['bootstrap-2'], power: true } },
          { atMs: 2_000, fault: { kind: 'store-outage', way: 'hang', forMs: 8_000 } },
          { atMs: 4_000, fault: { kind: 'crash', nodes: [CONTROL_API_NODE] } },
        ],
      });
      await world.pass(20_000);
      await world.healed();
    });
  });

  it('boots machines as slowly as EC2 with the aws preset', async () => {
    const world = await simulate({ seed: 4, cluster: { bootstrap: 3, peers: 1 }, fleet: 'aws' });
    const beganMs = world.nowMs;
    world.inject({ kind: 'restart', nodes: ['peer-1'], disk: 'lose' });
    await world.until(() => world.generationOf('peer-1') === 2);
    await world.healed();
    expect(world.nowMs - beganMs).toBeGreaterThan(40_000);
  });

  it('checks custom invariants', async () => {
    const twoAreUp: Invariant = {
      id: 'two of three bootstrap nodes are up',
      assert: (world) => {
        const up = world.slots.filter((slot) => world.machineIn(slot) !== undefined);
        return up.length >= 2 ? undefined : `only ${up.join(', ') || 'none'} is up`;
      },
    };
    const cluster = { bootstrap: 3, peers: 0 };
    const world = await simulate({ seed: 5, cluster, fleet: 'process' });
    world.cluster.watch(twoAreUp);
    world.inject({ kind: 'crash', nodes: ['bootstrap-1'] });
    await world.healed();
    world.inject({ kind: 'crash', nodes: ['bootstrap-1', 'bootstrap-3'] });
    await expect(world.healed()).rejects.toThrow(
      /^seed 5: two of three bootstrap nodes are up, at \d+ ms: only bootstrap-2 is/,
    );
  });

  it('reports the seed, the last log lines and a replay command on failure', async () => {
    const property = async (seed: number) => {
      const world = await simulate({ seed, cluster: { bootstrap: 3, peers: 0 } });
      world.inject({ kind: 'partition', nodes: [...world.slots], way: 'both', forMs: 60_000 });
      await world.until(() => world.leader === undefined, {
        withinMs: 1_000,
        what: 'the leader did not resign',
      });
    };
    const failure = forSeeds({ from: 6, count: 2, replay: replay('a name') }, property);
    await expect(failure).rejects.toThrow(
      /^seed 6: the leader did not resign within 1000 ms[\s\S]*FAULT partition/,
    );
    await expect(failure).rejects.toThrow('replay: SKEP_SEED=6 npx vitest run');
    await expect(failure).rejects.toMatchObject({ cause: expect.any(SimulationFailure) });
  });

  it('detects a planted fault', async () => {
    const invariants = safetyInvariants();
    const faulty = simulate({ seed: 7, cluster: { bootstrap: 3 }, invariants, hooks: plants.majority });
    await expect(faulty.then((world) => world.pass(60_000))).rejects.toThrow(
      'at most one leader is elected per term',
    );
  });
});
