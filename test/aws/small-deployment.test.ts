/** The gate's deployment on an emulated account (see README.md). */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createNodeHost } from '@skep/host/node';
import { runCli } from 'skep/testing';
import { expect, it, onTestFinished } from 'vitest';
import * as z from 'zod';
import { emulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import { BASE_IMAGE } from '../containers/image.ts';
import { DeployedCluster } from './deployed-cluster.ts';

/** In lower case, this is also the name of the cluster. */
const STACK = 'Hive';

it('deploys, replaces a killed leader, keeps data through a second deployment and destroys', {
  timeout: 900_000,
}, async () => {
  const host = createNodeHost();
  const user = await emulatedUser();
  onTestFinished(async () => {
    await host.close();
    expect(await user.stop()).toEqual([]);
  });
  const aws = async (...args: string[]) => {
    const { code, stdout, stderr } = await runCli(
      ['aws', ...args, '--stack', STACK, '--yes'],
      user.state,
      user.environment,
    );
    expect(code, stdout + stderr).toBe(0);
  };

  await user.bootstrap();
  const spec = join(user.environment.HOME!, 'cluster.yaml');
  async function deployVersion(version: number): Promise<void> {
    writeFileSync(
      join(user.environment.HOME!, 'app/Dockerfile'),
      `FROM ${BASE_IMAGE}\nENV VERSION=${version}\n`,
    );
    await aws('deploy', spec, ...user.settings);
    expect(user.machines()).toHaveLength(4);
  }
  const command = 'printf $VERSION >>$SKEP_DATA/versions; echo ready; exec sleep 1d';
  const app = { build: 'app', disk: '1GiB', command, ready: { log: 'ready' }, minReady: '1s' };
  writeFileSync(spec, JSON.stringify({ bootstrap: 3, groups: { app } }));
  mkdirSync(join(user.environment.HOME!, 'app'));
  await deployVersion(1);

  const cluster = await DeployedCluster.of(user, host, STACK);
  const leader = await cluster.until('a leader', () => cluster.leader());
  const killed = cluster.instanceOf(leader)!;
  await cluster.cutPower(killed);
  await cluster.replacement(leader);
  const nextLeader = await cluster.until('a new leader', () => cluster.leader());
  expect(nextLeader.term).toBeGreaterThan(leader.term);
  expect(user.machines()).toHaveLength(4);
  expect(user.machines()).not.toContain(killed.instanceId);

  await cluster.api.rotateToken({ params: { tokenName: 'admin' }, body: {} });
  const rotated = await DeployedCluster.of(user, host, STACK);
  expect(await rotated.api.getSession({})).toMatchObject({ name: 'admin' });
  // A deployment repeats its order for each minute that it waits, so it may leave several entries.
  const countApplied = async ({ api }: DeployedCluster) =>
    (await api.listAudit({ query: { by: `stack ${STACK}` } })).filter(({ action }) => action === 'applySpec')
      .length;
  const appliedByFirst = await countApplied(rotated);
  expect(appliedByFirst).toBeGreaterThan(0);
  await cluster.setAdminSecret('a-token-that-the-owner-of-the-stack-has-chosen');
  const expectRevoked = expect.poll(() => rotated.api.getSession({}).catch(String), {
    timeout: 60_000,
    interval: 1_000,
  });
  await Promise.all([deployVersion(2), expectRevoked.toContain('unknown token')]);
  expect(await countApplied(await DeployedCluster.of(user, host, STACK))).toBeGreaterThan(appliedByFirst);
  const script = { source: 'test $SKEP_SLOT != app-1 || test $(cat $SKEP_DATA/versions) = 12' };
  const answer = await cluster.invoke(
    cluster.outputs.RunTestsFunction!,
    { cluster: 'hive', script },
    z.unknown(),
  );
  expect(answer, JSON.stringify(answer)).toMatchObject({
    ok: true,
    // A new image keeps the instance.
    results: expect.arrayContaining([expect.objectContaining({ slot: 'app-1', generation: 1 })]),
  });

  await aws('destroy', '--delete-disks');
  expect(user.machines()).toEqual([]);
  expect(user.controlInstance()).toBeUndefined();
  expect(user.account.front.volumes.all()).toEqual([]);
  expect(await cluster.resources()).toEqual([]);

  const { callers, denials } = user.account.front.permissions;
  expect(denials).toEqual([]);
  for (const name of ['Deploy', 'Teardown', 'Lifecycle', 'ControlPlane', 'Fleet'])
    expect([...callers].join()).toContain(`${name}Role`);
});
