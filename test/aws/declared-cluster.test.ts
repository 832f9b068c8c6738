/**
 * A stack declares a ring and programs with secrets, and changes them (see README.md). The steps depend on their order. The gate
 * runs three of them, which must not depend on the others.
 */
import { hash, randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CloudFormationClient, GetTemplateCommand } from '@aws-sdk/client-cloudformation';
import {
  CloudWatchLogsClient,
  CreateLogStreamCommand,
  PutLogEventsCommand,
} from '@aws-sdk/client-cloudwatch-logs';
import {
  CreateSecretCommand,
  ListSecretsCommand,
  SecretsManagerClient,
} from '@aws-sdk/client-secrets-manager';
import type { ClusterView } from '@skep/contract';
import { createNodeHost } from '@skep/host/node';
import { startCli } from 'skep/testing';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { machineLogStream } from '../../lambdas/src/machine-log.ts';
import { clientOf, type EmulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import { patiently } from '../cli/kept-data.ts';
import { BASE_IMAGE } from '../containers/image.ts';
import { DeployedCluster } from './deployed-cluster.ts';
import { endAtFirstFailure, STEP_MS, useAccount } from './open-account.ts';
import { expectTerminal } from './remote-commands.ts';
import { openTable } from './stack-table.ts';

/** Adds each start and the signal that stops it to a file. It answers with that file, but only to the loopback address. */
const SERVER = `const { SKEP_DATA, SKEP_ADDRESS, VERSION } = process.env;
const note = (word) => fs.appendFileSync(SKEP_DATA + '/history', word + ' ');
note(VERSION);
child_process.execSync('sync');
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(note(signal)));
const answerTo = ({ remoteAddress }) => remoteAddress === '127.0.0.1' ? fs.readFileSync(SKEP_DATA + '/history') : 'denied';
http.createServer(({ socket }, response) => response.end(answerTo(socket))).listen(8000, SKEP_ADDRESS);`;
const BAD_COMMAND = 'echo "Bad directive" >&2; exit 1';

const server = { command: ['node', '-e', SERVER], ready: { tcp: 8000 }, minReady: '1s' };
const db = {
  ...server,
  build: 'db',
  disk: '1GiB',
  instanceTypes: ['m7i.large'],
  secrets: { key: 'keys/$SKEP_SLOT' },
  scrape: ':8000/metrics',
};
const plain = { ...server, disk: 'none', secrets: { key: 'common/token' } };
const planted = new Map(
  ['keys/db-1', 'common/token', 'other'].map((name) => [name, randomBytes(12).toString('hex')]),
);
/** A key is not always valid text. */
const secretOf = (name: string) => Buffer.concat([Buffer.from(planted.get(name)!), Buffer.of(0, 0xff)]);

let user: EmulatedUser;
let secrets: SecretsManagerClient;
let cluster: DeployedCluster;
const host = createNodeHost();
const { start, skep, cdk, connect, disconnect } = useAccount(async (opened) => {
  user = opened;
  secrets = new SecretsManagerClient(clientOf(user));
  for (const Name of planted.keys())
    await secrets.send(new CreateSecretCommand({ Name, SecretBinary: secretOf(Name) }));
  mkdirSync(inHome('db'));
  // As in `npm run aws:local`, only the CDK reads these settings. The plans must still be right.
  const context = { amiParameter: user.account.amiParameter, cidr: user.account.vpcCidr };
  writeFileSync(inHome('.cdk.json'), JSON.stringify({ context }));
});
afterAll(() => host.close());

const inHome = (name: string) => join(user.environment.HOME!, name);
const status = async (): Promise<{ api: string; clusters: ClusterView[] }> =>
  JSON.parse((await skep('status', '--json')).stdout);
const volumes = () => user.account.front.volumes.all();
const run = (...args: string[]) =>
  skep(...args).then(({ code, stdout, stderr }) => `${stdout}${stderr}exit ${code}`);
const inNode = async (slot: string, command: string) => (await skep('exec', slot, command)).stdout;

const ring = { name: 'hive', bootstrap: 3 };

/** Deploys this spec, with an image that has this version. Resolves with the output and the exit code. */
async function apply(version: number, spec: object, ...options: string[]): Promise<string> {
  writeFileSync(
    inHome('db/Dockerfile'),
    `FROM ${BASE_IMAGE}\nENV VERSION=v${version}\nUSER 1234\nSTOPSIGNAL SIGINT\n`,
  );
  writeFileSync(inHome('lab.yaml'), JSON.stringify(spec));
  const output = await run('aws', 'deploy', inHome('lab.yaml'), '--yes', ...options);
  await connect();
  return output;
}

/** All that the deployment has saved: its table, its template and the user data of its instances. */
async function saved(): Promise<string> {
  const rows = await (await openTable(user)).rows();
  const request = new GetTemplateCommand({ StackName: 'Skep' });
  const template = await new CloudFormationClient(clientOf(user)).send(request);
  const userData = user.account.front.instances
    .all()
    .map(({ launch }) => Buffer.from(launch.userData ?? '', 'base64') + String(launch.userData));
  return JSON.stringify([rows, template, userData]);
}

describe('a stack with a cluster', { timeout: STEP_MS }, () => {
  endAtFirstFailure();

  it('deploys, and replaces a killed leader at its address', async () => {
    expect(await apply(1, { ...ring, groups: { db } })).toMatch(
      /add +bootstrap-1, bootstrap-2, bootstrap-3, db-1\n +control API +starts\n.*exit 0$/s,
    );
    cluster = await DeployedCluster.of(user, host, 'Skep');
    const zones = (await cluster.nodes()).map((node) => cluster.instanceOf(node)!.subnet.zone);
    expect(new Set(zones).size).toBe(2);
    expect(volumes()).toMatchObject([{ request: { Encrypted: true } }]);

    const leader = await cluster.until('a leader', () => cluster.leader());
    const killed = cluster.instanceOf(leader)!;
    await cluster.cutPower(killed);
    const next = cluster.instanceOf(await cluster.replacement(leader))!;
    expect([next.subnet.zone, next.address]).toEqual([killed.subnet.zone, killed.address]);
    expect((await cluster.until('a new leader', () => cluster.leader())).term).toBeGreaterThan(leader.term);
    expect(user.machines()).toHaveLength(4);
    expect(user.machines()).not.toContain(killed.instanceId);
  });

  it('follows the admin’s token in both directions', async () => {
    await cluster.api.rotateToken({ params: { tokenName: 'admin' }, body: {} });
    const rotated = await DeployedCluster.of(user, host, 'Skep');
    expect(await rotated.api.getSession({})).toMatchObject({ name: 'admin' });
    await cluster.setAdminSecret('a-token-that-the-owner-of-the-stack-has-chosen');
    await expect.poll(() => rotated.api.getSession({}).catch(String), patiently).toContain('unknown token');
    cluster = await DeployedCluster.of(user, host, 'Skep');
  });

  it('keeps data through a second deployment with a new image and a new group', async () => {
    // A deployment repeats its order for each minute that it waits, so it may leave several entries.
    const countApplied = async () =>
      (await cluster.api.listAudit({ query: { by: 'stack Skep' } })).filter(
        ({ action }) => action === 'applySpec',
      ).length;
    const [machines, control, appliedByFirst] = [
      user.machines(),
      user.controlInstance(),
      await countApplied(),
    ];
    expect(appliedByFirst).toBeGreaterThan(0);
    expect(await apply(2, { ...ring, groups: { db, plain } })).toMatch(
      /add +plain-1\n +restart +db-1 .*control API +keeps running.*exit 0$/s,
    );
    expect([user.machines(), user.controlInstance()]).toEqual([[...machines, expect.any(String)], control]);
    expect(await countApplied()).toBeGreaterThan(appliedByFirst);
    expect(await inNode('db-1', 'cat $SKEP_DATA/history')).toBe('v1 SIGINT v2 ');
    expect(await cluster.view()).toMatchObject({ owner: 'stack', specVersion: 2 });
    expect(await cluster.node('db-1')).toMatchObject({ placement: { instanceType: 'm7i.large' } });
    expect(await cluster.node('plain-1')).toMatchObject({ revision: { instanceTypes: ['t3.small'] } });
  });

  it('gives each node its secret in memory, and saves none', async () => {
    for (const [slot, name] of [
      ['db-1', 'keys/db-1'],
      ['plain-1', 'common/token'],
    ] as const) {
      const seen = await inNode(slot, 'stat -f -c %T $SKEP_SECRETS/key; sha256sum <$SKEP_SECRETS/key');
      expect(seen).toBe(`tmpfs\n${hash('sha256', secretOf(name))}  -\n`);
    }
    const texts = JSON.stringify([
      await saved(),
      await status(),
      await skep('logs', 'db'),
      await skep('events'),
    ]);
    expect(texts.includes('keys/$SKEP_SLOT')).toBe(true);
    // The control API replaces a secret with `[secret NAME]`, so that mask would also show a stored value.
    const forms = [...planted.values().flatMap((text) => [text, btoa(text)]), '[secret '];
    expect(forms.filter((text) => texts.includes(text))).toEqual([]);
  });

  it('refuses a missing secret, one that it may not give, and a type of another architecture', async () => {
    const added = await skep('nodes', 'add', '--group', 'db');
    expect(added).toMatchObject({ code: 5, stderr: expect.stringContaining('db-2 cannot get its secret') });
    const { SecretList = [] } = await secrets.send(new ListSecretsCommand({}));
    const adminToken = SecretList.find(({ Name }) => Name!.includes('AdminToken'))!.Name;
    const api = await connect();
    for (const [fields, message] of [
      [{ secrets: { key: 'keys/$SKEP_SLOT' } }, /db-1 of the cluster hive uses keys\/db-1/],
      [{ secrets: { key: adminToken } }, /belongs to Skep itself/],
      [{ secrets: { key: 'other' } }, /may not read it.*readableSecrets/],
      [{ instanceTypes: ['m7g.large'] }, /t3.small and m7g.large mix arm64 and x86_64/],
    ] as const) {
      const groups = { db: { command: 'sleep 1d', ...fields } };
      writeFileSync(inHome('other.yaml'), JSON.stringify({ name: 'other', groups }));
      expect((await skep('up', inHome('other.yaml'), '--api', api)).stderr).toMatch(message);
    }
    const denials = user.account.front.permissions.denials.splice(0);
    expect(denials.filter((denial) => !/GetSecretValue on \S+:secret:other-/.test(denial))).toEqual([]);
  });

  it('lets an operator reach a port, the files and a terminal, and Prometheus the metrics', async () => {
    const forward = start('port-forward', 'db-1', ':8000', '--json');
    onTestFinished(() => void forward.child.kill('SIGINT'));
    const { port } = JSON.parse(await forward.line());
    expect(await (await fetch(`http://127.0.0.1:${port}/`)).text()).toBe('v1 SIGINT v2 ');

    const data = randomBytes(3_000_000);
    writeFileSync(inHome('data.bin'), data);
    expect(await skep('cp', inHome('data.bin'), 'db-1:.')).toMatchObject({ code: 0 });
    expect(await skep('cp', 'db-1:.', inHome('backup'))).toMatchObject({ code: 0 });
    expect(readFileSync(inHome('backup/data.bin')).equals(data)).toBe(true);

    const { api } = await status();
    const { stdout: token } = await skep('tokens', 'create', 'scraper', '--role', 'viewer');
    const headers = { authorization: `Bearer ${token.trim()}` };
    const discovery = await fetch(`${api}/v1/clusters/hive/scrape-targets`, { headers });
    const [{ targets, labels }] = (await discovery.json()) as [
      { targets: string[]; labels: Record<string, string> },
    ];
    expect(await fetch(`http://${targets[0]}${labels.__metrics_path__}`, { headers })).toMatchObject({
      status: 200,
    });

    const inShell = (line: string) =>
      startCli([], user.state, user.environment, ['sh', '-c', line, '-'], { detached: true });
    await expectTerminal(inShell, 'db-1');
  });

  it('reads a log of several pages', async () => {
    // The emulator has no awslogs driver, so this test writes the stream.
    const logs = new CloudWatchLogsClient(clientOf(user));
    const { uid: clusterUid } = await cluster.view();
    const logStreamName = machineLogStream({ clusterUid, slot: 'db-1', generation: 1, attempt: 1 });
    const stream = { logGroupName: '/skep/Skep', logStreamName };
    await logs.send(new CreateLogStreamCommand(stream));
    const lines = Array.from({ length: 25_000 }, (_, at) => String(at).padStart(99, '.'));
    for (let at = 0; at < lines.length; at += 5_000) {
      const logEvents = lines.slice(at, at + 5_000).map((message) => ({ message, timestamp: Date.now() }));
      await logs.send(new PutLogEventsCommand({ ...stream, logEvents }));
    }
    const params = { ...cluster.params, slot: 'db-1' };
    for (const tailBytes of [1_500_000, 4_000_000]) {
      const text = await (await cluster.api.nodeLogs({ params, query: { tailBytes } })).text();
      const expected = `${lines.join('\n')}\n`.slice(-tailBytes);
      expect([text.length, text === expected]).toEqual([expected.length, true]);
    }
  });

  it('refuses a `cdk deploy` that forgets the spec, before it replaces the control API', async () => {
    const before = [user.machines(), user.controlInstance()];
    const failed = cdk('deploy', '--require-approval=never', '--context', 'controlInstanceType=t3.medium');
    const { stderr } = await failed.catch((error) => error);
    // After the reason, the CDK adds only a link to the log and a hint about CloudTrail.
    expect(stderr).toMatch(/Logs from \S+\n.*add -c replace=hive\. Its disks .*\n.*\n\s*.*\s*$/);
    expect(stderr).not.toMatch(/Source Location|reserved context key/);
    expect([user.machines(), user.controlInstance()]).toEqual(before);
  });

  it('rolls a bad command back, and keeps its instances', async () => {
    const machines = user.machines();
    const output = await apply(2, { ...ring, groups: { db, plain: { ...plain, command: BAD_COMMAND } } });
    expect(output).toMatch(
      /keeps failing.*Bad directive.*Updated and healthy: plain-1@1\..*has rolled the stack back.*exit 1$/s,
    );
    expect(user.machines()).toEqual(machines);
  });

  it('rolls back an agent that crashes, and harms only one machine', async () => {
    const before = user.machines();
    const output = await apply(2, { ...ring, groups: { db, plain } }, ...user.breakNextImage('agent'));
    expect(output).toMatch(/replace +bootstrap-1, .* \(changed: Skep’s image\).*control API +restarts/s);
    expect(output).toMatch(/has stopped.*could not start.*The agent is broken/);
    expect(output).toMatch(/rollback: rolling update \d is complete.*has rolled the stack back.*exit 1$/s);
    expect(before.filter((instance) => !user.machines().includes(instance))).toHaveLength(1);
    const nodes = await cluster.nodes();
    expect(nodes.map(({ state, outdated }) => [state, outdated])).toEqual(
      Array(5).fill(['serving', undefined]),
    );
  });

  const store = { name: 'store', groups: { db: { ...db, secrets: undefined } } };
  const expectHistory = (history: string) =>
    expect.poll(() => inNode('db-1', 'cat $SKEP_DATA/history'), patiently).toBe(history);

  it('replaces only its own cluster, and keeps its volumes until a command deletes them', async () => {
    await cluster.api.createCluster({ body: { name: 'rest', bootstrap: 1, peers: 0 } });
    expect(await apply(3, store)).toMatch(/This deletes hive\. The disks of db-1 .* stay.*exit 0$/s);
    const clusters = () => cluster.api.listClusters({ query: {} });
    await expect
      .poll(async () => (await clusters()).map(({ name }) => name).sort(), patiently)
      .toEqual(['rest', 'store']);
    expect([user.machines().length, volumes().length]).toEqual([2, 2]);
    expect(await run('disks', 'delete', '--all', '--cluster', 'hive', '--yes')).toMatch(/exit 0$/);
    expect(volumes()).toHaveLength(1);
    expect(await run('down', '--cluster', 'rest', '--yes')).toMatch(/exit 0$/);
  });

  it('keeps the data through a power cut, a night and an emptied table', async () => {
    user.account.front.instances.terminate(user.machines(), true);
    await expectHistory('v3 v3 ');

    expect(await run('nodes', 'stop', 'db-1')).toMatch(/exit 0$/);
    expect(await run('down', '--yes')).toMatch(/1 GiB.*skep aws up.*exit 0$/s);
    expect(user.machines()).toEqual([]);
    expect(await run('aws', 'up')).toMatch(/Stopped: db-1.*exit 0$/s);
    await expectHistory('v3 v3 SIGINT ');
    expect(await run('nodes', 'start', 'db-1')).toMatch(/exit 0$/);

    const machines = user.machines();
    await (await openTable(user)).empty();
    await expect.poll(() => run('status'), patiently).toMatch(/does not list.*db-1.*skep aws up/s);
    expect(user.machines()).toEqual(machines);
    expect(await run('aws', 'up', '--yes')).toMatch(/exit 0$/);
    expect(await inNode('db-1', 'cat $SKEP_DATA/history')).toMatch(/^v3 v3 SIGINT v3 (SIGINT )?v3 $/);
  });

  it('keeps the data through a `cdk destroy` without the table, and a new stack finds it', async () => {
    const history = await inNode('db-1', 'sync; cat $SKEP_DATA/history');
    await disconnect();
    await (await openTable(user)).delete();
    await cdk('destroy', '--force');
    expect([user.machines(), user.controlInstance()]).toEqual([[], undefined]);
    expect(await apply(3, store)).toMatch(/earlier disks, with the data: db-1 .*exit 0$/s);
    expect(await inNode('db-1', 'cat $SKEP_DATA/history')).toMatch(new RegExp(`^${history}(SIGINT )?v3 $`));
  });

  it('leaves nothing after a destroy that may delete the disks', async () => {
    await disconnect();
    expect(await run('aws', 'destroy', '--delete-disks')).toMatch(/db-1 \(vol-.*--yes.*exit 2$/s);
    expect(await run('aws', 'destroy', '--delete-disks', '--yes')).toMatch(/exit 0$/);
    expect([user.machines(), user.controlInstance(), volumes()]).toEqual([[], undefined, []]);
    expect(await cluster.resources()).toEqual([]);
    const callers = [...user.account.front.permissions.callers].join();
    for (const name of ['Deploy', 'Teardown', 'Lifecycle', 'ControlPlane', 'Fleet'])
      expect(callers).toContain(`${name}Role`);
  });
});
