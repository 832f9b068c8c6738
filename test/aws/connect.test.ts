/** Tests `skep aws connect` with moto and a real control API. fake-tunnel.js replaces Session Manager. */

import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { CloudFormationClient, DeleteStackCommand } from '@aws-sdk/client-cloudformation';
import {
  CreateSecretCommand,
  PutSecretValueCommand,
  SecretsManagerClient,
} from '@aws-sdk/client-secrets-manager';
import { createApiClient } from '@skep/contract';
import { version } from '@skep/host/version';
import { type Running, runCli, startCli } from 'skep/testing';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { clientOf, createOutputsStack } from './outputs-stack.ts';
import { expectToRunCommands } from './remote-commands.ts';
import { group, isRunning, STACK, TunnelledDeployment, token, vpc } from './tunnelled-deployment.ts';

vi.setConfig({ testTimeout: 120_000, hookTimeout: 180_000 });

describe('skep aws connect (moto, from tools/aws-local/install-emulators)', () => {
  let deployment: TunnelledDeployment;
  let state: string;
  let directory: string;
  let environment: Readonly<Record<string, string>>;
  const running: Running[] = [];

  beforeEach(async () => {
    deployment = await TunnelledDeployment.start();
    ({ state, directory, environment } = deployment);
  });
  afterEach(async () => {
    for (const { child, finished } of running.splice(0)) {
      child.kill('SIGKILL');
      await finished;
    }
    await deployment?.stop();
  });

  const connect = (...args: string[]): Running => {
    const started = startCli(['aws', 'connect', '--stack', STACK, ...args], state, environment);
    running.push(started);
    return started;
  };

  it('refuses a `skep up` that would start local nodes beside the tunnel', async () => {
    const { api } = JSON.parse(await connect('--json').line());
    expect(await runCli(['up', '--dry-run'], state)).toMatchObject({
      code: 2,
      stderr: expect.stringMatching(`--api ${api}.*--runner process`),
    });
    expect(await runCli(['up', '--dry-run', '--api', api], state)).toMatchObject({ code: 0 });
    expect(await runCli(['up', '--dry-run', '--runner', 'process'], state)).toMatchObject({ code: 0 });
  });

  it('prints no credential into a pipe, but a command that prints a link', async () => {
    const connected = connect();
    await connected.line();
    expect(await connected.line()).toMatch(/^dashboard +http:[^#]+$/);
    const words = /run: skep (.*)/.exec(await connected.line())![1]!.split(' ');
    expect((await runCli(words, join(directory, 'elsewhere'))).stdout).toMatch(/#token=\w+&code=\w+/);
  });

  it('runs commands through the control API', { timeout: 300_000 }, async () => {
    const { api } = JSON.parse(await connect('--json').line());
    writeFileSync(join(directory, 'app.yaml'), JSON.stringify({ groups: { app: { command: 'sleep 1d' } } }));
    expect(await runCli(['up', join(directory, 'app.yaml'), '--api', api], state)).toMatchObject({ code: 0 });
    await expectToRunCommands((line) => startCli([], state, {}, ['sh', '-c', line, '-']), 'app-1');
    await runCli(['down', '--delete-disks', '--yes'], state);
  });

  it('routes other commands to the deployment, reconnects and cleans up on Ctrl-C', async () => {
    const connected = connect('--json');
    const connection = JSON.parse(await connected.line());
    expect(connection).toMatchObject({
      stack: STACK,
      region: 'eu-central-1',
      instanceId: expect.stringMatching(/^i-/),
    });
    expect(statSync(connection.tokenFile).mode & 0o777).toBe(0o600);
    expect(readFileSync(connection.tokenFile, 'utf8').trim()).toBe(token);

    const status = await runCli(['status', '--json'], state);
    const release = { version, build: expect.stringMatching(/^[0-9a-f]{12}$/) };
    const empty = { api: connection.api, page: connection.page, ...release, clusters: [], disks: [] };
    expect(JSON.parse(status.stdout)).toEqual(empty);
    const byHand = ['status', '--json', '--api', connection.api, '--token-file', connection.tokenFile];
    expect(JSON.parse((await runCli(byHand, join(directory, 'elsewhere'))).stdout)).toEqual(empty);
    expect(connection.page).toBe(`${connection.api}/`);
    const page = new URL((await runCli(['dashboard'], state)).stdout);
    const viewer = new URLSearchParams(page.hash.slice(1)).get('token') ?? '';
    const answer = await fetch(`${page.origin}/v1/clusters`, {
      headers: { authorization: `Bearer ${viewer}` },
    });
    expect([viewer === token, answer.status]).toEqual([false, 200]);

    const second = await connect().finished;
    expect(second).toMatchObject({ code: 5, stderr: expect.stringMatching(/is already running/) });
    await expect.poll(async () => (await fetch(`${connection.api}/healthz`)).status).toBe(200);

    const first = deployment.tunnels()[0];
    expect(first?.args).toEqual(
      expect.arrayContaining(['--target', connection.instanceId, '--region', 'eu-central-1']),
    );
    process.kill(first?.pid ?? 0, 'SIGKILL');
    await expect
      .poll(
        () =>
          fetch(`${connection.api}/healthz`).then(
            ({ ok }) => ok,
            () => false,
          ),
        { timeout: 60_000 },
      )
      .toBe(true);

    connected.child.kill('SIGINT');
    const { code, stdout, stderr } = await connected.finished;
    expect({ code, stderr }).toMatchObject({ code: 0, stderr: expect.stringMatching(/opening it again/) });
    expect(stdout + stderr + readFileSync(join(directory, 'tunnels'), 'utf8')).not.toContain(token);
    expect(existsSync(connection.tokenFile)).toBe(false);
    await expect.poll(() => deployment.tunnels().filter(({ pid }) => isRunning(pid))).toEqual([]);
    expect((await runCli(['status'], state)).code).toBe(4);
  });

  it('takes the token and the instance of a new stack with the same name', async () => {
    const { instanceId, tokenFile } = JSON.parse(await connect('--json').line());
    const { moto, outputs } = deployment;
    const newToken = 'e'.repeat(64);
    const { ARN } = await new SecretsManagerClient(clientOf(moto)).send(
      new CreateSecretCommand({ Name: 'second', SecretString: JSON.stringify({ token: newToken }) }),
    );
    await new CloudFormationClient(clientOf(moto)).send(new DeleteStackCommand({ StackName: STACK }));
    await createOutputsStack(moto, STACK, group, { ...outputs, AdminTokenSecret: ARN! });
    process.kill(deployment.tunnels()[0]!.pid, 'SIGKILL');
    await expect.poll(() => readFileSync(tokenFile, 'utf8').trim(), { timeout: 60_000 }).toBe(newToken);
    expect(deployment.tunnels().at(-1)!.args).not.toContain(instanceId);
  });

  const adminApi = () => createApiClient({ baseUrl: deployment.url, token, fetch });

  /** Replaces Secrets Manager with a server that denies each request. */
  async function denySecrets() {
    const denied = { requests: 0 };
    const server = createServer((_, response) => {
      denied.requests += 1;
      response.writeHead(400).end(JSON.stringify({ __type: 'AccessDeniedException', message: 'No.' }));
    });
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    onTestFinished(() => void server.close());
    const { port } = server.address() as AddressInfo;
    environment = { ...environment, AWS_ENDPOINT_URL_SECRETS_MANAGER: `http://127.0.0.1:${port}` };
    return denied;
  }

  it('uses --token-file without asking Secrets Manager, and explains a wrong or revoked token', async () => {
    const denied = await denySecrets();
    const file = join(directory, 'own.token');
    writeFileSync(file, 'a-mistyped-token');
    expect(await connect('--token-file', file).finished).toMatchObject({
      code: 5,
      stderr: expect.stringContaining(`rejects the token in ${file}`),
    });
    const own = await adminApi().createToken({ body: { name: 'ada', role: 'operator' } });
    writeFileSync(file, `${own.token}\n`);
    const connected = connect('--json', '--token-file', file);
    const { tokenFile, page } = JSON.parse(await connected.line());
    expect(readFileSync(tokenFile, 'utf8').trim()).toBe(own.token);
    expect(page).not.toContain(token);
    expect((await runCli(['status'], state)).code).toBe(0);
    await adminApi().revokeToken({ params: { tokenName: 'ada' } });
    expect(await connected.finished).toMatchObject({
      code: 5,
      stderr: expect.stringContaining('or revoked'),
    });
    await expect.poll(() => deployment.tunnels().filter(({ pid }) => isRunning(pid))).toEqual([]);
    expect(denied.requests).toBe(0);
  });

  it('follows a changed admin secret while the tunnel stays open', async () => {
    const { tokenFile } = JSON.parse(await connect('--json').line());
    const rotated = await adminApi().rotateToken({ params: { tokenName: 'admin' }, body: {} });
    // This control API keeps its secret in a file. On AWS, it writes to Secrets Manager itself.
    await new SecretsManagerClient(clientOf(deployment.moto)).send(
      new PutSecretValueCommand({
        SecretId: 'admin',
        SecretString: JSON.stringify({ token: rotated.token }),
      }),
    );
    await expect.poll(() => readFileSync(tokenFile, 'utf8').trim()).toBe(rotated.token);
    expect((await runCli(['status'], state)).code).toBe(0);
    expect(deployment.tunnels()).toHaveLength(1);
  });

  it('uses $SKEP_TOKEN if AWS denies the admin secret, and otherwise says what to do', async () => {
    await denySecrets();
    expect(await connect().finished).toMatchObject({
      code: 5,
      stderr: expect.stringMatching(/denied access to the admin secret.*--token-file/s),
    });
    const own = await adminApi().getViewerToken({});
    environment = { ...environment, SKEP_TOKEN: own.token! };
    const { tokenFile } = JSON.parse(await connect('--json').line());
    expect(readFileSync(tokenFile, 'utf8').trim()).toBe(own.token);
  });

  it('makes other commands require --api if a local control API also runs', async () => {
    const connection = JSON.parse(await connect('--json').line());
    const up = await runCli(
      ['up', '--runner', 'process', '--bootstrap', '1', '--peers', '0', '--json'],
      state,
    );
    try {
      const { api } = JSON.parse(up.stdout);
      const unclear = await runCli(['status'], state);
      expect(unclear).toMatchObject({
        code: 2,
        stderr: expect.stringContaining(`--api ${api} or --api ${connection.api}`),
      });
      expect(await runCli(['up'], state)).toEqual(unclear);
      const clear = await runCli(['status', '--json', '--api', connection.api], state);
      expect(JSON.parse(clear.stdout).clusters).toEqual([]);
    } finally {
      const { api } = JSON.parse(up.stdout);
      await runCli(['down', '--api', api], state);
    }
  });

  it('reports a missing program, stack or instance, and a failed tunnel', async () => {
    const without = await runCli(['aws', 'connect', '--stack', STACK], state, {
      ...environment,
      PATH: '/nowhere',
    });
    expect(without).toMatchObject({ code: 7, stderr: expect.stringMatching(/AWS CLI \(aws\).*install/) });
    const elsewhere = await runCli(['aws', 'connect', '--stack', 'Wasps'], state, environment);
    expect(elsewhere).toMatchObject({
      code: 3,
      stderr: expect.stringMatching(/no stack Wasps in eu-central-1/),
    });
    const nobody = { ...deployment.outputs, ControlGroup: 'nobody' };
    await createOutputsStack(deployment.moto, 'Empty', vpc, nobody);
    const empty = await runCli(['aws', 'connect', '--stack', 'Empty'], state, environment);
    expect(empty).toMatchObject({ code: 4, stderr: expect.stringMatching(/No instance .*group nobody/) });
    const refusing = { ...environment, TUNNEL_LOG: '/nowhere/tunnels' };
    const refused = await runCli(['aws', 'connect', '--stack', STACK], state, refusing);
    expect(refused).toMatchObject({
      code: 4,
      stderr: expect.stringMatching(/^skep: The tunnel to i-\w+ closed/m),
    });
    expect(existsSync(join(state, 'connect-token'))).toBe(false);
  });
});
