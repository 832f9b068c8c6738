/** Tests a cluster that is too large for one DynamoDB transaction. */
import { DynamoDBClient } from '@aws-sdk/client-dynamodb';
import { createApiClient } from '@skep/contract';
import { createControlApi } from '@skep/control-api';
import { DynamoDbStore } from '@skep/control-api/stores';
import { MemoryLauncher } from '@skep/control-api/testing';
import { createNodeHost } from '@skep/host/node';
import { expect, it } from 'vitest';
import { startMiniStack } from '../../tools/aws-local/account/ministack.ts';
import { until } from '../setup/waiting.ts';
import { createTable } from './table.ts';

const ADMIN_TOKEN = 'admin-token-of-the-tests';
const params = { cluster: 'bees' };
const PEERS = 120;
const NODES = PEERS + 3;
const waitOptions = { timeoutMs: 120_000 };

it('creates, restarts and deletes a cluster of over 100 nodes, leaving the table empty', async () => {
  const emulator = await startMiniStack();
  const host = createNodeHost();
  const client = new DynamoDBClient({
    endpoint: emulator.url,
    region: 'eu-central-1',
    credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
  });
  const store = new DynamoDbStore({ host, client }, { table: 'skep' });
  const launcher = new MemoryLauncher();
  try {
    await createTable(client, 'skep');
    const api = await createControlApi(
      { host, store, journal: store, launcher },
      {
        adminToken: ADMIN_TOKEN,
        version: '1.2.3',
        baseUrl: () => 'http://127.0.0.1:1',
        masterSecret: new Uint8Array(32).fill(7),
        joinTimeoutMs: 1e9,
      },
    );
    await api.start();
    const admin = createApiClient({
      baseUrl: 'http://127.0.0.1:1',
      token: ADMIN_TOKEN,
      fetch: async (url, { method, headers, body }) =>
        api.handler(new Request(url, { method, headers, ...(body !== undefined && { body }) }), {
          host: '127.0.0.1',
          port: 1,
        }),
    });
    await admin.createCluster({ body: { name: 'bees', peers: PEERS, heal: [] } });
    await until('all to be launched', async () => (await launcher.list()).length === NODES, waitOptions);
    const slots = (await admin.listNodes({ params })).map(({ slot }) => slot);
    await admin.injectFault({ params, body: { kind: 'restart', nodes: slots, disk: 'keep' } });
    const restarted = async () =>
      (await launcher.list()).filter(({ machine }) => machine.generation === 2).length === NODES;
    await until('all to be restarted', restarted, waitOptions);
    expect(launcher.maxAlive).toBe(1);
    await admin.deleteCluster({ params });
    const isEmpty = async () => (await store.list('')).every(({ key }) => key.startsWith('audit/'));
    await until('the table to have only the audit record', isEmpty, waitOptions);
    expect(await launcher.list()).toEqual([]);
    await api.stop();
  } finally {
    await store.close();
    client.destroy();
    await host.close();
    await emulator.stop();
  }
}, 400_000);
