/**
 * Runs the control API as a process with its AWS configuration: DynamoDB and Secrets Manager (both emulated)
 * and TLS. Its machines are local processes.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { hash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { get } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { DynamoDBClient } from '@aws-sdk/client-dynamodb';
import {
  CreateHostedZoneCommand,
  ListResourceRecordSetsCommand,
  Route53Client,
} from '@aws-sdk/client-route-53';
import { S3 } from '@aws-sdk/client-s3';
import { CreateSecretCommand, SecretsManagerClient } from '@aws-sdk/client-secrets-manager';
import { type AgentConfig, type ApiClient, ClusterSpec, createApiClient, tableKeys } from '@skep/contract';
import type { Json } from '@skep/control-api';
import { identityOf } from '@skep/control-api/identity';
import { DynamoDbStore } from '@skep/control-api/stores';
import { createNodeHost } from '@skep/host/node';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import type { Emulator } from '../../tools/aws-local/account/emulator.ts';
import type { Instance } from '../../tools/aws-local/account/front/instances.ts';
import { Metadata } from '../../tools/aws-local/account/front/metadata.ts';
import { startMiniStack } from '../../tools/aws-local/account/ministack.ts';
import { currentBuild } from '../../tools/current-build.ts';
import { freePort } from '../setup/free-port.ts';
import { until } from '../setup/waiting.ts';
import { createTable } from './table.ts';

const controlApi = join(await currentBuild(), 'control-api.mjs');
const agent = fileURLToPath(new URL('../../node-agent/src/main.ts', import.meta.url));
const adminToken = 'a'.repeat(64);
const seed = 's'.repeat(64);
/** Host name in the certificate. Machines must be able to resolve it. */
const NAME = 'localhost';
const ZONE = 'skep.internal';
const TABLE = 'skep';
const REGION = 'eu-central-1';
const OWN_ADDRESS = '10.64.16.9';
const spec = ClusterSpec.parse({ name: 'bees', bootstrap: 1, peers: 1 });
const params = { cluster: 'bees' };
const waitOptions = { timeoutMs: 120_000 };

// These tests start real processes, which is slow on a busy host.
vi.setConfig({ testTimeout: 240_000, hookTimeout: 240_000 });

describe('the control API of a deployment', () => {
  const host = createNodeHost();
  const directory = mkdtempSync(join(tmpdir(), 'skep-deployment-'));
  const children: ChildProcess[] = [];
  let emulator: Emulator;
  let metadata: ReturnType<typeof serveMetadata>;
  let store: DynamoDbStore;
  let environment: Record<string, string>;
  let port: number;
  let zoneId: string;
  let route53: Route53Client;
  let s3: S3;

  beforeAll(async () => {
    emulator = await startMiniStack();
    metadata = serveMetadata();
    const options = {
      endpoint: emulator.url,
      region: REGION,
      credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
    };
    const client = new DynamoDBClient(options);
    await createTable(client, TABLE);
    store = new DynamoDbStore({ host, client }, { table: TABLE });
    const secrets = new SecretsManagerClient(options);
    await secrets.send(
      new CreateSecretCommand({ Name: 'admin', SecretString: jsonOf({ token: adminToken }) }),
    );
    await secrets.send(new CreateSecretCommand({ Name: 'identity', SecretString: jsonOf({ seed }) }));
    s3 = new S3(options);
    route53 = new Route53Client(options);
    const { HostedZone } = await route53.send(
      new CreateHostedZoneCommand({ Name: ZONE, CallerReference: 'once' }),
    );
    zoneId = HostedZone!.Id!.replace('/hostedzone/', '');
    port = await freePort();
    environment = {
      PATH: process.env.PATH!,
      ...emulator.environment,
      AWS_EC2_METADATA_SERVICE_ENDPOINT: await metadata.url,
      SKEP_STORE: 'dynamodb',
      SKEP_RUNNER: 'process',
      SKEP_STATE_DIRECTORY: directory,
      SKEP_LISTEN: `127.0.0.1:${port}`,
      SKEP_LOCAL_LISTEN: '127.0.0.1:0',
      SKEP_TABLE: TABLE,
      SKEP_ADMIN_SECRET: 'admin',
      SKEP_IDENTITY_SECRET: 'identity',
      SKEP_NAME: NAME,
    };
  });
  afterAll(async () => {
    for (const child of children) await kill(child);
    metadata?.close();
    await emulator?.stop();
    await host.close();
    rmSync(directory, { recursive: true, force: true });
  });

  async function start(
    more: Record<string, string> = {},
  ): Promise<{ child: ChildProcess; client: ApiClient }> {
    const child = spawn(process.execPath, [controlApi], {
      env: { ...environment, ...more },
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    children.push(child);
    const errors = gather(child.stderr!);
    const ended = once(child, 'exit').then(() => {
      throw new Error(errors());
    });
    const [line] = (await Promise.race([once(createInterface(child.stdout!), 'line'), ended])) as [string];
    ended.catch(() => undefined);
    const { url, localUrl } = JSON.parse(line) as { url: string; localUrl: string };
    expect(url).toBe(`https://${NAME}:${port}`);
    return {
      child,
      client: createApiClient({ baseUrl: localUrl, token: adminToken, fetch: (to, init) => fetch(to, init) }),
    };
  }

  const serving = (client: ApiClient) =>
    until(
      'every node to serve',
      async () => {
        const nodes = await client.listNodes({ params });
        return (
          nodes.every(({ state, heardAgoMs }) => state === 'serving' && heardAgoMs !== undefined) && nodes
        );
      },
      waitOptions,
    );

  /** Sends a request without a token to the TLS port and returns the status. */
  const overTls = async (path: string) => {
    const ca = (await identityOf(seed, NAME)).server.certificate;
    return new Promise((resolve, reject) => {
      const request = get({ host: NAME, port, path, ca }, (answer) => resolve(answer.resume().statusCode));
      request.on('error', reject);
    });
  };

  it('restores its state from the table after kill -9', async () => {
    const before = await start({ SKEP_NAME: NAME });
    const { uid } = await before.client.createCluster({ body: spec });
    const nodes = await serving(before.client);
    const text = await (
      await before.client.nodeLogs({ params: { ...params, slot: 'peer-1' }, query: {} })
    ).text();
    expect(text).toContain('serving');
    expect((await store.list(`cluster/${uid}/slots/`)).map(({ value }) => value)).toMatchObject([
      { slot: 'bootstrap-1' },
      { slot: 'peer-1' },
    ]);
    const anonymously = ['/healthz', '/', '/docs', '/openapi.json', '/v1/clusters'].map(overTls);
    expect(await Promise.all(anonymously)).toEqual([200, 404, 404, 404, 401]);
    await kill(before.child);
    const after = await start();
    expect((await after.client.getCluster({ params })).uid).toBe(uid);
    const again = await serving(after.client);
    const machinesOf = (each: typeof nodes) =>
      each.map(({ slot, generation, machine }) => [slot, generation, machine]);
    expect(machinesOf(again)).toEqual(machinesOf(nodes));
    const events = await after.client.listEvents({ params, query: { limit: 100 } });
    expect(events.map(({ sequence }) => sequence)).toEqual(events.map((_, index) => index + 1));
    await after.client.deleteCluster({ params });
    await until('nothing to be left', async () => (await store.list('cluster/')).length === 0, waitOptions);
    await kill(after.child);
  });

  it('keeps an upload in the bucket, and gives it to new peers after losing its disk', async () => {
    const Bucket = 'bundles';
    const slowly = { timeout: 45_000, interval: 200 };
    // The bucket gets this file in two parts.
    const bytes = randomBytes(18_000_000);
    await s3.createBucket({ Bucket });
    let { child, client } = await start({ SKEP_RESULTS_BUCKET: Bucket });
    const { uid } = await client.createCluster({ body: spec });
    const upload = '0123456789abcdef';
    const share = async () => {
      for (let offset = 0; offset < bytes.length; offset += 3_000_000) {
        const data = bytes.subarray(offset, offset + 3_000_000).toString('base64');
        await client.uploadPart({ params: { upload }, body: { name: 'a b.bin', offset, data } });
      }
      return client.importTorrent({ params, body: { kind: 'upload', upload } });
    };
    const row = async () => (await store.list(`cluster/${uid}/torrents/`))[0]?.value;
    const keys = async () => (await s3.listObjectsV2({ Bucket })).Contents?.map(({ Key }) => Key) ?? [];
    const replaceControlApi = async () => {
      await kill(child);
      const gateway = join(directory, 'gateway');
      rmSync(gateway, { recursive: true });
      // A file in the place of the content's folder makes the first restore fail.
      mkdirSync(gateway);
      writeFileSync(join(gateway, 'content'), '');
      ({ child, client } = await start({ SKEP_RESULTS_BUCKET: Bucket }));
      await expect.poll(gather(child.stderr!), slowly).toContain('gateway: ');
      rmSync(join(gateway, 'content'));
    };
    const peerHasFile = (generation: number) =>
      expect
        .poll(async () => (await client.listNodes({ params })).at(-1), slowly)
        .toMatchObject({ generation, torrents: [{ sha256: hash('sha256', bytes) }] });

    await s3.deleteBucket({ Bucket });
    await expect(share()).rejects.toThrow(/bucket.*Share the file again/);
    expect(await row()).toBeUndefined();
    await s3.createBucket({ Bucket });
    const { infoHash } = await share();
    const Key = `uploads/${infoHash}`;
    expect(await keys()).toEqual([Key]);
    expect(await row()).toMatchObject({ isKept: true });
    await peerHasFile(1);

    await replaceControlApi();
    const copy = () => client.copyTorrent({ params: { ...params, infoHash } });
    await expect.poll(copy, slowly).toMatchObject({ progress: 1 });
    // The peer keeps its address, at which the gateway has last seen a seed.
    for (const generation of [2, 3]) {
      await client.injectFault({ params, body: { kind: 'restart', nodes: ['peer-1'], disk: 'lose' } });
      await peerHasFile(generation);
    }

    await s3.putObject({ Bucket, Key, Body: randomBytes(bytes.length) });
    await replaceControlApi();
    await expect.poll(row, slowly).not.toHaveProperty('isKept');
    await share();
    expect(await row()).toMatchObject({ isKept: true });

    await client.deleteCluster({ params });
    await expect.poll(keys, slowly).toEqual([]);
    await until('nothing to be left', async () => (await store.list('cluster/')).length === 0, waitOptions);
    await kill(child);
  });

  it('is not trusted by an agent that expects a different certificate', async () => {
    const { child, client } = await start();
    await client.createCluster({ body: spec });
    const [first] = await serving(client);
    const known = (await identityOf(seed, NAME)).server.certificate;
    const stranger = (await identityOf('t'.repeat(64), NAME)).server.certificate;
    const outputOf = async (apiCertificate: string) => {
      const own = mkdtempSync(join(directory, 'agent-'));
      const path = join(own, 'config.json');
      writeFileSync(path, jsonOf(await configFor(client, apiCertificate, own)), { mode: 0o600 });
      const agentProcess = spawn(process.execPath, [agent], {
        env: { PATH: process.env.PATH, SKEP_CONFIG: path },
        stdio: ['ignore', 'pipe', 'pipe'],
      });
      children.push(agentProcess);
      const text = gather(agentProcess.stdout!);
      await once(agentProcess, 'exit');
      return text();
    };
    // The join secret is invalid. The agent receives the rejection only if it trusts the certificate.
    expect(await outputOf(known)).toContain('"reason":"refused"');
    const untrusted = await outputOf(stranger);
    expect(untrusted).toContain('certificate is not trusted');
    expect(untrusted).toContain('"reason":"orphaned"');
    expect((await serving(client))[0]?.machine).toBe(first!.machine);
    await client.deleteCluster({ params });
    await until('nothing to be left', async () => (await store.list('cluster/')).length === 0, waitOptions);
    await kill(child);
  });

  it('writes heartbeats, processes orders and registers its DNS name', async () => {
    const named = `control-api.${ZONE}`;
    const startedAtMs = Date.now();
    const child = spawn(process.execPath, [controlApi], {
      env: { ...environment, SKEP_NAME: named, SKEP_HOSTED_ZONE: zoneId },
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    children.push(child);
    const order = { ask: { kind: 'run-tests', cluster: 'none' }, askedAtMs: Date.now(), state: 'asked' };
    await store.commit([{ key: tableKeys.order('a'), expectedVersion: 0, put: order as Json }]);
    await until(
      'the order to be processed',
      async () => {
        const { value } = (await store.get(tableKeys.order('a')))!;
        return (value as { state: string }).state === 'failed';
      },
      waitOptions,
    );
    const { atMs } = (await store.get(tableKeys.heartbeat))!.value as { atMs: number };
    expect(atMs).toBeGreaterThanOrEqual(startedAtMs);
    const record = await until('the record', async () => {
      const { ResourceRecordSets = [] } = await route53.send(
        new ListResourceRecordSetsCommand({ HostedZoneId: zoneId }),
      );
      return ResourceRecordSets.find(({ Type }) => Type === 'A');
    });
    expect(record).toMatchObject({ Name: `${named}.`, TTL: 5, ResourceRecords: [{ Value: OWN_ADDRESS }] });
    await kill(child);
  });

  it('exits with a clear error if its configuration is invalid', async () => {
    const outputOf = async (more: Record<string, string>) => {
      const child = spawn(process.execPath, [controlApi], {
        env: { ...environment, ...more },
        stdio: ['ignore', 'ignore', 'pipe'],
      });
      children.push(child);
      const text = gather(child.stderr!);
      await once(child, 'exit');
      return text();
    };
    expect(await outputOf({ SKEP_TABLE: '' })).toContain('SKEP_TABLE must be set');
    expect(await outputOf({ SKEP_ADMIN_SECRET: 'missing' })).toContain('the secret missing cannot be read');
    expect(await outputOf({ SKEP_LOCAL_LISTEN: '0.0.0.0:0' })).toContain('would expose unencrypted traffic');
    expect(await outputOf({ SKEP_STORE: 'paper' })).toContain('set it to sqlite or dynamodb');
  });

  /** Configuration for an agent that the control API did not launch. */
  async function configFor(client: ApiClient, apiCertificate: string, own: string): Promise<AgentConfig> {
    const { uid } = await client.getCluster({ params });
    return {
      apiUrl: `https://${NAME}:${port}`,
      apiCertificate,
      cluster: spec.name,
      clusterUid: uid,
      slot: 'peer-1',
      role: 'peer',
      group: 'others',
      generation: 1,
      attempt: 2,
      joinSecret: '0'.repeat(64),
      listen: { host: '127.0.0.1', port: await freePort() },
      healthPort: await freePort(),
      dataDirectory: join(own, 'data'),
      reportIntervalMs: 100,
      graceMs: 500,
      orphanMs: 3_000,
      uploadBytesPerSecond: 0,
      downloadBytesPerSecond: 0,
    };
  }
});

/** Starts a fake instance metadata service for the control API. */
function serveMetadata() {
  const service = new Metadata({ region: REGION, account: '0', nowMs: () => Date.now() });
  const instance = { instanceId: 'i-1', address: OWN_ADDRESS, launch: {}, subnet: {} } as Instance;
  const server = createServer(({ method = '', url: path = '', headers }, response) => {
    const { status, body } = service.answer(instance, { method, path, headers });
    response.writeHead(status).end(body);
  });
  server.listen(0, '127.0.0.1');
  const url = once(server, 'listening').then(
    () => `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
  );
  return { url, close: () => server.close() };
}

function jsonOf(value: unknown): string {
  return JSON.stringify(value);
}

/** Collects a stream's output. The returned function reads the text so far. */
function gather(stream: NodeJS.ReadableStream): () => string {
  let text = '';
  stream.on('data', (data) => {
    text += data;
  });
  return () => text;
}

async function kill(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exited = once(child, 'exit');
  child.kill('SIGKILL');
  await exited;
}
