/** The limits of the `shares` policy, on a few random seeds. The reputation study checks them on 20. */
import { expect, test } from 'vitest';
import { median, type Others, runSwarm, type SwarmResult } from './reputation-swarm.ts';

const SEEDS = [1, 2];
const options = { timeout: 300_000 };

async function measure(policy: 'none' | 'shares', others: Others) {
  const runs: SwarmResult[] = [];
  for (const seed of SEEDS) runs.push(await runSwarm(policy, others, seed));
  return {
    honestMs: median(runs.map((run) => run.honestMs)),
    othersMs: median(runs.map((run) => run.othersMs)),
    slowdown: median(runs.map((run) => run.othersMs / run.honestMs)),
    creditShare: median(runs.map((run) => run.creditShare)),
  };
}

const compare = async (others: Others) => ({
  none: await measure('none', others),
  shares: await measure('shares', others),
});

test('without an attack, reputation costs at most 3 % of time and 0.5 % of traffic', options, async () => {
  const { none, shares } = await compare('honest');
  expect(shares.honestMs).toBeLessThanOrEqual(1.03 * none.honestMs);
  expect(shares.creditShare).toBeGreaterThan(0);
  expect(shares.creditShare).toBeLessThanOrEqual(0.005);
});

test('free riders take 1.9 times as long, and colluders cannot exploit the policy', options, async () => {
  const { none, shares } = await compare('free-ride');
  expect(shares.slowdown).toBeGreaterThanOrEqual(Math.max(1.9, none.slowdown));
  expect(shares.honestMs).toBeLessThanOrEqual(1.05 * none.honestMs);
  // `none` reads no reports, so its free riders are also the baseline for colluders.
  expect((await measure('shares', 'collude')).slowdown).toBeGreaterThanOrEqual(0.95 * none.slowdown);
});

test('honest peers that join late lose at most 10 %', options, async () => {
  const { none, shares } = await compare('late');
  expect(shares.othersMs).toBeLessThanOrEqual(1.1 * none.othersMs);
});
