/** A user's own CDK app, in an account without CodeBuild. The steps depend on their order. */
import { execFile } from 'node:child_process';
import { symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { createNodeHost } from '@skep/host/node';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { type EmulatedUser, emulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import { root } from '../../tools/current-build.ts';
import { BASE_IMAGE } from '../containers/image.ts';
import { DeployedCluster } from './deployed-cluster.ts';

const STEP_MS = 900_000;
const LINES = 1_500;
const host = createNodeHost();
let user: EmulatedUser;
let stack: DeployedCluster;

/** Rejects with the CDK's output if it fails. */
function cdk(command: string, id: string, more: object = {}) {
  const cwd = user.environment.HOME!;
  // This stays below the rate at which Skep drops lines.
  const db = {
    command: `for i in $(seq ${LINES}); do printf 'line %s %01000d\\n' $i 0; sleep 0.02; done; exec sleep 1d`,
  };
  const props = {
    localBuild: true,
    baseImage: BASE_IMAGE,
    cluster: { name: 'store', groups: { db } },
    ...more,
  };
  writeFileSync(
    join(cwd, 'app.mjs'),
    `import { Cluster } from '@skep/infra';
    import { App, Stack, aws_ec2 } from 'aws-cdk-lib';
    const stack = new Stack(new App(), 'Shop');
    const machineImage = aws_ec2.MachineImage.fromSsmParameter(stack.node.getContext('amiParameter'));
    new Cluster(stack, '${id}', { machineImage, cidr: stack.node.getContext('cidr'), ...${JSON.stringify(props)} });`,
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
    env: { ...process.env, ...user.environment, CI: 'false' },
  });
}
const deploy = (id: string, more?: object) => cdk('deploy --require-approval never', id, more);

beforeAll(async () => {
  user = await emulatedUser();
  symlinkSync(join(root, 'node_modules'), join(user.environment.HOME!, 'node_modules'));
  await user.bootstrap();
  await deploy('Nodes');
  stack = await DeployedCluster.of(user, host, 'Shop');
}, STEP_MS);
afterEach(() => expect(user.account.front.permissions.denials.splice(0)).toEqual([]));
afterAll(async () => {
  await host.close();
  expect((await user?.stop()) ?? []).toEqual([]);
}, STEP_MS);

describe('an app with localBuild', { timeout: STEP_MS }, () => {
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

  it('still has the whole log of its program', async () => {
    const read = () =>
      stack.api.nodeLogs({ params: { cluster: 'store', slot: 'db-1' }, query: { tailBytes: 4_000_000 } });
    await expect
      .poll(async () => (await (await read()).text()).match(/line \d+ /g)?.length, { timeout: 120_000 })
      .toBe(LINES);
  });

  it('leaves nothing after cdk destroy', async () => {
    await cdk('destroy --force', 'Nodes');
    expect(user.machines()).toEqual([]);
    await expect.poll(() => stack.resources()).toEqual([]);
  });
});
