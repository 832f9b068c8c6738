import { expect, test } from 'vitest';
import { LocalSwarm } from '../../testing/local-swarm.ts';
import type { ChokePolicy } from './choke-policy.ts';

const swarm = new LocalSwarm();

test("a node's torrents use the policy from its options", { tags: ['slow'] }, async () => {
  const isSeeding = Promise.withResolvers<boolean>();
  const chokePolicy: ChokePolicy = {
    choosePeers(round) {
      isSeeding.resolve(round.isSeeding);
      return { queue: round.peers };
    },
  };
  await swarm.seed(await swarm.makeNode({ chokePolicy }), await swarm.makeContent({ a: 100 }));
  expect(await isSeeding.promise).toBe(true);
});
