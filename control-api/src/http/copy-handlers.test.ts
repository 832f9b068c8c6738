import { expect, it } from 'vitest';
import { ADMIN_TOKEN, createWorld, VIEWER_TOKEN } from '../testing/world.ts';

const params = { cluster: 'bees', slot: 'db-1' };
const query = { path: 'backup', name: 'backup' };

async function* archive(isBroken = false) {
  yield new TextEncoder().encode('tar');
  if (isBroken) throw new Error('tar has failed');
}

async function openWorld() {
  const world = await createWorld();
  Object.assign(world.launcher, { abilities: { runsPrograms: true } });
  const admin = world.client(ADMIN_TOKEN);
  await admin.createCluster({ body: { name: 'bees', groups: { db: { command: 'db', count: 2 } } } });
  const [node, other] = [
    await (await world.agent('db-1')).serve(),
    await (await world.agent('db-2')).serve(),
  ];
  await node.report();
  /** A new copy ends the node's long poll. Returns the parameters of its calls. */
  const order = async () => ({
    cluster: 'bees',
    copy: (await node.report('serving', { waitMs: 60_000 })).copies![0]!.id,
  });
  return { world, admin, node, other, order };
}

it('passes an archive only between the admin and the node that was named', async () => {
  const { world, admin, node, other, order } = await openWorld();
  for (const token of [VIEWER_TOKEN, other.token])
    await expect(world.client(token).copyFromNode({ params, query })).rejects.toThrow(/token/);
  const upload = admin.copyToNode({ params, query, body: archive() });
  const copy = await order();
  expect((await other.report()).copies).toBeUndefined();
  await expect(other.client.receiveCopy({ params: copy })).rejects.toMatchObject({ status: 404 });
  await expect(other.client.endCopy({ params: copy, body: {} })).rejects.toMatchObject({ status: 404 });
  expect(await (await node.client.receiveCopy({ params: copy })).text()).toBe('tar');
  await node.client.endCopy({ params: copy, body: { problem: 'No space left.' } });
  await expect(upload).rejects.toThrow('db-1: No space left.');
});

it('breaks a download off if the node does, and keeps the reason', async () => {
  const { admin, node, order } = await openWorld();
  const download = admin.copyFromNode({ params, query });
  const copy = await order();
  void node.client.sendCopy({ params: copy, query: { bytes: 3 }, body: archive(true) });
  await expect((await download).text()).rejects.toThrow();
  await node.client.endCopy({ params: copy, body: { problem: 'Permission denied' } });
  expect(await admin.getCopy({ params: copy })).toEqual({ problem: 'Permission denied' });
});

it('ends a copy if its machine ends, or never answers', async () => {
  const { world, admin, order } = await openWorld();
  const upload = expect(admin.copyToNode({ params, query, body: archive() })).rejects.toThrow(
    'Its machine has ended',
  );
  await order();
  await admin.killNode({ params });
  await Promise.all([upload, world.advance(100)]);
  const download = admin.copyFromNode({ params: { ...params, slot: 'db-2' }, query });
  await Promise.all([expect(download).rejects.toThrow(/not answered|has ended/), world.advance(121_000)]);
});
