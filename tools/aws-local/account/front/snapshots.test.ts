/** Tests the calls for snapshots through the AWS SDK, without MiniStack and guests. */
import { closeSync, mkdtempSync, openSync, readSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { EC2, type Filter } from '@aws-sdk/client-ec2';
import { expect, it, onTestFinished } from 'vitest';
import { isAllowed } from '../../../../infra/testing/policies.ts';
import { Actions } from './actions.ts';
import { Ec2 } from './ec2.ts';
import { Instances } from './instances.ts';
import { Volumes } from './volumes.ts';

const place = { region: 'eu-central-1', account: '123456789012' };
const KEY = `arn:aws:kms:${place.region}:${place.account}:key/old`;
const inZone = (letter: string) => ({ AvailabilityZone: place.region + letter, VolumeType: 'gp3' as const });
const owner = (Value: string) => [{ Key: 'owner', Value }];

/** An account with one volume, which has the tag `owner=us` and starts with "before". */
async function world() {
  const folder = mkdtempSync(join(tmpdir(), 'skep-volumes-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const instances = new Instances({} as never);
  const volumes = new Volumes({ instances }, { ...place, folder, onError: expect.fail });
  const front = new Ec2({ instances, volumes }, place);
  const actions = new Actions({ instances, volumes } as never, place);

  /** Without statements, the client is an administrator. */
  const clientWith = (Statement?: object[]) => {
    const policies = [{ name: 'test', policy: { Version: '2012-10-17', Statement } }];
    const handle = async ({ body }: { body: string }) => {
      for (const request of await actions.of({ service: 'ec2', body } as never)) {
        if (Statement && !(await isAllowed(`arn:aws:iam::${place.account}:role/test`, policies, request)))
          throw new Error(`may not ${request.action} on ${request.resource}`);
      }
      const answer = (await front.answer(body))!;
      return { response: { statusCode: answer.status, headers: {}, body: Buffer.from(answer.body) } };
    };
    const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
    return new EC2({ region: place.region, credentials, maxAttempts: 1, requestHandler: { handle } });
  };
  const ec2 = clientWith();
  const TagSpecifications = [{ ResourceType: 'volume' as const, Tags: owner('us') }];
  const created = await ec2.createVolume({
    ...inZone('a'),
    Size: 2,
    Encrypted: true,
    KmsKeyId: KEY,
    TagSpecifications,
  });
  const VolumeId = created.VolumeId!;
  await expect.poll(() => volumes.get(VolumeId).isCreating).toBe(false);
  writeFileSync(volumes.fileOf(VolumeId), 'before', { flag: 'r+' });
  const completed = (id: string) => expect.poll(() => volumes.snapshots.get(id).state).toBe('completed');
  return { instances, volumes, ec2, clientWith, VolumeId, completed };
}

it('a snapshot brings back the earlier content in another zone, even if its own has failed', async () => {
  const { instances, volumes, ec2, VolumeId, completed } = await world();
  const SnapshotId = (await ec2.createSnapshot({ VolumeId })).SnapshotId!;
  writeFileSync(volumes.fileOf(VolumeId), 'ruined', { flag: 'r+' });
  const restore = (letter: string, Size?: number) =>
    ec2.createVolume({ ...inZone(letter), SnapshotId, Size });
  await expect(restore('b')).rejects.toMatchObject({ name: 'IncorrectState' });
  await completed(SnapshotId);
  await expect(restore('b', 1)).rejects.toThrow('smaller than snapshot');

  await instances.failZone(`${place.region}a`);
  await expect(restore('a')).rejects.toMatchObject({ name: 'InsufficientVolumeCapacity' });
  await expect(ec2.deleteVolume({ VolumeId })).rejects.toMatchObject({ name: 'ServiceUnavailable' });
  await ec2.createTags({ Resources: [VolumeId], Tags: owner('them') });

  const restored = await restore('b');
  expect(restored).toMatchObject({ State: 'creating', Size: 2, SnapshotId, KmsKeyId: KEY, Tags: [] });
  await ec2.deleteSnapshot({ SnapshotId });
  const path = volumes.fileOf(restored.VolumeId!);
  const file = openSync(path, 'r');
  const start = Buffer.alloc('before'.length);
  readSync(file, start);
  closeSync(file);
  expect(start.toString()).toBe('before');
  expect(statSync(path).blocks * 512).toBeLessThan(2 ** 21);
  await expect(restore('b')).rejects.toMatchObject({ name: 'InvalidSnapshot.NotFound' });
});

it('a snapshot has only its own tags, and listings filter by them', async () => {
  const { ec2, VolumeId } = await world();
  const SnapshotId = (await ec2.createSnapshot({ VolumeId, Description: 'nightly' })).SnapshotId!;
  const listed = async (...Filters: Filter[]) =>
    (await ec2.describeSnapshots({ OwnerIds: ['self'], Filters })).Snapshots;
  expect(await listed({ Name: 'volume-id', Values: [VolumeId] })).toMatchObject([
    {
      SnapshotId,
      VolumeId,
      VolumeSize: 2,
      State: 'pending',
      Description: 'nightly',
      KmsKeyId: KEY,
      Tags: [],
    },
  ]);
  const Resources = [SnapshotId];
  const ours = { Name: 'tag:owner', Values: ['us'] };
  await ec2.createTags({ Resources, Tags: owner('us') });
  await ec2.deleteTags({ Resources, Tags: owner('them') });
  expect(await listed(ours)).toHaveLength(1);
  await ec2.deleteTags({ Resources, Tags: [{ Key: 'owner' }] });
  expect(await listed(ours)).toEqual([]);
});

it('IAM judges a snapshot by its own ARN and tags', async () => {
  const { ec2, clientWith, VolumeId, completed } = await world();
  const allow = (Action: string[], Resource: string, Condition = {}) => ({
    Effect: 'Allow',
    Action,
    Resource,
    Condition,
  });
  const snapshots = `arn:aws:ec2:${place.region}::snapshot/*`;
  const volumes = `arn:aws:ec2:${place.region}:${place.account}:volume/*`;
  const ours = { StringEquals: { 'aws:ResourceTag/owner': 'us' } };
  const role = clientWith([
    allow(['ec2:CreateSnapshot'], volumes, ours),
    allow(['ec2:CreateSnapshot'], snapshots, { StringEquals: { 'aws:RequestTag/owner': 'us' } }),
    allow(['ec2:CreateTags'], '*', { Null: { 'ec2:CreateAction': 'false' } }),
    allow(['ec2:CreateVolume'], volumes),
    allow(['kms:*'], KEY),
    allow(['ec2:CreateVolume', 'ec2:DeleteSnapshot'], snapshots, ours),
    allow(['ec2:DeleteTags'], '*', { 'ForAllValues:StringEquals': { 'aws:TagKeys': ['note'] } }),
  ]);
  await expect(role.createSnapshot({ VolumeId })).rejects.toThrow('may not ec2:CreateSnapshot');
  const TagSpecifications = [{ ResourceType: 'snapshot' as const, Tags: owner('us') }];
  const SnapshotId = (await role.createSnapshot({ VolumeId, TagSpecifications })).SnapshotId!;
  const Resources = [SnapshotId, VolumeId];
  await completed(SnapshotId);
  await role.createVolume({
    ...inZone('b'),
    SnapshotId,
    TagSpecifications: [{ ResourceType: 'volume', Tags: owner('us') }],
  });
  await role.deleteTags({ Resources, Tags: [{ Key: 'note' }] });
  await expect(role.deleteTags({ Resources, Tags: owner('us') })).rejects.toThrow('may not ec2:DeleteTags');
  await expect(role.createTags({ Resources, Tags: owner('us') })).rejects.toThrow('may not ec2:CreateTags');

  await ec2.createTags({ Resources, Tags: owner('them') });
  await expect(role.createVolume({ ...inZone('b'), SnapshotId })).rejects.toThrow(`::snapshot/${SnapshotId}`);
  await expect(role.deleteSnapshot({ SnapshotId })).rejects.toThrow('may not ec2:DeleteSnapshot');
});
