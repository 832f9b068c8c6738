/**
 * Tests the ring, control API and launcher together under random faults. Also tests that the invariants
 * detect each planted fault. A failure prints the command that replays its seed.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { allPlanted, type Planted } from './planted.ts';
import { runSafety, type SafetyResult } from './search.ts';

const seedsFrom = (first: number, last: number) =>
  Array.from({ length: last - first + 1 }, (_, at) => first + at);
/** Seeds that exposed bugs in longer searches (`npm run soak -- simulated-faults`). */
const found = JSON.parse(readFileSync(join(import.meta.dirname, 'found-seeds.json'), 'utf8')) as number[];

/** Runs the seeds. A violation fails the test, with the command that replays it. */
async function expectSafe(seeds: readonly number[]): Promise<SafetyResult[]> {
  const results: SafetyResult[] = [];
  const messages: string[] = [];
  for (const seed of seeds) {
    const result = await runSafety(seed);
    results.push(result);
    for (const { invariant, atMs, detail } of result.violations) {
      const replay = `npm run soak -- simulated-faults --seed ${seed}`;
      messages.push(`${invariant}, at ${Math.round(atMs)} ms: ${detail}; ${replay}`);
    }
  }
  expect(messages).toEqual([]);
  return results;
}

describe('safety', () => {
  it('holds for seeds 1 to 10, whose runs include redeployments and elections', async () => {
    const results = await expectSafe(seedsFrom(1, 10));
    const sum = (count: (result: SafetyResult) => number) =>
      results.reduce((total, result) => total + count(result), 0);
    expect(sum(({ redeployments }) => redeployments)).toBeGreaterThan(10);
    expect(results.filter(({ redeployments }) => redeployments > 0).length).toBeGreaterThan(5);
    const elections = ({ story }: SafetyResult) => story.filter((line) => / elected /.test(line)).length;
    expect(sum(elections)).toBeGreaterThan(15);
  });

  it.runIf(found.length > 0)('holds for seeds that exposed bugs in the past', async () => {
    await expectSafe(found);
  });
});

describe('a planted fault', () => {
  /**
   * For each fault: the first seed to try (chosen to keep the search short) and the invariants that may fail.
   */
  const planted: Readonly<Record<Planted, readonly [from: number, invariants: RegExp]>> = {
    term: [5, /^old terms are rejected$/],
    generation: [1, /^(a slow node is not replaced|old generations are rejected)$/],
    token: [3, /^(at most one machine per slot and generation|the old machine exits)/],
    lease: [1, /^a leader acts only while its lease is valid$/],
    majority: [1, /^(at most one leader is elected per term|one lease holder per term)$/],
    admission: [
      24,
      /^(a machine votes only in terms after its admission|at most one leader is elected per term)$/,
    ],
    votes: [7, /^(a voter votes once per term|at most one leader is elected per term)$/],
    stop: [6, /^(every launched machine is tracked|the old machine exits)/],
    effects: [5, /^(every dead slot is filled|every slot is filled|every launched machine is tracked)/],
    adoption: [4, /^(a running machine is never marked dead|a slow node is not replaced)$/],
    grace: [17, /^a slow node is not replaced$/],
    evidence: [1, /^(a running machine is never marked dead|a slow node is not replaced)$/],
    credential: [14, /^a machine has one credential$/],
    budget: [5, /^redeployments stay within their budget$/],
    lamport: [2, /^an effect has a later timestamp than its cause$/],
    uid: [21, /^(machines of earlier clusters are rejected|a voter votes once per term)$/],
    'size-change': [55, /^voters change only after a majority adopts the configuration$/],
    complete: [1, /^a complete redeployment has replaced its machine$/],
    'compare-and-set': [
      18,
      /^(the ring changes one slot at a time|a slot advances one generation at a time)$/,
    ],
    'relayed-lease': [1, /^relaying a lease does not extend it$/],
    confirmations: [1, /^a slow node is not replaced$/],
    'update-ring': [7, /^an update keeps the majority of the ring$/],
    'update-copies': [2, /^an update keeps the last copy of a file$/],
  };
  const maxSeeds = 120;

  it.each(allPlanted)('is detected: %s', async (rule) => {
    const [from, invariants] = planted[rule];
    let finding: string | undefined;
    for (let seed = from; seed < from + maxSeeds && finding === undefined; seed++) {
      finding = (await runSafety(seed, { planted: rule })).violations[0]?.invariant;
    }
    expect(finding).toMatch(invariants);
  });
});
