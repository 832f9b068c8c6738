/** A user's own CDK app, in an account without CodeBuild. The steps depend on their order. */
import { execFile } from 'node:child_process';
import { symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import {
  CloudWatchLogsClient,
  CreateLogStreamCommand,
  FilterLogEventsCommand,
  PutLogEventsCommand,
} from '@aws-sdk/client-cloudwatch-logs';
import { ReapAnswer } from '@skep/contract';
import { createNodeHost } from '@skep/host/node';
import { afterAll, describe, expect, it } from 'vitest';
import { machineLogStream } from '../../lambdas/src/machine-log.ts';
import { clientOf, type EmulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import { root } from '../../tools/current-build.ts';
import { COUNTER } from '../cli/kept-data.ts';
import { BASE_IMAGE } from '../containers/image.ts';
import { DeployedCluster } from './deployed-cluster.ts';
import { endAtFirstFailure, STEP_MS, useAccount } from './open-account.ts';

const host = createNodeHost();
let user: EmulatedUser;
let stack: DeployedCluster;

/** Rejects with the CDK's output if it fails. With an empty `id`, the stack has no cluster. */
function cdk(command: string, id: string, more: object = {}) {
  const cwd = user.environment.HOME!;
  const db = { command: COUNTER, ready: { log: 'starts' } };
  const props = {
    localBuild: true,
    removalPolicy: 'destroy',
    baseImage: BASE_IMAGE,
    cluster: { name: 'store', groups: { db } },
    ...more,
  };
  writeFileSync(
    join(cwd, 'app.mjs'),
    `import { Cluster } from '@skep/infra';
    import * as ec2 from 'aws-cdk-lib/aws-ec2';
    import * as sqs from 'aws-cdk-lib/aws-sqs';
    import { App, Stack } from 'aws-cdk-lib/core';
    const stack = new Stack(new App(), 'Shop');
    const machineImage = ec2.MachineImage.fromSsmParameter(stack.node.getContext('amiParameter'));
    new sqs.Queue(stack, 'Orders');
    if ('${id}') new Cluster(stack, '${id}', { machineImage, cidr: stack.node.getContext('cidr'), ...${JSON.stringify(props)} });`,
  );
  const args = [
    ...command.split(' '),
    '--no-notices',
    '--app',
    `${process.execPath} app.mjs`,
    ...user.context,
  ];
  return promisify(execFile)(process.execPath, ['node_modules/aws-cdk/bin/cdk', ...args], {
    cwd,
    env: { ...process.env, ...user.environment, CI: 'false', CDK_VALIDATION: 'false' },
  });
}
const deploy = (id: string, more?: object) => cdk('deploy --require-approval never', id, more);

useAccount(async (opened) => {
  user = opened;
  symlinkSync(join(root, 'node_modules'), join(user.environment.HOME!, 'node_modules'));
  await deploy('Nodes');
  stack = await DeployedCluster.of(user, host, 'Shop');
});
afterAll(() => host.close());

describe('an app with localBuild', { timeout: STEP_MS }, () => {
  endAtFirstFailure();

  it.each([
    ['Database', {}, 'would replace the construct Nodes'],
    ['Database', { deploymentName: 'Other' }, 'would replace the construct Nodes'],
    ['Nodes', { cluster: false }, "the property replace: 'store'"],
  ])('refuses the id %s with %j, and keeps its cluster', async (id, props, reason) => {
    const before = user.machines();
    await expect(deploy(id, props)).rejects.toThrow(reason);
    expect(user.machines()).toEqual(before);
    expect(await stack.api.listNodes({ params: { cluster: 'store' } })).toMatchObject([
      { health: 'healthy', program: { starts: 1 } },
    ]);
  });

  it('still has its log group, and reads a log of several pages', async () => {
    // The emulator has no awslogs driver, so this test writes the stream.
    const logs = new CloudWatchLogsClient(clientOf(user));
    const params = { cluster: 'store', slot: 'db-1' };
    const { uid: clusterUid } = await stack.api.getCluster({ params });
    const stream = {
      logGroupName: '/skep/Shop',
      logStreamName: machineLogStream({ clusterUid, slot: 'db-1', generation: 1, attempt: 1 }),
    };
    await logs.send(new CreateLogStreamCommand(stream));
    const lines = Array.from({ length: 25_000 }, (_, at) => String(at).padStart(99, '.'));
    for (let at = 0; at < lines.length; at += 5_000) {
      const logEvents = lines.slice(at, at + 5_000).map((message) => ({ message, timestamp: Date.now() }));
      await logs.send(new PutLogEventsCommand({ ...stream, logEvents }));
    }
    for (const tailBytes of [1_500_000, 4_000_000]) {
      const text = await (await stack.api.nodeLogs({ params, query: { tailBytes } })).text();
      const expected = `${lines.join('\n')}\n`.slice(-tailBytes);
      expect([text.length, text === expected]).toEqual([expected.length, true]);
    }
  });

  it('uses its disks again after an expiry', async () => {
    const startedMs = Date.now();
    await deploy('Nodes', { expiresAt: '2100-01-01T00:00:00Z' });
    // The next deployment must end before this time.
    await deploy('Nodes', { expiresAt: new Date(Date.now() + 2 * (Date.now() - startedMs)).toISOString() });
    async function reap() {
      await stack.invoke(stack.outputs.ReapFunction!, {}, ReapAnswer);
      return [user.machines(), user.controlInstance()];
    }
    await expect.poll(reap, { timeout: STEP_MS, interval: 5_000 }).toEqual([[], undefined]);
    await reap();
    await deploy('Nodes');
    expect(await stack.api.listNodes({ params: { cluster: 'store' } })).toMatchObject([
      { generation: 2, health: 'healthy', tags: { starts: 'xx' } },
    ]);
  });

  it('leaves nothing after cdk destroy, with the policy DESTROY', async () => {
    await cdk('destroy --force', 'Nodes');
    expect([user.machines(), user.account.front.volumes.all()]).toEqual([[], []]);
    await expect.poll(() => stack.resources()).toEqual([]);
  });

  it('keeps the disks if an update drops the construct, and logs their ids', async () => {
    await deploy('Nodes');
    const [{ volumeId } = { volumeId: 'none' }] = user.account.front.volumes.all();
    await deploy('');
    expect([user.machines(), user.account.front.volumes.all()]).toMatchObject([[], [{ volumeId }]]);
    const request = new FilterLogEventsCommand({
      logGroupName: '/skep/Shop',
      logStreamNamePrefix: 'kept-disks',
    });
    const { events } = await new CloudWatchLogsClient(clientOf(user)).send(request);
    expect(JSON.stringify(events)).toContain(`db-1 (${volumeId})`);
  });
});
