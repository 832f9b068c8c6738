/** The disks of a stack outlive it, and its table. The account is emulated (see README.md). */

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import {
  DeleteItemCommand,
  DeleteTableCommand,
  DescribeTableCommand,
  DynamoDBClient,
  ListTablesCommand,
  paginateScan,
} from '@aws-sdk/client-dynamodb';
import { expect, it } from 'vitest';
import { clientOf } from '../../tools/aws-local/account/emulated-user.ts';
import { root } from '../../tools/current-build.ts';
import { patiently, withEtcd } from '../cli/kept-data.ts';
import { expectStopToLast } from '../cli/stopped-node.ts';
import { openAccount } from './open-account.ts';
import { etcdImage } from './redis-image.ts';

async function emptyTable(dynamo: DynamoDBClient, TableName: string): Promise<void> {
  const { Table } = await dynamo.send(new DescribeTableCommand({ TableName }));
  const names = Table!.KeySchema!.map(({ AttributeName }) => AttributeName!);
  for await (const { Items = [] } of paginateScan({ client: dynamo }, { TableName }))
    for (const item of Items) {
      const Key = Object.fromEntries(names.map((name) => [name, item[name]!]));
      await dynamo.send(new DeleteItemCommand({ TableName, Key }));
    }
}

it('a stack stops for the night, and its stopped member stays stopped', { timeout: 1_800_000 }, async () => {
  const { user, skep, deploy } = await openAccount();
  await expectStopToLast({ deploy, skep, image: etcdImage() }, async ({ run, check }) => {
    expect(await run('down', '--yes')).toMatch(/exit 0$/);
    expect(await run('aws', 'up')).toMatch(/Stopped: db-1.*exit 0$/s);
    await check();
  });
  expect(user.account.front.permissions.denials).toEqual([]);
});

it('etcd keeps its keys through a destroy, an emptied table and `skep down`', {
  timeout: 1_800_000,
}, async () => {
  const { user, skep, deploy, disconnect } = await openAccount();
  async function cdkDestroy(): Promise<void> {
    await disconnect();
    const options = [...user.context, '--output', join(user.environment.HOME!, 'assembly')];
    await promisify(execFile)(
      process.execPath,
      ['node_modules/aws-cdk/bin/cdk', 'destroy', '--force', ...options],
      {
        cwd: root,
        env: { ...process.env, ...user.environment, CI: 'false' },
      },
    );
    expect([user.machines(), user.controlInstance()]).toEqual([[], undefined]);
  }
  const dynamo = new DynamoDBClient(clientOf(user));
  const table = async () => (await dynamo.send(new ListTablesCommand({}))).TableNames![0]!;
  const volumes = () => user.account.front.volumes.all();

  await withEtcd({ deploy, skep, image: etcdImage() }, async ({ run, up, expectKeys, disks }) => {
    await cdkDestroy();
    expect(await disks('--runner', 'aws')).toMatchObject(Array(3).fill({ cluster: 'lab', state: 'unused' }));
    expect(await up()).toMatch(/earlier disks, with the data: db-1 /);
    await expectKeys();

    const machines = user.machines();
    await emptyTable(dynamo, await table());
    await expect
      .poll(() => run('status'), patiently)
      .toMatch(/does not list.*db-1, db-2, db-3.*skep aws up/s);
    expect(user.machines()).toEqual(machines);
    expect(await run('aws', 'up', '--yes')).toMatch(/exit 0$/);
    await expectKeys();

    expect(await run('down', '--yes')).toMatch(/3 GiB.*skep aws up.*exit 0$/s);
    expect(user.machines()).toEqual([]);
    expect(await run('aws', 'up')).toMatch(/exit 0$/);
    await expectKeys();

    await dynamo.send(new DeleteTableCommand({ TableName: await table() }));
    await cdkDestroy();
    expect(volumes()).toHaveLength(3);
    expect(await run('aws', 'destroy', '--delete-disks')).toMatch(/db-1 \(vol-.*--yes.*exit 2$/s);
    expect(await run('aws', 'destroy', '--delete-disks', '--yes')).toMatch(/exit 0$/);
    expect(volumes()).toEqual([]);
  });
  expect(user.account.front.permissions.denials).toEqual([]);
});
