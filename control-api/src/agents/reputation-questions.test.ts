import { expect, it } from 'vitest';
import { ADMIN_TOKEN, createWorld } from '../testing/world.ts';

async function setUp() {
  const world = await createWorld();
  const admin = world.client(ADMIN_TOKEN);
  const { nodes } = await admin.createCluster({
    body: { name: 'bees', bootstrap: 1, peers: 2, network: {} },
  });
  const agent = await world.agent('peer-1');
  await agent.join();
  await agent.report();
  const ask = () => admin.getReputation({ params: { cluster: 'bees', slot: 'peer-1' } });
  return { world, agent, ask, secondHost: nodes.at(-1)!.address!.host };
}

it('asks a waiting agent at once, answers all callers, and names the slots itself', async () => {
  const { world, agent, ask, secondHost } = await setUp();
  const poll = agent.report('serving', { waitMs: 60_000 });
  await world.advance(10);
  const asking = Promise.all([ask(), ask()]);
  await world.advance(10);
  expect((await poll).wantsReputation).toBe(true);

  const bans = [secondHost, '10.9.9.9'].map((address) => ({
    address,
    slot: 'peer-7',
    reason: 'bad',
    endsInMs: 1,
  }));
  const reputation = { policy: 'shares', peerCount: 0, peers: [], banCount: 2, bans };
  expect((await agent.report('serving', { reputation })).wantsReputation).toBeUndefined();
  await world.advance(10);
  for (const view of await asking) expect(view.bans.map(({ slot }) => slot)).toEqual(['peer-2', undefined]);
});

it('gives up on a node that does not answer', async () => {
  const { world, agent, ask } = await setUp();
  const asking = ask().catch((error) => error.problem);
  await world.advance(5_100);
  expect(await asking).toMatchObject({ code: 'node-silent', status: 504 });
  expect((await agent.report()).wantsReputation).toBeUndefined();
});
