import type { AuditEntry } from '@skep/contract';
import { describeRequest } from '@skep/contract';
import { expect, it, vi } from 'vitest';
import { StoreError } from '../ports/store.ts';
import { ADMIN_TOKEN, createWorld, VIEWER_TOKEN } from '../testing/world.ts';
import { surplusOf } from './audit-entries.ts';

const params = { cluster: 'bees', slot: 'db-1' };
const command = ['sh', '-c', 'login hunter2'];
const lineOf = (entry: AuditEntry) =>
  [entry.by, describeRequest(entry), entry.refusal].filter(Boolean).join(' | ');

async function openWorld() {
  const logged: AuditEntry[] = [];
  const world = await createWorld(1, { onAudit: (entry) => logged.push(entry) });
  Object.assign(world.launcher, { abilities: { runsPrograms: true } });
  const admin = world.client(ADMIN_TOKEN);
  const body = { groups: { db: { command: 'db', env: { PASSWORD: 'hunter2' } } } };
  await world.client(world.api.ownToken('stack Hive', true)).applySpec({ params, body });
  await admin.applySpec({ params, body, query: { dryRun: 'true' } });
  await (await world.agent('db-1')).serve();
  const { token } = await admin.createToken({ body: { name: 'bob', role: 'operator' } });
  return { world, admin, token, bob: world.client(token), logged };
}

it('records who has changed something, entered a node or was refused, and no read', async () => {
  const { world, admin, token, bob } = await openWorld();
  await bob.listNodes({ params });
  await bob.stopNode({ params });
  await bob.startNode({ params: { ...params, slot: 'db-9' } }).catch(() => undefined);
  await bob.redeployNode({ params, query: { emptyDisk: 'true' } }).catch(() => undefined);
  await bob.deleteCluster({ params, query: { deleteDisks: 'true' } }).catch(() => undefined);
  await admin.recordExec({ params, body: { program: 'login', command } });
  await admin.recordTunnel({ params, body: { port: 80 } });
  void admin.copyFromNode({ params, query: { path: 'keys/node.key' } }).catch(() => undefined);
  await world.advance(10);
  await world.client(world.api.ownToken('a study', false)).startNode({ params });
  await admin.revokeToken({ params: { tokenName: 'bob' } });
  for (const each of [token, 'a-guess']) await world.request('GET', '/v1/clusters', { token: each });
  await world.restart();
  expect((await admin.listAudit({})).map(lineOf)).toEqual([
    'stack Hive | apply spec',
    'admin | create token bob (role=operator)',
    'bob | stop node db-1',
    'bob | start node db-9 | node-not-found',
    'bob | redeploy node db-1 (emptyDisk) | forbidden',
    'bob | delete cluster (deleteDisks) | forbidden',
    'admin | exec db-1: sh -c "login hunter2"',
    'admin | port-forward db-1 (port=80)',
    'admin | cp from db-1: keys/node.key',
    'admin | revoke token bob',
    'bob | list clusters | unauthorized',
    'list clusters | unauthorized',
  ]);
  const query = { by: 'bob', cluster: 'bees', refused: 'true', limit: 1 } as const;
  expect((await admin.listAudit({ query })).map(({ action }) => action)).toEqual(['deleteCluster']);
});

it('shows commands and paths only to an admin, and never to the log or the events', async () => {
  const { world, admin, bob, logged } = await openWorld();
  void admin.runCommand({ params, body: { command } }).catch(() => undefined);
  void admin.copyFromNode({ params, query: { path: 'hunter2' } }).catch(() => undefined);
  await world.advance(10);
  expect(JSON.stringify(await admin.listAudit({})).match(/hunter2/g)).toHaveLength(2);
  expect(await bob.listAudit({})).toEqual(logged);
  expect(JSON.stringify([logged, await bob.listEvents({ params })])).not.toContain('hunter2');
  await expect(world.client(VIEWER_TOKEN).listAudit({})).rejects.toMatchObject({ status: 403 });
});

it('writes few entries for a flood of refusals, and counts the others', async () => {
  const { world, admin, bob } = await openWorld();
  const guess = () => world.request('GET', '/v1/clusters', { token: 'a-guess' });
  for (let count = 0; count < 1_000; count++) await guess();
  await bob.killNode({ params }).catch(() => undefined);
  await world.advance(60_000);
  await guess();
  const refusals = await admin.listAudit({ query: { refused: 'true' } });
  expect(refusals).toHaveLength(102);
  expect(refusals.slice(-2)).toMatchObject([{ by: 'bob' }, { skipped: 900 }]);
});

it('deletes old entries from the store', async () => {
  const { admin, bob } = await openWorld();
  for (let count = 0; count < 1_300; count++)
    await bob.stopNode({ params: { ...params, slot: `db-${count + 2}` } }).catch(() => undefined);
  const entries = await admin.listAudit({ query: { limit: 20_000 } });
  expect(entries.length).toBeLessThan(1_110);
  expect([entries[0]!.by, entries.at(-1)!.target]).toEqual(['stack Hive', 'db-1301']);
});

it('lets no flood remove the entries of others, or a different request of the same caller', () => {
  let atMs = 0;
  const entry = (by: string, target: string, refusal?: string) => ({
    atMs: atMs++,
    by,
    action: 'stopNode',
    target,
    refusal,
  });
  const kept = [entry('alice', 'db-1'), entry('bob', 'db-1'), entry('bob', 'db-1', 'forbidden')];
  const floods = [
    Array.from({ length: 200 }, () => entry('bob', 'db-2')),
    Array.from({ length: 200 }, (_, index) => entry('eve', `db-${index}`)),
    Array.from({ length: 200 }, (_, index) => entry('eve', `db-${index}`, 'forbidden')),
  ];
  const entries = [...kept, ...floods.flat()];
  const surplus = surplusOf(entries, { accepted: 50, refused: 10 });
  expect(entries.length - surplus.length).toBe(60);
  for (const each of [...kept, ...floods.map((flood) => flood.at(-1))]) expect(surplus).not.toContain(each);
});

it('logs an entry that the store cannot take, and still lets the request through', async () => {
  const { world, admin } = await openWorld();
  vi.spyOn(world.store, 'commit').mockRejectedValue(new StoreError('the disk is full'));
  await admin.recordExec({ params, body: { program: 'login', command } });
  expect(world.errors).toEqual([expect.stringMatching(/lacks the entry .*"by":"admin"}: the disk is full/)]);
  expect(world.errors[0]).not.toContain('hunter2');
});
