/** Swarms of `npm run bench -- bound` that each need one rule of the scheduler. All times are simulated. */
import { readFileSync } from 'node:fs';
import { Scenario } from '@skep/contract';
import { runInSim } from '@skep/sim';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { randomSwarm } from '../../tools/bench/bound/random-swarm.ts';

const fromSuite = (name: string): unknown =>
  parse(readFileSync(new URL(`../../tools/bench/bound/${name}.yaml`, import.meta.url), 'utf8'));

test.each([
  ['a swarm reconnects soon after a partition', fromSuite('partition'), 50],
  ['a seed sends every piece once before it dies', fromSuite('seeder-dies'), 45],
  ['a new seed does not hold back the last piece', randomSwarm(64).scenario, 20],
  ['slow leeches do not give up on each other', randomSwarm(32).scenario, 180],
])('%s', async (_, scenario, seconds) => {
  const ignore = () => {};
  const { metrics, violations } = await runInSim(Scenario.parse(scenario), {
    seed: '1',
    version: 'test',
    signal: new AbortController().signal,
    onEvent: ignore,
    onSample: ignore,
    onProgress: ignore,
  });
  expect(violations).toEqual([]);
  expect(metrics.downloadLast).toBeLessThan(1_000 * seconds);
});
