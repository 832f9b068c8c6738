/** Changes a deployed stack, and counts its clusters and instances after each step. The steps depend on their order. */
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { ENDLESS_ORPHAN_MS, StandUpAnswer, TeardownAnswer } from '@skep/contract';
import { createNodeHost } from '@skep/host/node';
import { runCli } from 'skep/testing';
import { afterAll, describe, expect, it, vi } from 'vitest';
import type { EmulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import { root } from '../../tools/current-build.ts';
import { DeployedCluster } from './deployed-cluster.ts';
import { endAtFirstFailure, STEP_MS, useAccount } from './open-account.ts';

const oneNode = { bootstrap: 1, peers: 0 };
const host = createNodeHost();
let user: EmulatedUser;
let stack: DeployedCluster;
let instanceFromRest: string;

function writeFile(content: object): string {
  const path = join(user.environment.HOME!, 'input.json');
  writeFileSync(path, JSON.stringify(content));
  return path;
}

/** Rejects with the CDK's output if it fails. */
function cdk(...args: string[]) {
  const options = [...user.context, '--output', join(user.environment.HOME!, 'assembly')];
  const env = { ...process.env, ...user.environment, CI: 'false', CDK_VALIDATION: 'false' };
  return promisify(execFile)(process.execPath, ['node_modules/aws-cdk/bin/cdk', ...args, ...options], {
    cwd: root,
    env,
  });
}

const deploy = (...context: string[]) =>
  cdk('deploy', '--require-approval', 'never', ...context.flatMap((each) => ['-c', each]));
const spec = (name: string, peers = 0) => `spec=${writeFile({ ...oneNode, name, peers })}`;
const clusters = () => stack.api.listClusters({ query: {} });
const standUp = (name: string) =>
  stack.invoke(
    stack.outputs.DeployFunction!,
    { action: 'stand-up', spec: { ...oneNode, name } },
    StandUpAnswer,
  );

/** Waits until exactly these clusters exist, each with one serving node on one instance. */
async function expectClusters(...names: string[]): Promise<void> {
  const observe = async () => ({
    clusters: (await clusters())
      .map(({ name, state, nodes }) => `${name} ${state} ${nodes.map((node) => node.state)}`)
      .sort(),
    instances: user.machines().length,
  });
  const expected = {
    clusters: names.map((name) => `${name} active serving`).sort(),
    instances: names.length,
  };
  await vi.waitFor(async () => expect(await observe()).toEqual(expected), {
    timeout: 120_000,
    interval: 500,
  });
}

useAccount(async (opened) => {
  user = opened;
  await deploy(spec('first'));
  stack = await DeployedCluster.of(user, host, 'Skep');
  await stack.api.createCluster({ body: { ...oneNode, name: 'rest' } });
  await expectClusters('first', 'rest');
  instanceFromRest = user.machines()[1]!;
});
afterAll(() => host.close());

describe('a deployed stack', { timeout: STEP_MS }, () => {
  endAtFirstFailure();

  it('refuses a forgotten spec, and the name of a cluster from REST', async () => {
    const before = user.machines();
    const { stderr } = await deploy().catch((error) => error);
    // After the reason, the CDK adds only a link to the log and a hint about CloudTrail.
    expect(stderr).toMatch(/Logs from \S+\n.*add -c replace=first\. Its disks .*\n.*\n\s*.*\s*$/);
    expect(stderr).not.toContain('Source Location');
    expect(stderr).not.toContain('reserved context key');
    await expect(deploy(spec('rest'), 'replace=first')).rejects.toThrow('this stack did not create it');
    await expectClusters('first', 'rest');
    expect(user.machines()).toEqual(before);
  });

  it('refuses a field that a running cluster cannot change, before it replaces the control API', async () => {
    const control = user.controlInstance()!.instanceId;
    const changed = writeFile({ ...oneNode, name: 'first', grace: '9s' });
    await expect(deploy(`spec=${changed}`, 'controlInstanceType=t3.medium')).rejects.toThrow(
      'cannot change grace',
    );
    expect(user.controlInstance()!.instanceId).toBe(control);
  });

  it('deletes only the new cluster in a rollback', async () => {
    const before = user.machines();
    // The bootstrap node starts, but the peer cannot, with or without a fleet.
    const noPeers = {
      Effect: 'Deny',
      Action: 'ec2:RunInstances',
      Resource: '*',
      Condition: { StringEquals: { 'aws:RequestTag/skep:group': 'others' } },
    };
    const update = () => deploy(spec('second', 1), 'replace=first');
    await expect(
      stack.withChangedPolicy(
        stack.outputs.DeployFunction!,
        (statements) => [...statements, noPeers],
        update,
      ),
    ).rejects.toThrow('peer-1@1 could not be launched');
    expect(user.account.front.permissions.denials.splice(0).join()).toContain('ec2:RunInstances');
    await expectClusters('first', 'rest');
    expect(user.machines()).toEqual(before);
  });

  it('deletes only the replaced cluster, and waits for a new control API', async () => {
    const control = user.controlInstance()!.instanceId;
    await deploy(spec('second'), 'replace=first', 'controlInstanceType=t3.medium');
    expect(user.machines()).toEqual([instanceFromRest, expect.any(String)]);
    expect(user.controlInstance()!.instanceId).not.toBe(control);
    await expectClusters('second', 'rest');
  });

  it('lets the nodes of all clusters outlive the control API', async () => {
    await standUp('called');
    expect((await clusters()).map(({ orphanMs }) => orphanMs)).toEqual(Array(3).fill(ENDLESS_ORPHAN_MS));
  });

  it('tears down all clusters for good while the control API is down, and frees their names', async () => {
    const answer = await stack.whileFrozen(user.controlInstance()!, () =>
      stack.invoke(stack.outputs.TeardownFunction!, { scope: 'cluster' }, TeardownAnswer),
    );
    expect([answer.state, user.machines()]).toEqual(['gone', []]);
    expect(await standUp('called')).toMatchObject({ complete: true });
    await expectClusters('called');
    await stack.api.createCluster({ body: { ...oneNode, name: 'rest' } });
    await expectClusters('called', 'rest');
  });

  it('gets the declared cluster back with a new expiry time', async () => {
    await deploy(spec('second'), 'expiresAt=2100-01-01T00:00:00Z', 'unset=controlInstanceType');
    await expectClusters('second', 'called', 'rest');
  });

  it('refuses a forgotten expiry time', async () => {
    await expect(deploy(spec('second', 1))).rejects.toThrow('unset=expiresAt');
    await expectClusters('second', 'called', 'rest');
  });

  it('removes the declared cluster through skep aws deploy', async () => {
    const args = ['aws', 'deploy', '--yes', '--set', 'cluster=false', ...user.settings];
    const { code, stderr } = await runCli(args, user.state, user.environment);
    expect({ code, stderr }).toEqual({
      code: 0,
      stderr: expect.stringContaining('This deletes second.'),
    });
    await expectClusters('called', 'rest');
  });

  it('removes every cluster in a destroy', async () => {
    await cdk('destroy', '--force');
    expect(user.machines()).toEqual([]);
    expect(await stack.resources()).toEqual([]);
  });
});
