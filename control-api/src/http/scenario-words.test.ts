import { expect, it } from 'vitest';
import { ADMIN_TOKEN, createWorld } from '../testing/world.ts';

async function prepare() {
  const world = await createWorld();
  const post = async (path: string, body: object) => {
    const response = await world.request('POST', path, { token: ADMIN_TOKEN, body: JSON.stringify(body) });
    return response.json();
  };
  const cluster = await post('/v1/clusters', { name: 'bees', bootstrap: 1, peers: 4, grace: '4s' });
  const inject = (fields: object) =>
    post('/v1/clusters/bees/faults', { kind: 'disk', full: true, ...fields });
  return { world, post, cluster, inject };
}

it('takes a cluster spec with the units and the defaults of a file', async () => {
  const { world, post, cluster } = await prepare();
  expect(cluster.spec.graceMs).toBe(4_000);
  Object.assign(world.launcher, { abilities: { runsPrograms: true } });
  const { nodes } = await post('/v1/clusters', {
    name: 'ants',
    groups: { app: { count: 2, command: 'app' } },
  });
  expect(nodes).toMatchObject([{ slot: 'app-1' }, { slot: 'app-2' }]);
});

it('returns the nodes that a selector has chosen', async () => {
  const { inject } = await prepare();
  const peer = expect.stringMatching(/^peer-/);
  const { fault } = await inject({ nodes: { some: '50%', of: 'peer' }, for: '3s' });
  expect(fault).toMatchObject({ nodes: [peer, peer], forMs: 3_000 });
});

it('selects the leader only after an election', async () => {
  const { world, inject } = await prepare();
  expect(await inject({ nodes: 'leader', for: '3s' })).toMatchObject({ status: 409, code: 'role-vacant' });
  const agent = await world.agent('bootstrap-1');
  await agent.join();
  await agent.client.requestLease({
    params: { cluster: 'bees' },
    body: { action: 'acquire', holder: agent.id, term: 1 },
  });
  expect((await inject({ nodes: 'leader', for: '3s' })).fault.nodes).toEqual(['bootstrap-1']);
});

it.each([
  [{ for: 3 }, 'body.for: Write a time with its unit'],
  [{ forMs: 0 }, 'body.forMs: '],
  [{ for: '3s', forMs: 5 }, 'forMs'],
  [{ for: '3s', nodes: 'wasps' }, 'no node or group wasps'],
])('explains the mistake in %j', async (fields, detail) => {
  const { inject } = await prepare();
  expect(await inject({ nodes: 'peer', ...fields })).toMatchObject({
    status: 400,
    detail: expect.stringContaining(detail),
  });
});
