/** Short forms of the limits that `shares` keeps under attack. scenarios/ has the full forms. */
import { describe, expect, test } from 'vitest';
import { attackedSwarm, sum, type Workload } from './attacked-swarm.ts';

/** The mean over three seeds of the median download time of one side. */
async function seconds(side: 'leeches' | 'attackers', attack: Workload['attack']): Promise<number> {
  const times: number[] = [];
  for (const seed of [1, 2, 3]) {
    const swarm = await attackedSwarm({ seed, seeds: 1, leeches: 9, mebibytes: 3, kibPerSecond: 32, attack });
    times.push(await swarm.finish(swarm[side]));
  }
  return sum(times) / times.length;
}

describe('the limits under attack', () => {
  const busy = { seeds: 3, leeches: 39, mebibytes: 4, pieceKib: 16, kibPerSecond: 16 };

  // One run varies by more than a tenth, so only the full study measures the growth from 10 to 1,000.
  test('1,000 Sybils in 10 groups get at most 10 % of the upload of a busy swarm', async () => {
    const swarm = await attackedSwarm({ ...busy, attack: { behaviour: 'sybil', identities: 1_000 } });
    expect(await swarm.attackerBusyShare()).toBeLessThanOrEqual(0.1);
  });

  test("ten times as many identities multiply the attacker's credit under max-flow-2, but not under shares", async () => {
    const creditOf = async (reputation: 'max-flow-2' | 'shares', identities: number) => {
      const attack = { behaviour: 'sybil', identities, subnets: 2 } as const;
      const swarm = await attackedSwarm({ ...busy, seeds: 1, leeches: 0, options: { reputation }, attack });
      await swarm.runFor(70);
      return sum(swarm.seeds[0]!.node.reputation.standings().map(({ priority }) => priority));
    };
    expect((await creditOf('max-flow-2', 40)) / (await creditOf('max-flow-2', 4))).toBeGreaterThan(5);
    expect((await creditOf('shares', 40)) / (await creditOf('shares', 4))).toBeLessThanOrEqual(1.1);
  });

  test("a new address for each MiB gives at most 1.2 times a plain free rider's rate", async () => {
    const plain = await seconds('attackers', { behaviour: 'free-ride', peers: 4 });
    expect(plain / (await seconds('attackers', { behaviour: 'whitewash', peers: 4 }))).toBeLessThanOrEqual(
      1.2,
    );
  });

  test('with 10 % polluters, at most 2 % of the bytes are corrupt and no honest peer is banned', async () => {
    // A piece has two blocks, so an honest peer can share a corrupt piece with the polluter.
    const swarm = await attackedSwarm({
      seeds: 1,
      leeches: 8,
      mebibytes: 8,
      pieceKib: 32,
      attack: { behaviour: 'corrupt' },
    });
    const banned = new Set<string>();
    for (const { node } of swarm.honest) node.reputation.onBan(({ peer }) => banned.add(peer));
    await swarm.finish(swarm.leeches);
    const total = (key: 'corruptBytes' | 'downloadedBytes') =>
      sum(swarm.leeches.map(({ torrent }) => torrent!.status()[key]));
    expect(total('corruptBytes') / total('downloadedBytes')).toBeLessThanOrEqual(0.02);
    expect([...banned]).toEqual([swarm.attackers[0]!.host.address]);
  });

  test('a flood of reports slows honest peers by at most 3 %', async () => {
    const calm = await seconds('leeches', { behaviour: () => ({}) });
    expect((await seconds('leeches', { behaviour: 'flood' })) / calm).toBeLessThanOrEqual(1.03);
  });
});
