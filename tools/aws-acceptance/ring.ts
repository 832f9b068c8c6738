/** The first part of the acceptance run: a ring of bootstrap nodes, the Lambda functions, runs and a disk. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { EC2Client } from '@aws-sdk/client-ec2';
import { ENGINE_PORT, ListAnswer, parseMachineId, ReapAnswer, TeardownAnswer } from '@skep/contract';
import { findLeftovers } from 'skep/runners/aws/leftovers';
import type { StackOutputs } from 'skep/runners/aws/stack-outputs';
import { architecture, flags, instanceType } from './options.ts';
import { writeKeeper, writeProgram } from './program.ts';
import { withSnapshot } from './snapshot.ts';
import { CLUSTER, type Connection, type Part, TrialStack } from './stack.ts';
import { account, report, signal, step, WAIT_MS } from './steps.ts';

/**
 * The smallest ring that survives its leader. With the control API, it needs as many instances as the study. It is open to
 * all, because this computer's public address is unknown. Without peers, it has no files that a stranger could download.
 */
const SPEC = `name: ${CLUSTER}, bootstrap: 3, index: 0, peers: 0, public: { from: [anywhere] }`;
const SCENARIO = `name: acceptance
cluster: { bootstrap: 1, peers: 2 }
content: [{ name: a.bin, bytes: 2 MiB }]
expect: { downloads: { within: 2m } }
`;

const stack = new TrialStack(flags.stack);

function writeSpec(instanceTypes: readonly string[]): void {
  writeFileSync(stack.spec, `{ ${SPEC}, placement: { instanceTypes: [${instanceTypes}] } }`);
}

async function saveClusterLogs(): Promise<void> {
  const anyway = { accepted: Array.from({ length: 10 }, (_, code) => code), quiet: true };
  await stack.skep(['events'], anyway);
  for (const number of [1, 2, 3]) await stack.skep(['logs', `bootstrap-${number}`, '--tail', '16K'], anyway);
}

/** The steps that use the deployment. A failed step does not stop the next, so one run shows most faults. */
async function exercise({ api, baseUrl, until }: Connection, outputs: StackOutputs): Promise<void> {
  await step('Kill the leader', async () => {
    const { lease } = await until('a leader', ({ lease }) => lease.held);
    const { slot, generation } = parseMachineId(lease.holder)!;
    await stack.skep(['kill', slot]);
    await until(
      'another leader',
      (view) => view.lease.held && view.lease.term > lease.term && view.lease.holder !== lease.holder,
    );
    await until('the replacement', ({ nodes }) =>
      nodes.every((node) => node.state === 'serving' && (node.slot !== slot || node.generation > generation)),
    );
  });
  await step('Reach each Elastic IP from this computer, also that of the replaced leader', async () => {
    const declared = outputs.ElasticIps?.replace('bootstrap=', '').split(',');
    const hosts = (await api.listNodes({ params: { cluster: CLUSTER } })).map(
      ({ publicAddress }) => publicAddress,
    );
    if (String(hosts) !== String(declared))
      throw new Error(`The nodes have ${hosts}, but the stack has ${declared}.`);
    for (const address of hosts) {
      const ping = ['torrent', 'dht', 'ping', `${address}:${ENGINE_PORT}`, '--json'];
      const { isIdValid } = JSON.parse(await stack.skep(ping, { prefix: flags.via?.split(' ') }));
      if (!isIdValid)
        throw new Error(`The node at ${address} does not know that this is its public address.`);
    }
  });
  await step('Deploy a rolling update', async () => {
    const params = { cluster: CLUSTER };
    const before = await api.listNodes({ params });
    // A second choice changes the revision. It needs no quota while EC2 has the first, and the Free plan allows it.
    const family = architecture === 'arm64' ? 't4g' : 't3';
    writeSpec([instanceType, instanceType === `${family}.small` ? `${family}.micro` : `${family}.small`]);
    await stack.deploy();
    for (const { slot, state, machine, outdated } of await api.listNodes({ params })) {
      if (state !== 'serving' || outdated || before.some((old) => old.machine === machine))
        throw new Error(`The deployment has succeeded, but ${slot} does not serve on a new instance.`);
    }
  });
  await step('Call the deploy function', async () => {
    const answer = await account().invoke(
      outputs.DeployFunction,
      { action: 'list' },
      { stack: stack.name, answer: ListAnswer, timeoutMs: WAIT_MS },
    );
    const running = answer.instances.filter(({ state }) => state === 'running');
    report.log(running.map(({ machine, instanceId }) => `${machine.slot} ${instanceId}`).join('\n'));
    if (running.length !== 3)
      throw new Error(`The function lists ${running.length} running nodes instead of 3.`);
  });
  await step('Call the run-tests function', () => stack.skep(['nodes', 'test', ...stack.place]));
  await step("Save the cluster's logs", saveClusterLogs);
  await step('Call the teardown function', async () => {
    const request = { scope: 'cluster', cluster: CLUSTER, waitMs: WAIT_MS };
    const { state, left } = await account().invoke(outputs.TeardownFunction, request, {
      stack: stack.name,
      answer: TeardownAnswer,
      timeoutMs: WAIT_MS + 60_000,
    });
    if (state !== 'gone') throw new Error(`The function left ${left.join(', ')}.`);
    const deadlineMs = Date.now() + WAIT_MS;
    while ((await api.listClusters({})).length > 0) {
      if (Date.now() > deadlineMs) throw new Error('The control API still lists the cluster.');
      await sleep(1_000, undefined, { signal });
    }
  });
  const scenario = join(stack.folder, 'scenario.yaml');
  writeFileSync(scenario, SCENARIO);
  await step('Run a study', () =>
    stack.skep(['run', scenario, '--runner', 'aws', ...stack.place, '--repeats', '2', '--fresh']),
  );
  const folder = join(stack.folder, 'program');
  await step('Build and run a program with a topology', () =>
    stack.skep(['run', writeProgram(folder, flags['base-image']), '--runner', 'aws', ...stack.place]),
  );
  const keeper = async (generation: number) => {
    const { nodes } = await until(
      `the file in generation ${generation}`,
      // The line with the tag makes the program ready. Until then, the node shows the tag of its old machine.
      ({ nodes: [node] }) => node?.generation === generation && node.health === 'healthy',
    );
    return nodes[0]!;
  };
  await step('Write a file, terminate its instance, and find the file again', async () => {
    await stack.skep(['up', writeKeeper(folder, CLUSTER), '--api', baseUrl]);
    const before = await keeper(1);
    await stack.skep(['kill', before.slot]);
    const after = await keeper(2);
    await stack.skep(['nodes']);
    if (after.machine === before.machine) throw new Error(`${before.machine} was not replaced.`);
    if (!before.tags?.note || after.tags?.note !== before.tags.note)
      throw new Error('The new instance has another file.');
  });
  await step('Take a snapshot, ruin the file, restore the snapshot, and delete it', async () => {
    const before = await keeper(2);
    const [disk] = await api.listDisks({});
    const ec2 = new EC2Client({ region: await account().region(), profile: flags.profile });
    await withSnapshot(ec2, disk!, signal, async (id) => {
      await stack.skep(['exec', before.slot, 'echo ruined >$SKEP_DATA/note']);
      await stack.skep(['disks', 'snapshots']);
      await stack.skep(['nodes', 'restore', before.slot, '--backup', id, '--yes']);
      await stack.skep(['nodes', 'start', before.slot]);
    });
    if ((await keeper(3)).tags?.note !== before.tags!.note)
      throw new Error('The restored disk has another file.');
    await stack.skep(['down', '--delete-disks', '--yes']);
  });
}

/** Calls the reap function instead of waiting for its schedule. Returns the stack's remaining instances. */
async function reap(): Promise<string> {
  const { id } = (await account().stack(stack.name))!;
  const { ReapFunction } = await account().outputs(stack.name);
  await account().invoke(ReapFunction, {}, { stack: stack.name, answer: ReapAnswer, timeoutMs: WAIT_MS });
  const { machines } = await findLeftovers(account(), id);
  return machines
    .filter((each) => each.startsWith('i-'))
    .toSorted()
    .join(', ');
}

/** Extends the time to live, lets it expire, and deploys again. Returns whether the deployment is usable. */
async function extendAndExpire(): Promise<boolean> {
  const startedMs = Date.now();
  const isExtended = await step('Extend the time to live', async () => {
    const before = await reap();
    // The time to live counts from each deployment, so the same value moves the expiry.
    await stack.deploy();
    const after = await reap();
    report.log(`Instances before: ${before}\nInstances after: ${after}`);
    if (before === '' || after !== before) throw new Error('The extension did not keep the instances.');
  });
  if (!isExtended) return true;
  await step('Let it expire', async () => {
    // `skep aws deploy` allows no less than ten minutes. The CDK only needs time to finish one more update.
    const expiresAt = new Date(Date.now() + 2 * (Date.now() - startedMs));
    await stack.deployWithCdk(expiresAt);
    await sleep(Math.max(0, expiresAt.getTime() - Date.now()), undefined, { signal });
    for (let left = await reap(); left !== ''; left = await reap()) {
      if (Date.now() > expiresAt.getTime() + WAIT_MS)
        throw new Error(`Still running after the expiry: ${left}.`);
      await sleep(2_000, undefined, { signal });
    }
  });
  return step('Deploy again after the expiry', () => stack.deploy());
}

export const ring: Part = {
  stack,
  async prepare() {
    writeSpec([instanceType]);
  },
  async run() {
    if (!(await step('Deploy', () => stack.deploy()))) return false;
    if (!(await extendAndExpire())) return true;
    let parts: Parameters<typeof exercise> | undefined;
    await step('Connect', async () => {
      parts = [await stack.connect(), await account().outputs(stack.name)];
    });
    if (parts !== undefined) await exercise(...parts);
    return true;
  },
};
