import { expect, it } from 'vitest';
import { ADMIN_TOKEN, createWorld } from '../testing/world.ts';

it('gives each peer only its own passkey, and revokes it when the peer is replaced', async () => {
  const world = await createWorld();
  Object.assign(world.launcher, { abilities: { runsPrograms: true } });
  const admin = world.client(ADMIN_TOKEN);
  await admin.createCluster({
    body: { name: 'bees', bootstrap: 1, peers: 2, groups: { aria2: { count: 2, client: 'aria2' } } },
  });
  const passkeysOf = async (slot: string) => {
    const agent = await world.agent(slot);
    await agent.join();
    await world.advance(10);
    return JSON.stringify(await agent.report()).match(/(?<="passkey":")\w+/g)!;
  };
  const [first, second] = await passkeysOf('bootstrap-1');
  expect(first).not.toBe(second);
  expect([await passkeysOf('peer-1'), await passkeysOf('peer-2')]).toEqual([[first], [second]]);
  await admin.redeployNode({ params: { cluster: 'bees', slot: 'peer-1' } });
  expect(await passkeysOf('bootstrap-1')).toEqual([expect.not.stringMatching(first), second]);
});
