/** The commands of docs/how-to/keep-data.md#restore-a-group, on an emulated account. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  CreateSnapshotCommand,
  CreateTagsCommand,
  CreateVolumeCommand,
  DeleteVolumeCommand,
  EC2Client,
} from '@aws-sdk/client-ec2';
import { InvokeCommand, LambdaClient, ListFunctionsCommand } from '@aws-sdk/client-lambda';
import { Cluster } from '@skep/infra';
import { Template } from 'aws-cdk-lib/assertions';
import * as backup from 'aws-cdk-lib/aws-backup';
import { App, Stack } from 'aws-cdk-lib/core';
import { expect } from 'vitest';
import { clientOf, type EmulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import { root } from '../../tools/current-build.ts';
import { COUNTER, type openProject, patiently } from '../cli/kept-data.ts';

/** Synthesizes the guide's backup plan, and returns whether it selects a resource with these tags. */
function guideSelection(deploymentName: string) {
  const guide = readFileSync(join(root, 'docs/how-to/keep-data.md'), 'utf8');
  const snippet = /import \* as backup from 'aws-cdk-lib\/aws-backup';\n(.+?)```/s.exec(guide)![1]!;
  const app = new App();
  const stack = new Stack(app, deploymentName);
  const cluster = new Cluster(stack, 'Lab', {
    cluster: false,
    image: `registry.example/skep@sha256:${'0'.repeat(64)}`,
  });
  const addPlan = new Function('backup', 'Stack', 'app', 'stack', 'cluster', `${snippet}return backups;`);
  const backups: Stack = addPlan(backup, Stack, app, stack, cluster);
  const [selection] = Object.values(
    Template.fromStack(backups).findResources('AWS::Backup::BackupSelection'),
  );
  const { ListOfTags, Resources } = selection!.Properties.BackupSelection;
  expect([ListOfTags.length, Resources]).toEqual([1, undefined]);
  const [{ ConditionKey, ConditionValue }] = ListOfTags;
  return ({ tags }: { tags: readonly { Key: string; Value?: string }[] }) =>
    tags.some(({ Key, Value }) => Key === ConditionKey && Value === ConditionValue);
}

export async function expectToRestoreVolumes(
  user: EmulatedUser,
  project: ReturnType<typeof openProject>,
): Promise<void> {
  const { instances, volumes, permissions } = user.account.front;
  const ec2 = new EC2Client(clientOf(user));
  const isSelected = guideSelection('Skep');
  const selected = () => volumes.all().filter(isSelected);
  /** Like AWS Backup, this copies the volume's tags, unless `hasTags` is false. */
  async function takeSnapshot(VolumeId: string, hasTags = true): Promise<string> {
    const Tags = [...volumes.get(VolumeId).tags];
    const TagSpecifications = hasTags ? [{ ResourceType: 'snapshot' as const, Tags }] : [];
    return (await ec2.send(new CreateSnapshotCommand({ VolumeId, TagSpecifications }))).SnapshotId!;
  }

  const { apply, run, disks, node, folder } = project;
  const slots = ['db-1', 'db-2'];
  const db = { count: 2, command: COUNTER, disk: '1GiB', ready: { log: 'starts' }, minReady: '1s' };
  const expectStarts = (slot: string, starts: string) =>
    expect.poll(() => node(slot), patiently).toMatchObject({ health: 'healthy', tags: { starts } });
  expect(await apply({ db })).toMatch(/exit 0$/);
  const untilUsable = (id: string) =>
    expect.poll(() => run('disks', 'snapshots'), patiently).toMatch(new RegExp(`${id} +yes`));
  const currentIds = async () => (await disks()).filter(({ assignment }) => !assignment).map(({ id }) => id);
  const first = await currentIds();
  expect(
    selected()
      .map(({ volumeId }) => volumeId)
      .sort(),
  ).toEqual(first.toSorted());
  expect(instances.all().filter(({ launch }) => isSelected({ tags: launch.instanceTags }))).toEqual([]);

  expect(await run('nodes', 'restore', 'db', '--yes')).toMatch(/no snapshot of db-1.*exit 3$/s);
  for (const slot of slots)
    expect(await run('exec', slot, 'echo early >$SKEP_DATA/signed; sync')).toMatch(/exit 0$/);
  const untagged = await takeSnapshot(first[1]!, false);
  const snapshot = await takeSnapshot(first[0]!);
  await untilUsable(snapshot);
  for (const slot of slots)
    expect(
      await run(
        'exec',
        slot,
        'echo ruined >$SKEP_DATA/starts; echo late-$SKEP_SLOT >$SKEP_DATA/signed; sync',
      ),
    ).toMatch(/exit 0$/);

  const machines = user.machines();
  expect(await run('nodes', 'restore', 'db', '--yes')).toContain(
    `--resources ${untagged} --tags Key=skep:deployment,Value=Skep`,
  );
  // Even a caller that skips the control API's check cannot read that snapshot.
  const lambda = new LambdaClient(clientOf(user));
  const { Functions } = await lambda.send(new ListFunctionsCommand({}));
  const { FunctionName } = Functions!.find(
    ({ Environment }) => Environment?.Variables?.SKEP_LAUNCH_TEMPLATE,
  )!;
  const zone = (await disks())[0]!.zone;
  const foreign = await ec2.send(
    new CreateVolumeCommand({ AvailabilityZone: zone, SnapshotId: untagged, VolumeType: 'gp3' }),
  );
  const owner = { clusterUid: 'a'.repeat(32), cluster: 'lab', slot: 'db-1', host: '10.0.0.9' };
  for (const request of [
    { action: 'prepare-disks', disks: [{ ...owner, snapshot: untagged, zone, sizeGiB: 1 }] },
    { action: 'assign-disks', disks: [{ ...owner, id: foreign.VolumeId, isEmpty: false, replaces: [] }] },
  ])
    await lambda.send(new InvokeCommand({ FunctionName, Payload: JSON.stringify(request) }));
  expect(permissions.denials.splice(0)).toEqual([
    expect.stringMatching(`may not ec2:CreateVolume on .*${untagged}`),
    expect.stringMatching(`may not ec2:CreateTags on .*${foreign.VolumeId}`),
  ]);
  await ec2.send(new DeleteVolumeCommand({ VolumeId: foreign.VolumeId }));

  // db-2 gets a volume that the user has restored, and db-1 gets a snapshot.
  const Tags = [{ Key: 'skep:deployment', Value: 'Skep' }];
  const AvailabilityZone = (await disks())[1]!.zone;
  const { VolumeId } = await ec2.send(
    new CreateVolumeCommand({ AvailabilityZone, SnapshotId: untagged, VolumeType: 'gp3' }),
  );
  await ec2.send(new CreateTagsCommand({ Resources: [VolumeId!], Tags }));
  const restore = ['nodes', 'restore', 'db', '--backup', snapshot, `db-2=${VolumeId}`];
  await expect
    .poll(() => run(...restore), patiently)
    .toMatch(/db-1 +snap-\w+ +db-1 +20.*Use --yes.*exit 2$/s);
  expect(user.machines()).toEqual(machines);

  // The guide's procedure carries a file from each old disk to the restored one.
  expect(await run('nodes', 'stop', 'db')).toMatch(/exit 0$/);
  for (const slot of slots) expect(await run('cp', `${slot}:signed`, join(folder, slot))).toMatch(/exit 0$/);
  expect(await run(...restore, '--yes')).toMatch(
    /db-2 has the disk vol-\w+\. It is stopped.*run `skep nodes start db`.*exit 0$/s,
  );
  for (const slot of slots) {
    expect(await run('exec', slot, 'cat $SKEP_DATA/signed')).toMatch(/^early\n.*exit 0$/s);
    expect(await run('cp', join(folder, slot), `${slot}:signed`)).toMatch(/exit 0$/);
  }
  for (const slot of slots)
    expect(await node(slot)).toMatchObject({ stop: 'complete', program: { starts: 0 } });
  expect(await run('nodes', 'start', 'db')).toMatch(/exit 0$/);
  for (const slot of slots) {
    await expectStarts(slot, 'xx');
    expect(await run('exec', slot, 'cat $SKEP_DATA/signed')).toContain(`late-${slot}`);
  }
  // A plan for the whole account also takes snapshots of replaced disks.
  await untilUsable(await takeSnapshot(first[0]!));
  expect(await run('nodes', 'restore', 'db-1', '--dry-run')).toMatch(/not its current disk.*exit 3$/s);
  const second = await currentIds();
  expect(
    selected()
      .map(({ volumeId }) => volumeId)
      .sort(),
  ).toEqual(second.toSorted());
  expect((await disks()).filter(({ assignment }) => assignment === 'replaced').map(({ id }) => id)).toEqual(
    first,
  );
  expect(await run('disks', 'delete', ...first, '--yes')).toMatch(/exit 0$/);

  // The tunnel would end with the control API's instance, so another zone fails.
  const controlZone = user.controlInstance()!.subnet.zone;
  const lost = (await disks()).find((disk) => disk.zone !== controlZone)!;
  const { address } = (await node(lost.slot))!;
  await untilUsable(await takeSnapshot(lost.id));
  await instances.failZone(lost.zone!);
  const moved = await run('nodes', 'move', lost.slot, '--zone', controlZone, '--force', '--start', '--yes');
  expect(moved).toMatch(new RegExp(`in ${controlZone}, at .*Two copies.*exit 0$`, 's'));
  expect((await node(lost.slot))!.address).not.toEqual(address);
  await expectStarts(lost.slot, 'xxx');
  const other = slots.find((slot) => slot !== lost.slot)!;
  const { host } = (await node(lost.slot))!.address!;
  await expect.poll(() => run('exec', other, `getent hosts ${lost.slot}`), patiently).toContain(`${host} `);
  await instances.recoverZone(lost.zone!);
  await expect.poll(() => run('disks', 'delete', lost.id, '--yes'), patiently).toMatch(/exit 0$/);
  expect(await run('status')).toMatch(/exit 0$/);
}
