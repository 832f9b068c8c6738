import { expect, it, vi } from 'vitest';
import { StoreError } from '../ports/store.ts';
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
  await admin.createCluster({
    body: {
      name: 'bees',
      groups: { db: { command: 'db', count: 2, scrape: ':80/metrics' }, web: { command: 'web' } },
    },
  });
  const [node, other] = [
    await (await world.agent('db-1')).serve(),
    await (await world.agent('db-2')).serve(),
  ];
  await node.report();
  /** A new copy ends the node's long poll. Returns the parameters of its calls. */
  async function order() {
    const [{ copies }] = await Promise.all([node.report('serving', { waitMs: 60_000 }), world.advance(100)]);
    return { cluster: 'bees', copy: copies![0]!.id };
  }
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

it('lets the admin copy and run commands while the store cannot write', async () => {
  const { world, admin, node } = await openWorld();
  vi.spyOn(world.store, 'commit').mockRejectedValue(new StoreError('the disk is full'));
  await admin.recordExec({ params, body: { program: 'rm' } });
  const download = admin.copyFromNode({ params, query });
  await world.advance(100);
  // The store cannot take the node's news either.
  const { copies } = await node.report('serving', { tags: { disk: 'full' } });
  const copy = { cluster: 'bees', copy: copies![0]!.id };
  void node.client.sendCopy({ params: copy, query: { bytes: 3 }, body: archive() });
  expect(await (await download).text()).toBe('tar');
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

it('lists the nodes that have `scrape`, and lets viewers share one scrape', async () => {
  const { world, node, other, order } = await openWorld();
  const viewer = world.client(VIEWER_TOKEN);
  expect(await viewer.listScrapeTargets({ params })).toMatchObject([
    { labels: { __metrics_path__: '/v1/clusters/bees/nodes/db-1/metrics', group: 'db', node: 'db-1' } },
    { labels: { node: 'db-2' } },
  ]);
  await expect(viewer.scrapeNode({ params: { ...params, slot: 'web-1' } })).rejects.toThrow('Add `scrape`');
  await expect(world.client(other.token).scrapeNode({ params })).rejects.toMatchObject({ status: 401 });
  const scrapes = [viewer.scrapeNode({ params }), viewer.scrapeNode({ params })];
  await world.advance(100);
  await node.client.sendCopy({ params: await order(), query: { bytes: 3 }, body: archive() });
  for (const answer of await Promise.all(scrapes))
    expect([await answer.text(), answer.headers.get('content-type')]).toEqual([
      'tar',
      expect.stringMatching(/^text\/plain/),
    ]);
});

it('limits the size and the time of a scrape, whatever the node does', async () => {
  const { world, admin, node, order } = await openWorld();
  const answerWith = async (body: AsyncIterable<Uint8Array>) =>
    node.client.sendCopy({ params: await order(), query: { bytes: 1 }, body });
  const expectFailure = (text: string) =>
    expect(admin.scrapeNode({ params })).rejects.toMatchObject({
      status: 502,
      message: expect.stringContaining(text),
    });
  const endless = new ReadableStream({ pull: (stream) => stream.enqueue(new Uint8Array(2 ** 20)) });
  await Promise.all([expectFailure('larger than 8 MiB'), answerWith(endless)]);
  const stalled = expectFailure('within 10 s');
  void answerWith(new ReadableStream());
  await Promise.all([stalled, world.advance(11_000)]);
});

it('lets only the admin run a command, and only once', async () => {
  const { world, admin, node, order } = await openWorld();
  const viewer = world.client(VIEWER_TOKEN);
  const body = { command: ['sh', '-c', 'psql secret'] };
  await expect(viewer.runCommand({ params, body })).rejects.toMatchObject({ status: 403 });
  const output = admin.runCommand({ params, body });
  await world.advance(100);
  const copy = await order();
  void node.client.sendCopy({ params: copy, query: { bytes: 0 }, body: new ReadableStream() });
  expect((await output).headers.get('skep-copy')).toBe(copy.copy);
  const input = { params: copy, body: archive() };
  await expect(viewer.sendCommandInput(input)).rejects.toMatchObject({ status: 403 });
  const ended = admin.sendCommandInput({ params: copy, body: archive() });
  expect(await (await node.client.receiveCopy({ params: copy })).text()).toBe('tar');
  await expect(node.client.receiveCopy({ params: copy })).rejects.toMatchObject({ status: 404 });
  await node.client.endCopy({ params: copy, body: {} });
  await ended;
  const events = JSON.stringify(await admin.listEvents({ params }));
  expect([events.includes('"program":"psql"'), events.includes('psql secret')]).toEqual([true, false]);
});
