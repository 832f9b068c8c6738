import { expect, it } from 'vitest';
import { ADMIN_TOKEN, createWorld, FakeAgent, VIEWER_TOKEN } from '../testing/world.ts';

async function openWorld() {
  const values = new Map(['keys/db-1', 'keys/db-2', 'token'].map((name) => [name, `value of ${name}`]));
  const secretStore = {
    identify: (source: string) => source.replace('alias:', ''),
    async read(source: string) {
      if (!values.has(source)) throw new Error(`${source} is missing.`);
      return new TextEncoder().encode(values.get(source));
    },
  };
  const world = await createWorld(1, {}, { secretStore });
  Object.assign(world.launcher, { abilities: { runsPrograms: true } });
  const admin = world.client(ADMIN_TOKEN);
  const apply = (cluster: string, secrets: Record<string, string>, count = 2) =>
    admin.applySpec({ params: { cluster }, body: { groups: { db: { command: 'db', count, secrets } } } });
  return { world, values, admin, apply };
}

const params = { cluster: 'bees' };
const perNode = { key: 'keys/$SKEP_SLOT' };

it('gives a secret only to the current machine of its own node', async () => {
  const { world, admin, apply } = await openWorld();
  await apply('bees', perNode);
  await apply('wasps', { key: 'token' }, 0);
  const [first, second] = [await world.agent('db-1'), await world.agent('db-2')];
  await Promise.all([first.serve(), second.serve()]);
  expect(await first.client.getSecrets({ params })).toEqual({ key: btoa('value of keys/db-1') });
  const asked = await world.request('GET', '/v1/clusters/bees/secrets?slot=db-1', { token: second.token });
  expect(await asked.json()).toEqual({ key: btoa('value of keys/db-2') });
  await expect(first.client.getSecrets({ params: { cluster: 'wasps' } })).rejects.toMatchObject({
    status: 401,
  });
  for (const token of [ADMIN_TOKEN, VIEWER_TOKEN])
    await expect(world.client(token).getSecrets({ params })).rejects.toMatchObject({ status: 403 });
  await admin.redeployNode({ params: { ...params, slot: 'db-1' } });
  await expect(first.client.getSecrets({ params })).rejects.toMatchObject({ status: 410 });
});

it('refuses each way to a new machine while its secret is missing, but not a spec that needs none', async () => {
  const { world, values, admin, apply } = await openWorld();
  await apply('bees', perNode);
  for (const slot of ['db-1', 'db-2']) await (await world.agent(slot)).serve();
  const before = await world.kinds('bees');
  values.delete('keys/db-2');
  await expect(apply('bees', { ...perNode, more: 'token' })).rejects.toThrow(
    'db-2 cannot get its secret `key`. keys/db-2 is missing.',
  );
  await expect(apply('bees', perNode, 3)).rejects.toThrow('keys/db-3 is missing');
  await expect(admin.addNode({ params, body: { group: 'db' } })).rejects.toThrow('keys/db-3 is missing');
  await expect(admin.redeployNode({ params: { ...params, slot: 'db-2' } })).rejects.toThrow('keys/db-2');
  await expect(admin.startUpdate({ params, body: { nodes: 'db' } })).rejects.toThrow('keys/db-2');
  expect((await apply('bees', perNode)).update).toBeUndefined();
  expect(await world.kinds('bees')).toEqual(before);
});

it('lets two clusters share a secret, unless it is one node’s own', async () => {
  const { apply } = await openWorld();
  const results = await Promise.allSettled([
    apply('bees', { ...perNode, token: 'token' }),
    apply('wasps', perNode),
  ]);
  expect(results).toMatchObject([
    { status: 'fulfilled' },
    { reason: { message: expect.stringContaining('db-1 of the cluster bees uses keys/db-1') } },
  ]);
  await expect(apply('ants', { key: 'alias:keys/db-2' })).rejects.toThrow('db-2 of the cluster bees');
  await apply('ants', { key: 'token' });
});

it('hides passwords from an admin too, also after a rotation and a restart', async () => {
  const { world, values, admin } = await openWorld();
  const env = { PASSWORD: 'plum', MODE: 'gossipsub' };
  const db = { command: 'db plum', count: 1, secrets: perNode, env };
  await admin.applySpec({ params, body: { groups: { db } } });
  const agent = await world.agent('db-1');
  await agent.serve();
  const words = 'gossipsub plum value of keys/db-1';
  const event = {
    kind: 'program-event',
    data: { message: words },
    sequence: 1,
    lamport: 1,
  } as const;
  await agent.report('serving', { tags: { words }, events: [event] });
  const messageFor = async (token: string, isVerbatim: boolean) => {
    const events = await world.client(token).listEvents({ params, isVerbatim });
    return events.find((each) => each.kind === 'program-event')!.data.message;
  };
  expect(await messageFor(ADMIN_TOKEN, false)).toBe('gossipsub [env PASSWORD] [secret key]');
  expect(await messageFor(VIEWER_TOKEN, true)).toBe('[env MODE] [env PASSWORD] [secret key]');
  expect(await admin.getCluster({ params })).toMatchObject({
    spec: { groups: { db } },
    nodes: [{ tags: { words } }],
  });

  Object.assign(world.launcher, { logs: async () => words });
  const logOf = async (isVerbatim: boolean) =>
    (await admin.nodeLogs({ params: { ...params, slot: 'db-1' }, isVerbatim })).text();
  expect([await logOf(false), await logOf(true)]).toEqual(['gossipsub [env PASSWORD] [secret key]', words]);

  values.set('keys/db-1', 'rotated');
  await world.restart();
  expect(await messageFor(VIEWER_TOKEN, false)).toBe('[env MODE] [env PASSWORD] [secret key]');
});

it('stores no text of a program whose replaced secret it no longer knows', async () => {
  const { world, values, admin, apply } = await openWorld();
  await apply('bees', perNode, 1);
  const { launched } = await world.agent('db-1');
  await new FakeAgent(world, launched).serve();
  await world.advance(1_000);
  values.set('keys/db-1', 'rotated');
  await world.restart();
  const agent = new FakeAgent(world, launched);
  const fields = { secretsFingerprint: '0'.repeat(64) };
  await agent.report('serving', { fields });
  await apply('bees', perNode, 1);
  const data = { message: 'value of keys/db-1' };
  await agent.report('serving', {
    fields,
    events: [{ kind: 'program-event', data, sequence: 1, lamport: 1 }],
  });
  const events = await admin.listEvents({ params });
  expect(events.find((each) => each.kind === 'program-event')!.data.message).toContain('skep logs db-1');
});

it('keeps the exact events of a run, which judges them', async () => {
  const { world, admin } = await openWorld();
  const groups = { db: { command: 'db', secrets: { key: 'token' } } };
  await admin.createCluster({ query: { owner: 'run' }, body: { name: 'bees', groups } });
  const agent = await world.agent('db-1');
  await agent.serve();
  const data = { message: 'value of token' };
  await agent.report('serving', { events: [{ kind: 'program-event', data, sequence: 1, lamport: 1 }] });
  const events = await admin.listEvents({ params, isVerbatim: true });
  expect(events.find(({ kind }) => kind === 'program-event')).toMatchObject({ data });
});

it('tells a run the secrets of its own cluster whenever they change, and audits that', async () => {
  const { world, values, admin, apply } = await openWorld();
  await apply('bees', perNode, 1);
  await admin.applySpec({
    params: { cluster: 'wasps' },
    body: { groups: { app: { command: 'app', secrets: { key: 'token' } } } },
  });
  const secretsOf = (...texts: string[]) =>
    texts.map((text) => ({ kind: 'secret', name: 'key', value: btoa(text) }));
  const { version, secrets } = await admin.listKnownSecrets({ params });
  expect(secrets).toEqual(secretsOf('value of keys/db-1'));
  const again = () => admin.listKnownSecrets({ params, query: { version } });
  expect(await again()).toEqual({ version, secrets: [] });
  await (await world.agent('db-1')).serve();
  values.set('keys/db-1', 'rotated');
  await admin.redeployNode({ params: { ...params, slot: 'db-1' } });
  expect((await again()).secrets).toEqual(secretsOf('value of keys/db-1', 'rotated'));
  await world.restart();
  expect((await again()).secrets).toEqual(secretsOf('rotated'));
  const entries = await admin.listAudit({});
  expect(entries.filter(({ action }) => action === 'listKnownSecrets')).toHaveLength(3);
});
