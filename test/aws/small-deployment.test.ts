/** The gate's deployment on an emulated account (see README.md). */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createNodeHost } from '@skep/host/node';
import { runCli } from 'skep/testing';
import { expect, it, onTestFinished } from 'vitest';
import { emulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import { DeployedCluster } from './deployed-cluster.ts';

/** In lower case, this is also the name of the cluster. */
const STACK = 'Hive';

it('deploys, replaces a killed leader and destroys, within its permissions', {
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
  writeFileSync(spec, '{ bootstrap: 3, peers: 0 }');
  await aws('deploy', spec, ...user.context);
  expect(user.machines()).toHaveLength(3);

  const cluster = await DeployedCluster.of(user, host, STACK);
  const leader = await cluster.until('a leader', () => cluster.leader());
  const killed = cluster.instanceOf(leader)!;
  await cluster.cutPower(killed);
  await cluster.replacement(leader);
  const nextLeader = await cluster.until('a new leader', () => cluster.leader());
  expect(nextLeader.term).toBeGreaterThan(leader.term);
  expect(user.machines()).toHaveLength(3);
  expect(user.machines()).not.toContain(killed.instanceId);

  await aws('destroy');
  expect(user.machines()).toEqual([]);
  expect(user.controlInstance()).toBeUndefined();
  expect(await cluster.resources()).toEqual([]);

  const { callers, denials } = user.account.front.permissions;
  expect(denials).toEqual([]);
  for (const name of ['Deploy', 'Teardown', 'Lifecycle', 'ControlPlane', 'Fleet'])
    expect([...callers].join()).toContain(`${name}Role`);
});
