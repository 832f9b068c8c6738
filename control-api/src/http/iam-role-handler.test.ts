import { runnerAbilities } from '@skep/contract';
import { expect, it } from 'vitest';
import { ADMIN_TOKEN, createWorld, VIEWER_TOKEN } from '../testing/world.ts';

const params = { cluster: 'bees' };
const withRole = (arn: string) => ({ command: 'app', iamRole: { arn, region: 'eu-north-1' } });
const groups = { db: withRole('of-db'), web: withRole('of-web'), plain: { command: 'app' } };

async function openWorld(abilities: object = { hasIamRoles: true }) {
  const world = await createWorld(1);
  Object.assign(world.launcher, {
    abilities: { runsPrograms: true, ...abilities },
    async assumeRole(arn: string, session: string) {
      return { AccessKeyId: arn, SecretAccessKey: 'planted', Token: session, Expiration: 'later' };
    },
    serviceAccountRefusal: async (name: string) => (name === 'skep' ? 'That belongs to Skep.' : undefined),
  });
  return { world, admin: world.client(ADMIN_TOKEN) };
}

async function openStack() {
  const { world, admin } = await openWorld();
  await admin.applySpec({ params, query: { owner: 'stack' }, body: { groups } });
  const clientOf = async (slot: string) => {
    const agent = await world.agent(slot);
    await agent.serve();
    return agent.client;
  };
  return {
    world,
    admin,
    db: await clientOf('db-1'),
    web: await clientOf('web-1'),
    plain: await clientOf('plain-1'),
  };
}

it('gives credentials only to the current machine of a node, and only those of its group', async () => {
  const { world, admin, db, web, plain } = await openStack();
  expect(await db.getRoleCredentials({ params })).toMatchObject({ AccessKeyId: 'of-db', Token: 'db-1@1' });
  expect(await web.getRoleCredentials({ params })).toMatchObject({ AccessKeyId: 'of-web', Token: 'web-1@1' });
  await expect(plain.getRoleCredentials({ params })).rejects.toThrow('Its group has no IAM role');
  for (const token of [ADMIN_TOKEN, VIEWER_TOKEN])
    await expect(world.client(token).getRoleCredentials({ params })).rejects.toMatchObject({ status: 403 });
  await admin.redeployNode({ params: { ...params, slot: 'db-1' } });
  await expect(db.getRoleCredentials({ params })).rejects.toMatchObject({ status: 410 });
});

it('limits the calls of one node to STS, and still serves the others', async () => {
  const { db, web } = await openStack();
  for (let count = 0; count < 10; count++) await db.getRoleCredentials({ params });
  await expect(db.getRoleCredentials({ params })).rejects.toMatchObject({ status: 429 });
  expect(await web.getRoleCredentials({ params })).toMatchObject({ AccessKeyId: 'of-web' });
});

it('tells a node why STS has refused', async () => {
  const { world, db } = await openStack();
  Object.assign(world.launcher, { assumeRole: () => Promise.reject(new Error('STS is away.')) });
  await expect(db.getRoleCredentials({ params })).rejects.toThrow(
    'db-1 cannot get AWS credentials. STS is away.',
  );
});

it('plans a restart of only the group that gets a role', async () => {
  const { admin } = await openStack();
  const body = { groups: { ...groups, plain: withRole('of-plain') } };
  const { plan } = await admin.applySpec({ params, query: { owner: 'stack', dryRun: 'true' }, body });
  expect([...plan.restart, ...plan.replace]).toMatchObject([
    { slot: 'plain-1', parts: expect.arrayContaining(['iamRole']) },
  ]);
});

it('refuses a role in a cluster that no stack owns', async () => {
  const { admin } = await openWorld();
  for (const query of [{}, { owner: 'run' as const }])
    await expect(admin.applySpec({ params, query, body: { groups } })).rejects.toThrow(
      'groups.db.iamRole: Only a stack can give a group a role',
    );
});

it('accepts a service account only on Kubernetes, and only if the launcher does', async () => {
  const body = (serviceAccount: string) => ({ groups: { db: { command: 'app', serviceAccount } } });
  const onAws = await openWorld(runnerAbilities.aws);
  await expect(onAws.admin.applySpec({ params, body: body('backup') })).rejects.toThrow(
    'Use the kubernetes runner',
  );
  const { world, admin } = await openWorld({ hasServiceAccounts: true });
  await expect(admin.applySpec({ params, body: body('skep') })).rejects.toThrow('That belongs to Skep.');
  await admin.applySpec({ params, body: body('backup') });
  expect((await world.agent('db-1')).launched.config.serviceAccount).toBe('backup');
});
