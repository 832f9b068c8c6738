/** A small version of `npm run bench -- sybil`. */
import { expect, it } from 'vitest';
import { runSybilAttack } from '../../tools/bench/sim/sybils.ts';
import { sized } from '../bug-search/soak/size.ts';

const small = { nodes: sized(400, 700), hostilePerKey: 32, lookups: 60, seed: 1 };

// With this seed, liars capture the join of some nodes. Those nodes must still find their honest neighbours.
it('lookups succeed among 20 % colluding nodes', async () => {
  const network = { nodes: 1_200, lookups: sized(200, 500), seed: 2 };
  const [result] = await runSybilAttack({ ...small, ...network, sybilShare: 0.2, keys: 0, bep42: false });
  expect(result!.found).toBeGreaterThanOrEqual(0.99);
});

it('lookups succeed although 32 nodes with valid ids surround the key', async () => {
  const results = await runSybilAttack({ ...small, sybilShare: 0, keys: 1, bep42: true });
  expect(results.filter(({ found }) => found < 0.9)).toEqual([]);
});

it('lookups succeed although hostile nodes vary the accomplices that they list', async () => {
  const attack = { nodes: 1_200, lookups: 150, sybilShare: 0, keys: 3, variesLists: true };
  const results = await runSybilAttack({ ...small, ...attack, bep42: false });
  expect(results.filter(({ found }) => found < 0.9)).toEqual([]);
});
