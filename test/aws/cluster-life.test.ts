/** The life of a stack's cluster of etcd, on an emulated account (see README.md). No step may lose a key. */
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
import { clientOf, type EmulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import { root } from '../../tools/current-build.ts';
import { patiently, withEtcd } from '../cli/kept-data.ts';
import { STEP_MS, useAccount } from './open-account.ts';
import { etcdImage } from './redis-image.ts';

let user: EmulatedUser;
let dynamo: DynamoDBClient;
const { skep, deploy, disconnect } = useAccount((opened) => {
  user = opened;
  dynamo = new DynamoDBClient(clientOf(user));
});

const volumes = () => user.account.front.volumes.all();
const table = async () => (await dynamo.send(new ListTablesCommand({}))).TableNames![0]!;

async function emptyTable(): Promise<void> {
  const TableName = await table();
  const { Table } = await dynamo.send(new DescribeTableCommand({ TableName }));
  const names = Table!.KeySchema!.map(({ AttributeName }) => AttributeName!);
  for await (const { Items = [] } of paginateScan({ client: dynamo }, { TableName }))
    for (const item of Items) {
      const Key = Object.fromEntries(names.map((name) => [name, item[name]!]));
      await dynamo.send(new DeleteItemCommand({ TableName, Key }));
    }
}

async function cdkDestroy(): Promise<void> {
  await disconnect();
  const options = [...user.context, '--output', join(user.environment.HOME!, 'assembly')];
  await promisify(execFile)(
    process.execPath,
    ['node_modules/aws-cdk/bin/cdk', 'destroy', '--force', ...options],
    {
      cwd: root,
      env: { ...process.env, ...user.environment, CI: 'false', CDK_VALIDATION: 'false' },
    },
  );
  expect([user.machines(), user.controlInstance()]).toEqual([[], undefined]);
}

it('etcd keeps its keys through a power cut, a night, an emptied table and a destroy', {
  timeout: STEP_MS,
}, async () => {
  const zones = ['a', 'b', 'c'].map((zone) => user.account.region + zone);
  const runner = { deploy, skep, image: etcdImage(), spec: { placement: { zones } } };
  await withEtcd(runner, async ({ run, up, expectKeys, disks, node, cluster }) => {
    expect(
      volumes()
        .map(({ request }) => request.AvailabilityZone)
        .sort(),
    ).toEqual(zones);
    expect(volumes()).toMatchObject(Array(3).fill({ request: { Encrypted: true } }));
    const volumeIds = volumes().map(({ volumeId }) => volumeId);
    const images = async () => (await cluster())!.nodes.map(({ revision }) => revision?.groupImage);
    const firstImages = await images();

    user.account.front.instances.terminate(user.machines(), true);
    await expectKeys();
    expect(await images()).toEqual(firstImages);

    expect(await run('nodes', 'stop', 'db-1')).toMatch(/exit 0$/);
    expect(await run('down', '--yes')).toMatch(/3 GiB.*skep aws up.*exit 0$/s);
    expect(user.machines()).toEqual([]);
    expect(await run('aws', 'up')).toMatch(/Stopped: db-1.*exit 0$/s);
    await expect
      .poll(() => run('status'), patiently)
      .toMatch(/^Cluster lab is well, and db-1 is stopped on request\./);
    expect(await node('db-1')).toMatchObject({ program: { starts: 0 } });
    expect(await run('nodes', 'start', 'db-1')).toMatch(/exit 0$/);
    await expectKeys();

    const machines = user.machines();
    await emptyTable();
    await expect
      .poll(() => run('status'), patiently)
      .toMatch(/does not list.*db-1, db-2, db-3.*skep aws up/s);
    expect(user.machines()).toEqual(machines);
    expect(await run('aws', 'up', '--yes')).toMatch(/exit 0$/);
    await expectKeys();

    await dynamo.send(new DeleteTableCommand({ TableName: await table() }));
    await cdkDestroy();
    expect(await disks('--runner', 'aws')).toMatchObject(Array(3).fill({ cluster: 'lab', state: 'unused' }));
    expect(await up()).toMatch(/earlier disks, with the data: db-1 .*exit 0$/s);
    await expectKeys();

    await cdkDestroy();
    expect(volumes().map(({ volumeId }) => volumeId)).toEqual(volumeIds);
    expect(await run('aws', 'destroy', '--delete-disks')).toMatch(/db-1 \(vol-.*--yes.*exit 2$/s);
    expect(await run('aws', 'destroy', '--delete-disks', '--yes')).toMatch(/exit 0$/);
    expect(volumes()).toEqual([]);
  });
});
