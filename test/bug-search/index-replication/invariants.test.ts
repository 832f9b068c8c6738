/** The short form of `npm run soak -- index-replication`. */
import { expect, it } from 'vitest';
import { sized } from '../soak/size.ts';
import { invariants, runWithFaults } from './faulty-run.ts';

it.each(Array.from({ length: sized(8, 40) }, (_, at) => at + 1))(
  'the invariants hold with seed %i',
  async (seed) => {
    const { violations, story } = await runWithFaults(seed);
    expect(violations, story.join('\n')).toEqual([]);
  },
);

it('a seed repeats its run', async () => {
  const first = await runWithFaults(1);
  expect(first.promisedRows).toBeGreaterThan(0);
  expect(await runWithFaults(1)).toEqual(first);
});

it.each([
  ['cursor-before-rows', invariants.kept],
  ['reused-numbers', invariants.numbers],
  ['answer-before-sync', invariants.kept],
] as const)('random runs find the planted fault %s', async (planted, broken) => {
  for (let seed = 1; seed <= 100; seed++) {
    const { violations } = await runWithFaults(seed, planted);
    if (!violations.some(({ invariant }) => invariant === broken)) continue;
    return expect((await runWithFaults(seed)).violations).toEqual([]);
  }
  expect.fail('No run found the fault.');
});
