/** A stack whose programs have secrets and their own instance type, on an emulated account (see README.md). */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CloudFormationClient, GetTemplateCommand } from '@aws-sdk/client-cloudformation';
import { DynamoDBClient, ListTablesCommand, paginateScan } from '@aws-sdk/client-dynamodb';
import {
  CreateSecretCommand,
  ListSecretsCommand,
  PutSecretValueCommand,
  SecretsManagerClient,
} from '@aws-sdk/client-secrets-manager';
import { type Running, startCli } from 'skep/testing';
import { expect, it, onTestFinished } from 'vitest';
import { clientOf, emulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import { expectSecretsAndAccess } from '../cli/secrets-and-access.ts';
import { BASE_IMAGE } from '../containers/image.ts';

const TEST_MS = 1_800_000;

it('nodes get their secrets, and their operator gets in', { timeout: TEST_MS }, async () => {
  const user = await emulatedUser();
  let tunnel: Running | undefined;
  let api = '';
  onTestFinished(async () => {
    tunnel?.child.kill('SIGINT');
    await tunnel?.finished;
    expect(await user.stop()).toEqual([]);
  }, TEST_MS);
  await user.bootstrap();
  const { instances, permissions } = user.account.front;
  const start = (...args: string[]) => startCli(args, user.state, user.environment);
  const skep = (...args: string[]) => start(...args).finished;
  async function deploy(...args: string[]) {
    const result = await skep('aws', 'deploy', ...args, ...user.settings);
    if (tunnel === undefined && result.code === 0) {
      tunnel = start('aws', 'connect', '--json');
      api = JSON.parse(await tunnel.line()).api;
    }
    return result;
  }
  const secrets = new SecretsManagerClient(clientOf(user));
  const putSecret = (Name: string, SecretBinary: Buffer) =>
    secrets
      .send(new CreateSecretCommand({ Name, SecretBinary }))
      .catch(() => secrets.send(new PutSecretValueCommand({ SecretId: Name, SecretBinary })));
  async function saved(): Promise<string> {
    const client = new DynamoDBClient(clientOf(user));
    const { TableNames = [] } = await client.send(new ListTablesCommand({}));
    const rows = await Array.fromAsync(paginateScan({ client }, { TableName: TableNames[0] }));
    const template = await new CloudFormationClient(clientOf(user)).send(
      new GetTemplateCommand({ StackName: 'Skep' }),
    );
    const userData = instances
      .all()
      .map(({ launch }) => Buffer.from(launch.userData ?? '', 'base64') + String(launch.userData));
    return JSON.stringify([rows, template, userData]);
  }

  const fields = { instanceTypes: ['m7i.large'] };
  await expectSecretsAndAccess({ deploy, skep, start, putSecret, saved, fields, image: BASE_IMAGE });
  expect(JSON.parse((await skep('nodes', '--json')).stdout)).toMatchObject([
    { slot: 'db-1', placement: { instanceType: 'm7i.large' } },
    { slot: 'db-2', placement: { instanceType: 'm7i.large' } },
    { slot: 'plain-1', revision: { instanceTypes: ['t3.small'] } },
  ]);
  expect(permissions.denials).toEqual([]);

  await putSecret('other', Buffer.from('not granted'));
  const { SecretList = [] } = await secrets.send(new ListSecretsCommand({}));
  const adminToken = SecretList.find(({ Name }) => Name!.includes('AdminToken'))!.Name;
  const file = join(user.environment.HOME!, 'other.yaml');
  for (const [db, message] of [
    [{ secrets: { key: 'keys/$SKEP_SLOT' } }, /db-1 of the cluster lab uses keys\/db-1/],
    [{ secrets: { key: adminToken } }, /belongs to Skep itself/],
    [{ secrets: { key: 'other' } }, /may not read it.*readableSecrets/],
    [{ instanceTypes: ['m7g.large'] }, /t3.small and m7g.large mix arm64 and x86_64/],
  ] as const) {
    writeFileSync(file, JSON.stringify({ name: 'other', groups: { db: { command: 'sleep 1d', ...db } } }));
    expect((await skep('up', file, '--api', api)).stderr).toMatch(message);
  }
});
