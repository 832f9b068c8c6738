/** Deploys changed code to a running cluster on an emulated account (see README.md). The steps depend on their order. */
import { hash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type NodeView, UpdateView } from '@skep/contract';
import { createNodeHost } from '@skep/host/node';
import { afterAll, describe, expect, it, vi } from 'vitest';
import type { EmulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import { DeployedCluster } from './deployed-cluster.ts';
import { endAtFirstFailure, STEP_MS, useAccount } from './open-account.ts';
import { SourceCopy } from './source-copy.ts';

const STACK = 'Hive';
const FILE = '/usr/bin/bash';
const NEW_LINE = "console.log('This is the new line.');";
const host = createNodeHost();
let user: EmulatedUser;
let source: SourceCopy;
let cluster: DeployedCluster;

function deploy() {
  const spec = join(user.environment.HOME!, 'cluster.yaml');
  writeFileSync(spec, '{ bootstrap: 3, index: 1, peers: 1 }');
  // As in `npm run aws:local`, only the CDK reads these settings. The plan must still be right.
  const context = { amiParameter: user.account.amiParameter, cidr: user.account.vpcCidr };
  writeFileSync(join(user.environment.HOME!, '.cdk.json'), JSON.stringify({ context }));
  return source.skep('aws', 'deploy', spec, '--stack', STACK, '--yes');
}

async function succeeding(command: ReturnType<typeof deploy>): Promise<string> {
  const { code, stdout, stderr } = await command;
  expect(code, stdout + stderr).toBe(0);
  return stdout + stderr;
}

/** Checks that all six nodes serve with the new line, that both peers have the file, and that a search finds it. */
async function expectHealthy(): Promise<void> {
  const nodes = await cluster.nodes();
  expect(nodes.map(({ state, outdated }) => [state, outdated])).toEqual(
    Array(6).fill(['serving', undefined]),
  );
  expect(user.machines()).toHaveLength(6);
  for (const node of nodes)
    expect(await cluster.consoleOf(cluster.instanceOf(node)!)).toContain('This is the new line.');
  // A control API that has just started waits for the first reports.
  await vi.waitFor(
    async () => {
      expect(copiesOn(await cluster.nodes())).toEqual(Array(2).fill(hash('sha256', readFileSync(FILE))));
      const { results } = await cluster.api.search({ params: cluster.params, query: { q: 'bash' } });
      expect(results).toMatchObject([{ name: 'bash' }]);
    },
    { timeout: 120_000, interval: 1_000 },
  );
}

const copiesOn = (nodes: NodeView[]) => nodes.flatMap(({ torrents }) => torrents.map(({ sha256 }) => sha256));

const { connect } = useAccount(async (opened) => {
  user = opened;
  source = new SourceCopy(user);
  // The update must outlast several invocations, and a control API that never starts must not cost 14 minutes.
  source.shortenInvocations(195_000);
  expect(await succeeding(deploy())).toMatch(
    /add +bootstrap-1, bootstrap-2, bootstrap-3, index-1, peer-1\n +control API +starts\n/,
  );
  cluster = await DeployedCluster.of(user, host, STACK);
  await connect('--stack', STACK);
  await succeeding(source.skep('share', FILE));
  await succeeding(source.skep('nodes', 'add'));
});
afterAll(() => host.close());

describe('a second deployment', { timeout: STEP_MS }, () => {
  endAtFirstFailure();

  it('replaces nothing for a new expiry', async () => {
    const before = [user.machines(), user.controlInstance()!.instanceId];
    expect(await succeeding(deploy())).toMatch(/keeps running\n +No node needs a change/);
    expect([user.machines(), user.controlInstance()!.instanceId]).toEqual(before);
  });

  it('brings a changed line to every node, and keeps the added peer and the file', async () => {
    source.runAtStart('agent', NEW_LINE);
    const output = await succeeding(deploy());
    expect(output).toMatch(
      /replace +bootstrap-1, .*, peer-2 \(changed: Skep’s image\).*control API +restarts/s,
    );
    expect(output).toContain('3 of 6 nodes are updated');
    await expectHealthy();
  });

  it('fails with the log if the nodes crash, and harms only one machine', async () => {
    const before = user.machines();
    source.runAtStart('agent', "throw new Error('The agent is broken.');");
    const { code, stderr } = await deploy();
    expect([code, stderr]).toEqual([
      1,
      expect.stringMatching(/has stopped.*could not start.*The agent is broken/),
    ]);
    expect(stderr).toMatch(/rollback: rolling update \d is complete.*has rolled the stack back/s);
    expect(before.filter((instance) => !user.machines().includes(instance))).toHaveLength(1);
    await expectHealthy();
  });

  it('costs no node if the control API crashes', async () => {
    const before = user.machines();
    source.runAtStart('control-api', "throw new Error('The control API is broken.');");
    const { code, stderr } = await deploy();
    expect([code, stderr]).toEqual([1, expect.stringContaining('The control API does not answer')]);
    await expectHealthy();
    expect(user.machines()).toEqual(before);
  });

  it('gets the file back from the bucket, in an update that the deploy function starts', async () => {
    await succeeding(source.skep('nodes', 'remove', 'peer-2'));
    const request = { action: 'start-update', cluster: cluster.name, nodes: 'peer' };
    const update = await cluster.invoke(cluster.outputs.DeployFunction!, request, UpdateView);
    expect(update).toMatchObject({ state: 'complete', done: ['peer-1@3'] });
    expect(copiesOn(await cluster.nodes())).toEqual([hash('sha256', readFileSync(FILE))]);
  });
});
