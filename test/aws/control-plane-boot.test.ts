/**
 * Boots the control plane's user data with real cloud-init, systemd and Docker. MiniStack provides the table
 * and secrets.
 */
import { X509Certificate } from 'node:crypto';
import { connect } from 'node:tls';
import { CreateTableCommand, DynamoDBClient } from '@aws-sdk/client-dynamodb';
import { CreateSecretCommand, SecretsManagerClient } from '@aws-sdk/client-secrets-manager';
import { renderControlApiUserData } from '@skep/infra/control-api-boot';
import Docker from 'dockerode';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { EMULATOR_REGION, type Emulator } from '../../tools/aws-local/account/emulator.ts';
import { startMiniStack } from '../../tools/aws-local/account/ministack.ts';
import { createVpcNetwork, type VpcNetwork } from '../../tools/aws-local/account/vpc-network.ts';
import { productImage } from '../containers/image.ts';
import { Machine, until } from './machine/machines.ts';
import { Registry } from './machine/registry.ts';

const TIMEOUT_MS = 600_000;
const CONTROL_NAME = 'control.bees.internal';
const adminToken = 'a'.repeat(64);
const seed = 's'.repeat(64);
const CONTAINER = 'skep-control-api';

describe('user data of the control plane, on a machine', { timeout: TIMEOUT_MS }, () => {
  const name = `skep-control-plane-${process.pid}`;
  let network: VpcNetwork;
  let registry: Registry;
  let emulator: Emulator;
  let machine: Machine;
  let address: string;

  beforeAll(async () => {
    network = await createVpcNetwork({ docker: new Docker() }, name);
    address = network.gateway.replace(/\.1$/, '.10');
    registry = await Registry.start();
    emulator = await startMiniStack({ gateway: network.gateway });
    await makeState(emulator);
    const endpoint = `http://${network.gateway}:${emulator.port}`;
    const userData = renderControlApiUserData({
      image: registry.push(productImage(), network.gateway),
      environment: {
        // The emulator's endpoint and credentials.
        ...emulator.environment,
        AWS_ENDPOINT_URL: endpoint,
        // This test has no Lambda functions to launch machines.
        SKEP_RUNNER: 'process',
        SKEP_STATE_DIRECTORY: '/tmp/machines',
        SKEP_STORE: 'dynamodb',
        SKEP_TABLE: 'skep',
        SKEP_ADMIN_SECRET: 'admin',
        SKEP_IDENTITY_SECRET: 'identity',
        SKEP_NAME: CONTROL_NAME,
        SKEP_PUBLIC_URL: `https://${CONTROL_NAME}:7700`,
        SKEP_LISTEN: '0.0.0.0:7700',
        SKEP_LOCAL_LISTEN: '127.0.0.1:7701',
      },
    });
    machine = new Machine(`${name}-machine`, { network: name, address, userData });
  }, TIMEOUT_MS);

  afterAll(async () => {
    machine?.remove();
    await emulator?.stop();
    await registry?.stop();
    await network?.remove();
  }, TIMEOUT_MS);

  it('starts a control API with a certificate for its DNS name', async () => {
    await until(
      () => serves(address),
      () => machine.console(),
    );
    expect(new X509Certificate(await certificateAt(address)).subjectAltName).toBe(`DNS:${CONTROL_NAME}`);
  });

  it('passes the container health check', async () => {
    const health = () =>
      machine.run('docker', 'inspect', '--format', '{{.State.Health.Status}}', CONTAINER).trim();
    await until(
      () => health() === 'healthy',
      () => machine.console(),
    );
  });

  it('restarts a killed control API on the same instance', async () => {
    const pid = () => machine.run('docker', 'inspect', '--format', '{{.State.Pid}}', CONTAINER).trim();
    const before = pid();
    machine.run('docker', 'kill', '--signal', 'KILL', CONTAINER);
    await until(
      () => serves(address),
      () => machine.console(),
    );
    expect(pid()).not.toBe(before);
    expect(machine.isOn()).toBe(true);
  });

  it('keeps secrets out of logs, arguments and the environment', () => {
    const places = [
      machine.console(),
      machine.run('docker', 'inspect', CONTAINER),
      machine.run('sh', '-c', 'cat /proc/[0-9]*/cmdline /proc/[0-9]*/environ 2>/dev/null | tr "\\0" "\\n"'),
    ];
    for (const secret of [adminToken, seed]) {
      expect(places.filter((text) => text.includes(secret))).toEqual([]);
    }
  });
});

/** Creates the table and secrets that the stack would create. */
async function makeState({ url }: Emulator): Promise<void> {
  const options = {
    endpoint: url,
    region: EMULATOR_REGION,
    credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
  };
  await new DynamoDBClient(options).send(
    new CreateTableCommand({
      TableName: 'skep',
      BillingMode: 'PAY_PER_REQUEST',
      AttributeDefinitions: ['pk', 'sk'].map((AttributeName) => ({ AttributeName, AttributeType: 'S' })),
      KeySchema: [
        { AttributeName: 'pk', KeyType: 'HASH' },
        { AttributeName: 'sk', KeyType: 'RANGE' },
      ],
    }),
  );
  const secrets = new SecretsManagerClient(options);
  for (const [Name, value] of Object.entries({ admin: { token: adminToken }, identity: { seed } })) {
    await secrets.send(new CreateSecretCommand({ Name, SecretString: JSON.stringify(value) }));
  }
}

/** Whether /healthz returns 200 over TLS. */
async function serves(address: string): Promise<boolean> {
  const answer = await exchange(
    address,
    `GET /healthz HTTP/1.1\r\nhost: ${CONTROL_NAME}\r\nconnection: close\r\n\r\n`,
  );
  return /^HTTP\/1\.1 200 /.test(answer?.text ?? '');
}

async function certificateAt(address: string): Promise<Buffer> {
  const answer = await exchange(address, 'GET / HTTP/1.0\r\n\r\n');
  return answer!.certificate;
}

/** Sends a raw request without verifying the certificate. Returns undefined if the connection fails. */
function exchange(host: string, request: string): Promise<{ text: string; certificate: Buffer } | undefined> {
  return new Promise((resolve) => {
    let text = '';
    const socket = connect({
      host,
      port: 7700,
      servername: CONTROL_NAME,
      rejectUnauthorized: false,
      timeout: 5_000,
    });
    socket.setEncoding('utf8');
    let certificate: Buffer | undefined;
    socket.on('secureConnect', () => {
      certificate = socket.getPeerCertificate().raw;
      socket.write(request);
    });
    socket.on('data', (data) => {
      text += data;
    });
    socket.on('timeout', () => socket.destroy());
    socket.on('error', () => resolve(undefined));
    socket.on('close', () => resolve(certificate && { text, certificate }));
  });
}
