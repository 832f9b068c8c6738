import {
  AutoScalingClient,
  CreateAutoScalingGroupCommand,
  CreateLaunchConfigurationCommand,
  DescribeAutoScalingGroupsCommand,
} from '@aws-sdk/client-auto-scaling';
import { CloudFormationClient, CreateStackCommand, DeleteStackCommand } from '@aws-sdk/client-cloudformation';
import {
  CreateNetworkInterfaceCommand,
  CreateVolumeCommand,
  DescribeImagesCommand,
  DescribeInstancesCommand,
  DescribeNetworkInterfacesCommand,
  DescribeVolumesCommand,
  RunInstancesCommand,
} from '@aws-sdk/client-ec2';
import {
  CreateLoadBalancerCommand,
  DescribeLoadBalancersCommand,
  ElasticLoadBalancingV2Client,
} from '@aws-sdk/client-elastic-load-balancing-v2';
import { tagKeys } from '@skep/contract';
import { createNodeHost } from '@skep/host/node';
import { type OwnDeployment, reap } from '@skep/lambdas/reap';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type MotoAccount, startMotoAccount } from './deployment-on-moto.ts';

const PAST = '2020-01-01T00:00:00Z';
const FUTURE = '2999-01-01T00:00:00Z';
const template = JSON.stringify({ Resources: { Topic: { Type: 'AWS::SNS::Topic' } } });

describe('reaping on moto', { timeout: 120_000 }, () => {
  let account: MotoAccount;
  let autoScaling: AutoScalingClient;
  let cloudFormation: CloudFormationClient;
  let balancing: ElasticLoadBalancingV2Client;
  let imageId: string;
  beforeAll(async () => {
    account = await startMotoAccount();
    autoScaling = new AutoScalingClient();
    cloudFormation = new CloudFormationClient();
    balancing = new ElasticLoadBalancingV2Client();
    const { Images } = await account.ec2.send(new DescribeImagesCommand({ Owners: ['amazon'] }));
    imageId = Images![0]!.ImageId!;
    await autoScaling.send(
      new CreateLaunchConfigurationCommand({
        LaunchConfigurationName: 'control',
        ImageId: imageId,
        InstanceType: 't4g.small',
      }),
    );
  }, 60_000);
  afterAll(async () => {
    for (const client of [autoScaling, cloudFormation, balancing]) client.destroy();
    await account.stop();
  });

  const tagsOf = (deployment: string, rest: Record<string, string>) =>
    Object.entries({ [tagKeys.deployment]: deployment, ...rest }).map(([Key, Value]) => ({ Key, Value }));
  const machine = { [tagKeys.token]: 'a'.repeat(64) };

  async function makeInstance(deployment: string, rest: Record<string, string>): Promise<string> {
    const { Instances } = await account.ec2.send(
      new RunInstancesCommand({
        MinCount: 1,
        MaxCount: 1,
        ImageId: imageId,
        SubnetId: account.subnets[0]!.subnetId,
        TagSpecifications: [{ ResourceType: 'instance', Tags: tagsOf(deployment, rest) }],
      }),
    );
    return Instances![0]!.InstanceId!;
  }

  async function makeInterface(deployment: string, rest: Record<string, string>): Promise<string> {
    const Tags = tagsOf(deployment, rest);
    const { NetworkInterface } = await account.ec2.send(
      new CreateNetworkInterfaceCommand({
        SubnetId: account.subnets[0]!.subnetId,
        TagSpecifications: [{ ResourceType: 'network-interface', Tags }],
      }),
    );
    return NetworkInterface!.NetworkInterfaceId!;
  }

  async function makeGroup(name: string, deployment: string, rest: Record<string, string>): Promise<void> {
    await autoScaling.send(
      new CreateAutoScalingGroupCommand({
        AutoScalingGroupName: name,
        LaunchConfigurationName: 'control',
        MinSize: 1,
        MaxSize: 1,
        DesiredCapacity: 1,
        VPCZoneIdentifier: account.subnets[0]!.subnetId,
        Tags: tagsOf(deployment, rest).map((tag) => ({ ...tag, PropagateAtLaunch: true })),
      }),
    );
  }

  async function makeBalancer(
    Name: string,
    deployment: string,
    rest: Record<string, string>,
  ): Promise<string> {
    const Subnets = account.subnets.slice(0, 2).map(({ subnetId }) => subnetId);
    const { LoadBalancers } = await balancing.send(
      new CreateLoadBalancerCommand({ Name, Subnets, Tags: tagsOf(deployment, rest) }),
    );
    return LoadBalancers![0]!.LoadBalancerArn!;
  }

  async function desired(name: string): Promise<number> {
    const { AutoScalingGroups } = await autoScaling.send(
      new DescribeAutoScalingGroupsCommand({ AutoScalingGroupNames: [name] }),
    );
    return AutoScalingGroups![0]!.DesiredCapacity!;
  }

  async function isRunning(instanceId: string): Promise<boolean> {
    const request = new DescribeInstancesCommand({ InstanceIds: [instanceId] });
    const { Reservations } = await account.ec2.send(request);
    return Reservations![0]!.Instances![0]!.State!.Name === 'running';
  }

  const run = (own?: OwnDeployment) => {
    const { clock } = createNodeHost();
    return reap(
      { clock, ec2: account.ec2, autoScaling, cloudFormation, balancing },
      own === undefined ? {} : { own },
    );
  };

  it('reaps only expired instances, interfaces, groups and load balancers', async () => {
    const expired = { [tagKeys.expiresAt]: PAST };
    const late = await makeInstance('late', { ...machine, ...expired });
    const free = await makeInterface('late', { ...machine, ...expired });
    await makeGroup('late-control', 'late', expired);
    const living = await makeInstance('living', { ...machine, [tagKeys.expiresAt]: FUTURE });
    const lasting = await makeInstance('lasting', machine);
    await makeGroup('living-control', 'living', { [tagKeys.expiresAt]: 'never' });
    const balancer = await makeBalancer('late-balancer', 'late', expired);
    const kept = await makeBalancer('living-balancer', 'living', { [tagKeys.expiresAt]: FUTURE });

    expect(await run()).toEqual({
      terminated: [late],
      interfaces: [free],
      groups: ['late-control'],
      balancers: [balancer],
      disks: [],
      left: [],
    });
    expect(await isRunning(late)).toBe(false);
    expect([await isRunning(living), await isRunning(lasting)]).toEqual([true, true]);
    expect([await desired('late-control'), await desired('living-control')]).toEqual([0, 1]);
    const { NetworkInterfaces = [] } = await account.ec2.send(
      new DescribeNetworkInterfacesCommand({
        Filters: [{ Name: `tag:${tagKeys.deployment}`, Values: ['late'] }],
      }),
    );
    expect(NetworkInterfaces.map(({ NetworkInterfaceId }) => NetworkInterfaceId)).not.toContain(free);
    const { LoadBalancers = [] } = await balancing.send(new DescribeLoadBalancersCommand({}));
    expect(LoadBalancers.map(({ LoadBalancerArn }) => LoadBalancerArn)).toEqual([kept]);
    expect(await run()).toEqual({
      terminated: [],
      interfaces: [],
      groups: [],
      balancers: [],
      disks: [],
      left: [],
    });
  });

  it('reaps instances whose stack no longer exists, but no disk', async () => {
    const make = async (StackName: string) =>
      (await cloudFormation.send(new CreateStackCommand({ StackName, TemplateBody: template }))).StackId!;
    const [gone, there] = [await make('gone'), await make('there')];
    const orphan = await makeInstance('gone', { ...machine, [tagKeys.stack]: gone });
    const kept = await makeInstance('there', { ...machine, [tagKeys.stack]: there });
    const forgotten = await makeInstance('forgotten', {
      ...machine,
      [tagKeys.stack]: there.replace('stack/there', 'stack/forgotten'),
    });
    const Tags = tagsOf('gone', { [tagKeys.disk]: 'b', [tagKeys.stack]: gone, [tagKeys.expiresAt]: PAST });
    const { VolumeId } = await account.ec2.send(
      new CreateVolumeCommand({
        AvailabilityZone: account.subnets[0]!.zone,
        Size: 1,
        TagSpecifications: [{ ResourceType: 'volume', Tags }],
      }),
    );
    expect(await run()).toMatchObject({ terminated: [forgotten] });
    await cloudFormation.send(new DeleteStackCommand({ StackName: gone }));
    expect(await run()).toMatchObject({ terminated: [orphan] });
    const { Volumes } = await account.ec2.send(new DescribeVolumesCommand({ VolumeIds: [VolumeId!] }));
    expect(Volumes).toMatchObject([{ State: 'available' }]);
    expect([await isRunning(kept), await isRunning(forgotten)]).toEqual([true, false]);
  });

  it('deletes the disk of an expired rehearsal, and no other disk', async () => {
    const uid = 'c'.repeat(32);
    const names = {
      [tagKeys.disk]: 'b',
      [tagKeys.cluster]: 'run',
      [tagKeys.slot]: 'db-1',
      [tagKeys.uid]: uid,
    };
    const makeVolume = async (rest: Record<string, string>) => {
      const command = new CreateVolumeCommand({
        AvailabilityZone: account.subnets[0]!.zone,
        Size: 1,
        TagSpecifications: [{ ResourceType: 'volume', Tags: tagsOf('disks', { ...names, ...rest }) }],
      });
      return (await account.ec2.send(command)).VolumeId!;
    };
    const ofRehearsal = await makeVolume({ [tagKeys.endsWithRun]: uid });
    const lasting = await makeVolume({});
    const restored = await makeVolume({ [tagKeys.endsWithRun]: 'd'.repeat(32) });
    expect(await run({ deployment: 'disks', expiresAt: FUTURE })).toMatchObject({ disks: [] });
    expect(await run({ deployment: 'disks', expiresAt: PAST })).toMatchObject({
      disks: [ofRehearsal],
      left: [],
    });
    const Filters = [{ Name: `tag:${tagKeys.deployment}`, Values: ['disks'] }];
    const { Volumes } = await account.ec2.send(new DescribeVolumesCommand({ Filters }));
    expect(Volumes!.map(({ VolumeId }) => VolumeId)).toEqual([lasting, restored]);
  });

  it('limits itself to its own deployment and uses the current expiry time', async () => {
    const expired = { ...machine, [tagKeys.expiresAt]: PAST };
    const [own, foreign] = [await makeInstance('mine', expired), await makeInstance('yours', expired)];
    expect((await run({ deployment: 'mine', expiresAt: FUTURE })).terminated).toEqual([]);
    expect((await run({ deployment: 'mine', expiresAt: PAST })).terminated).toEqual([own]);
    expect(await isRunning(foreign)).toBe(true);
  });
});
