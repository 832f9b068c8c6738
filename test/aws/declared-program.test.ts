/** A stack declares programs with secrets and their own instance type, and changes them (see README.md). */
import { hash, randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CloudFormationClient, GetTemplateCommand } from '@aws-sdk/client-cloudformation';
import { DynamoDBClient, ListTablesCommand, paginateScan } from '@aws-sdk/client-dynamodb';
import {
  CreateSecretCommand,
  ListSecretsCommand,
  SecretsManagerClient,
} from '@aws-sdk/client-secrets-manager';
import type { ClusterView } from '@skep/contract';
import { startCli } from 'skep/testing';
import { describe, expect, it, onTestFinished } from 'vitest';
import { clientOf, type EmulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import { patiently } from '../cli/kept-data.ts';
import { BASE_IMAGE } from '../containers/image.ts';
import { endAtFirstFailure, STEP_MS, useAccount } from './open-account.ts';
import { expectTerminal } from './remote-commands.ts';

/** Adds each start and the signal that stops it to a file. It answers with that file, but only to the loopback address. */
const SERVER = `const { SKEP_DATA, SKEP_ADDRESS, VERSION } = process.env;
const note = (word) => fs.appendFileSync(SKEP_DATA + '/history', word + ' ');
note(VERSION);
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(note(signal)));
const answerTo = ({ remoteAddress }) => remoteAddress === '127.0.0.1' ? fs.readFileSync(SKEP_DATA + '/history') : 'denied';
http.createServer(({ socket }, response) => response.end(answerTo(socket))).listen(8000, SKEP_ADDRESS);`;
const BAD_COMMAND = 'echo "Bad directive" >&2; exit 1';

const server = { command: ['node', '-e', SERVER], ready: { tcp: 8000 }, minReady: '1s' };
const db = {
  ...server,
  build: 'db',
  count: 2,
  disk: '1GiB',
  instanceTypes: ['m7i.large'],
  secrets: { key: 'keys/$SKEP_SLOT' },
  scrape: ':8000/metrics',
};
const plain = { ...server, disk: 'none', secrets: { key: 'common/token' } };
const planted = new Map(
  ['keys/db-1', 'keys/db-2', 'common/token', 'other'].map((name) => [name, randomBytes(12).toString('hex')]),
);
/** A key is not always valid text. */
const secretOf = (name: string) => Buffer.concat([Buffer.from(planted.get(name)!), Buffer.of(0, 0xff)]);

let user: EmulatedUser;
let secrets: SecretsManagerClient;
const { start, skep, deploy, connect } = useAccount(async (opened) => {
  user = opened;
  secrets = new SecretsManagerClient(clientOf(user));
  for (const Name of planted.keys())
    await secrets.send(new CreateSecretCommand({ Name, SecretBinary: secretOf(Name) }));
  mkdirSync(inHome('db'));
});

const inHome = (name: string) => join(user.environment.HOME!, name);
const status = async (): Promise<{ api: string; clusters: ClusterView[] }> =>
  JSON.parse((await skep('status', '--json')).stdout);
const inNode = async (slot: string, command: string) => (await skep('exec', slot, command)).stdout;

/** Deploys these groups, with an image that has this version. Resolves with the output and the exit code. */
async function apply(version: number, groups: object, ...options: string[]): Promise<string> {
  writeFileSync(
    inHome('db/Dockerfile'),
    `FROM ${BASE_IMAGE}\nENV VERSION=v${version}\nUSER 1234\nSTOPSIGNAL SIGINT\n`,
  );
  writeFileSync(inHome('lab.yaml'), JSON.stringify({ name: 'lab', groups }));
  const { code, stdout, stderr } = await deploy(inHome('lab.yaml'), '--yes', ...options);
  return `${stdout}${stderr}exit ${code}`;
}

/** All that the deployment has saved: its table, its template and the user data of its instances. */
async function saved(): Promise<string> {
  const client = new DynamoDBClient(clientOf(user));
  const { TableNames = [] } = await client.send(new ListTablesCommand({}));
  const rows = await Array.fromAsync(paginateScan({ client }, { TableName: TableNames[0] }));
  const request = new GetTemplateCommand({ StackName: 'Skep' });
  const template = await new CloudFormationClient(clientOf(user)).send(request);
  const userData = user.account.front.instances
    .all()
    .map(({ launch }) => Buffer.from(launch.userData ?? '', 'base64') + String(launch.userData));
  return JSON.stringify([rows, template, userData]);
}

describe('a stack with programs', { timeout: STEP_MS }, () => {
  endAtFirstFailure();

  it('fails its first deployment with the log of a bad command', async () => {
    const output = await apply(1, { db: { ...db, disk: 'none', command: BAD_COMMAND } });
    expect(output).toMatch(/keeps failing.*Bad directive.*exit 1$/s);
    expect(user.machines()).toEqual([]);
  });

  it('restarts a group with a new image and its stop signal, and adds a group', async () => {
    expect(await apply(1, { db })).toMatch(/exit 0$/);
    const machines = user.machines();
    expect(await apply(2, { db, plain })).toMatch(/add +plain-1\n +restart +db-1, db-2 .*exit 0$/s);
    expect(user.machines()).toEqual([...machines, expect.any(String)]);
    for (const slot of ['db-1', 'db-2'])
      expect(await inNode(slot, 'cat $SKEP_DATA/history')).toBe('v1 SIGINT v2 ');
    const nodes = [
      { slot: 'db-1', placement: { instanceType: 'm7i.large' } },
      { slot: 'db-2', placement: { instanceType: 'm7i.large' } },
      { slot: 'plain-1', revision: { instanceTypes: ['t3.small'] } },
    ];
    expect((await status()).clusters).toMatchObject([{ owner: 'stack', specVersion: 2, nodes }]);
  });

  it('gives each node its secret in memory, and saves none', async () => {
    for (const [slot, name] of [
      ['db-1', 'keys/db-1'],
      ['db-2', 'keys/db-2'],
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
    // A placeholder would show that the stored text has the value.
    const forms = [...planted.values().flatMap((text) => [text, btoa(text)]), '[secret '];
    expect(forms.filter((text) => texts.includes(text))).toEqual([]);
  });

  it('refuses a missing secret, one that it may not give, and a type of another architecture', async () => {
    const added = await skep('nodes', 'add', '--group', 'db');
    expect(added).toMatchObject({ code: 5, stderr: expect.stringContaining('db-3 cannot get its secret') });
    const { SecretList = [] } = await secrets.send(new ListSecretsCommand({}));
    const adminToken = SecretList.find(({ Name }) => Name!.includes('AdminToken'))!.Name;
    const api = await connect();
    for (const [fields, message] of [
      [{ secrets: { key: 'keys/$SKEP_SLOT' } }, /db-1 of the cluster lab uses keys\/db-1/],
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
    const discovery = await fetch(`${api}/v1/clusters/lab/scrape-targets`, { headers });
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

  it('rolls a bad command back, and keeps its instances', async () => {
    const machines = user.machines();
    const output = await apply(2, { db: { ...db, command: BAD_COMMAND }, plain });
    expect(output).toMatch(/command\n +restart +db-1, db-2 .*\n +control API +keeps running/);
    expect(output).toMatch(
      /keeps failing.*Bad directive.*Updated and healthy: db-2@1\..*has rolled the stack back.*exit 1$/s,
    );
    expect(user.machines()).toEqual(machines);
  });

  it('keeps the volumes of a cluster that it replaces, until a command deletes them', async () => {
    const volumes = () => user.account.front.volumes.all();
    const { code, stderr } = await deploy('--yes', '--set', 'cluster=false');
    expect(code, stderr).toBe(0);
    await expect.poll(() => user.machines(), patiently).toEqual([]);
    expect(volumes()).toHaveLength(2);
    expect(await skep('disks', 'delete', '--all', '--cluster', 'lab', '--yes')).toMatchObject({ code: 0 });
    expect(volumes()).toEqual([]);
  });
});
