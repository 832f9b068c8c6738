import { type Endpoint, type EndpointName, endpoints, tokenRoles } from '@skep/contract';
import { examples, parameterExamples } from '@skep/contract/openapi/examples';
import { describe, expect, it } from 'vitest';
import { ADMIN_TOKEN, createWorld } from '../testing/world.ts';

/** All that is not a plain GET, and that is open to more than the admin. A longer list is a decision about security. */
const rights = {
  viewer: [],
  operator: [
    'cancelOperations',
    'cancelUpdate',
    'createSignInCode',
    'listAudit',
    'listWarnings',
    'redeployNode',
    'restartNodes',
    'signOut',
    'startNode',
    'startUpdate',
    'stopNode',
  ],
};
/** These GETs return secrets, files or the output of builds. */
const adminReads = [
  'copyFromNode',
  'getBuild',
  'getBuildLog',
  'getCopy',
  'getViewerToken',
  'hasPack',
  'listBlocked',
  'listDownloadFiles',
  'listKnownSecrets',
  'listTokens',
];
const all = Object.entries(endpoints) as [EndpointName, Endpoint][];

function isAllowed(role: string, name: string, { access, method }: Endpoint): boolean {
  if (access === 'agent') return false;
  if (role === 'admin' || rights[role as 'operator'].includes(name)) return true;
  return method === 'GET' && !adminReads.includes(name) && !rights.operator.includes(name);
}

describe.each(tokenRoles)('a token with the role %s', (role) => {
  it('passes the check of exactly the endpoints of its role', async () => {
    const world = await createWorld();
    const { token } = await world.client(ADMIN_TOKEN).createToken({ body: { name: 'bob', role } });
    const wrong = [];
    for (const [name, endpoint] of all.filter(
      ([, { access }]) => access !== 'anyone' && access !== 'joiner',
    )) {
      const path = endpoint.path.replace(/\{(\w+)\}/g, (_, key) => String(parameterExamples[key as 'slot']));
      const { body } = examples[name] as { body?: unknown };
      const answer = world.request(endpoint.method, path, { token, body: JSON.stringify(body) });
      const [response] = await Promise.all([answer, world.advance(15_000)]);
      await response.body?.cancel();
      const expected = isAllowed(role, name, endpoint);
      if (response.status === 401 || (response.status !== 403) !== expected)
        wrong.push(`${name} ${response.status}`);
    }
    expect(wrong).toEqual([]);
  });
});

it('lets an operator redeploy a node only with its disk', async () => {
  const world = await createWorld();
  Object.assign(world.launcher, { abilities: { runsPrograms: true } });
  const admin = world.client(ADMIN_TOKEN);
  await admin.createCluster({ body: { name: 'bees', groups: { db: { command: 'db' } } } });
  await (await world.agent('db-1')).serve();
  const operator = world.client((await admin.createToken({ body: { name: 'bob', role: 'operator' } })).token);
  const params = { cluster: 'bees', slot: 'db-1' };
  const refusal = 'The token bob has the role operator, but emptyDisk needs the role admin.';
  await expect(operator.redeployNode({ params, query: { emptyDisk: 'true' } })).rejects.toThrow(refusal);
  await expect(operator.startUpdate({ params, body: { nodes: 'db', emptyDisk: true } })).rejects.toThrow(
    refusal,
  );
  expect(await operator.redeployNode({ params, query: { emptyDisk: 'false' } })).toMatchObject({
    slot: 'db-1',
  });
});

it('signs a browser in with the role of the token that made the link', async () => {
  const world = await createWorld();
  const { token } = await world.client(ADMIN_TOKEN).createToken({ body: { name: 'bob', role: 'operator' } });
  const body = await world.client(token).createSignInCode({});
  const session = await world.client(token).signIn({ body });
  expect(await world.client(session.token).getSession({})).toMatchObject({ name: 'bob', role: 'operator' });
});
