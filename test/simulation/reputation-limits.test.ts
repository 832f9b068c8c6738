/** The limits of the `shares` policy, on a few random seeds. The reputation study checks them on 20. */
import { expect, test } from 'vitest';
import { sized } from '../bug-search/soak/size.ts';
import { median, type Others, runSwarm, type SwarmResult } from './reputation-swarm.ts';

async function measure(policy: 'none' | 'shares', others: Others, seeds = sized(1, 2)) {
  const runs: SwarmResult[] = [];
  for (let seed = 1; seed <= seeds; seed++) runs.push(await runSwarm(policy, others, seed));
  return {
    honestMs: median(runs.map((run) => run.honestMs)),
    othersMs: median(runs.map((run) => run.othersMs)),
    slowdown: median(runs.map((run) => run.othersMs / run.honestMs)),
    creditShare: median(runs.map((run) => run.creditShare)),
  };
}

const compare = async (others: Others, seeds?: number) => ({
  none: await measure('none', others, seeds),
  shares: await measure('shares', others, seeds),
});

test('without an attack, reputation costs at most 3 % of time and 0.5 % of traffic', async () => {
  const { none, shares } = await compare('honest');
  expect(shares.honestMs).toBeLessThanOrEqual(1.03 * none.honestMs);
  expect(shares.creditShare).toBeGreaterThan(0);
  expect(shares.creditShare).toBeLessThanOrEqual(0.005);
});

test('free riders take 1.9 times as long', async () => {
  const { none, shares } = await compare('free-ride');
  expect(shares.slowdown).toBeGreaterThanOrEqual(Math.max(1.9, none.slowdown));
  expect(shares.honestMs).toBeLessThanOrEqual(1.05 * none.honestMs);
});

// This needs 20 swarms, so only the soak runs it.
test.runIf(sized(false, true))('colluders cannot exploit the policy', async () => {
  // Their slowdown ranges from 1 to 2.7 between seeds, so two seeds would say nothing.
  const seeds = 10;
  // `none` reads no reports, so its free riders are also the baseline for colluders.
  const baseline = await measure('none', 'free-ride', seeds);
  expect((await measure('shares', 'collude', seeds)).slowdown).toBeGreaterThanOrEqual(
    0.95 * baseline.slowdown,
  );
});

test('honest peers that join late lose at most 10 %', async () => {
  const { none, shares } = await compare('late', 2);
  expect(shares.othersMs).toBeLessThanOrEqual(1.1 * none.othersMs);
});
