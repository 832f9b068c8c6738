import { expect, it } from 'vitest';
import { ADMIN_TOKEN, createWorld } from '../testing/world.ts';

it('gives a node the packs of its own cluster only, and refuses a cluster whose packs it lacks', async () => {
  const [own, other, absent] = ['a', 'b', 'c'].map((digit) => digit.repeat(64)) as [string, string, string];
  const world = await createWorld(
    1,
    {},
    {
      packs: {
        has: async (id) => id !== absent,
        add: async () => ({}),
        read: async (id) => new Response(id).body!,
        prune: async () => undefined,
      },
    },
  );
  Object.assign(world.launcher, { abilities: { runsPrograms: true } });
  const create = (name: string, id: string) => {
    const groups = { [name]: { command: './app', files: ['app'] } };
    const body = { name, groups, packs: { app: { id, sha256: id } } };
    return world.client(ADMIN_TOKEN).createCluster({ body });
  };
  await create('bees', own);
  await create('wasps', other);
  await expect(create('ants', absent)).rejects.toThrow('does not have app');

  const agent = await world.agent('bees-1');
  await agent.join();
  const get = (cluster: string, pack: string) => agent.client.getPack({ params: { cluster, pack } });
  expect(await (await get('bees', own)).text()).toBe(own);
  await expect(get('bees', other)).rejects.toMatchObject({ status: 404 });
  await expect(get('wasps', other)).rejects.toMatchObject({ status: 401 });
});

it('passes the whole upload to the store of packs', async () => {
  const add = async (body: ReadableStream) => {
    const sha256 = await new Response(body).text();
    return { 'app.py': { id: sha256, sha256 } };
  };
  const world = await createWorld(1, {}, { packs: { add, prune: async () => undefined } as never });
  const response = await world.request('POST', '/v1/packs', { token: ADMIN_TOKEN, body: 'the bytes' });
  expect(await response.json()).toMatchObject({ 'app.py': { sha256: 'the bytes' } });
});
