/** Tests the real `deploy` and `teardown` handlers against moto. */
import {
  CloudWatchLogsClient,
  CreateLogGroupCommand,
  CreateLogStreamCommand,
  PutLogEventsCommand,
} from '@aws-sdk/client-cloudwatch-logs';
import {
  CreateNetworkInterfaceCommand,
  DescribeInstanceAttributeCommand,
  DescribeNetworkInterfacesCommand,
  RunInstancesCommand,
} from '@aws-sdk/client-ec2';
import {
  ConsoleAnswer,
  LaunchAnswer,
  ListAnswer,
  type MachineOrder,
  type MachineToken,
  TeardownAnswer,
  tagKeys,
} from '@skep/contract';
import { AwsFunctions } from '@skep/control-api/launchers/aws-functions';
import { machineOrder } from '@skep/lambdas/testing';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { type MotoAccount, MotoDeployment, startMotoAccount } from './deployment-on-moto.ts';

const TIMEOUT_MS = 60_000;
const otherUid = 'd'.repeat(32);

describe('launching on moto', { timeout: 120_000 }, () => {
  let account: MotoAccount;
  let deployment: MotoDeployment;
  let deployments = 0;
  beforeAll(async () => {
    account = await startMotoAccount();
  }, TIMEOUT_MS);
  afterAll(() => account.stop());
  beforeEach(async () => {
    deployments += 1;
    deployment = await MotoDeployment.start(account, `launching-${deployments}`);
  }, TIMEOUT_MS);
  afterEach(() => deployment.stop());

  let addresses = 3;
  /** Addresses must be unique, because all deployments share one network. */
  const nextAddress = () => {
    addresses += 1;
    return `10.0.0.${addresses}`;
  };
  const order = (machine: Parameters<typeof machineOrder>[0] = {}) =>
    machineOrder(machine, { address: nextAddress() });
  const functions = () => new AwsFunctions({ lambda: deployment.lambda });
  const launch = async (...machines: MachineOrder[]) =>
    (await functions().call('deploy', { action: 'launch', machines }, LaunchAnswer)).outcomes;
  const list = async (which: object = {}) =>
    (await functions().call('deploy', { action: 'list', ...which }, ListAnswer)).instances;
  const tearDown = (request: object) => functions().call('teardown', request, TeardownAnswer);
  const stateOf = async (machine: MachineToken) =>
    (await deployment.instancesOf(machine)).map(({ State }) => State?.Name);
  const interfaces = async () => {
    const Filters = [{ Name: `tag:${tagKeys.deployment}`, Values: [deployment.name] }];
    return (
      (await account.ec2.send(new DescribeNetworkInterfacesCommand({ Filters }))).NetworkInterfaces ?? []
    );
  };

  it('reads the log of an attempt from CloudWatch, also without its instance', async () => {
    const { machine } = order();
    const read = () =>
      functions().call('deploy', { action: 'console', machine, tailBytes: 100 }, ConsoleAnswer);
    expect(await read()).toEqual({ text: '' });
    const logs = new CloudWatchLogsClient();
    const logGroupName = account.environment.SKEP_LOG_GROUP;
    const logStreamName = `nodes/${machine.slot}@1/attempt-1/${machine.clusterUid}`;
    const logEvents = [{ timestamp: Date.now(), message: 'pull denied' }];
    await logs.send(new CreateLogGroupCommand({ logGroupName }));
    await logs.send(new CreateLogStreamCommand({ logGroupName, logStreamName }));
    await logs.send(new PutLogEventsCommand({ logGroupName, logStreamName, logEvents }));
    expect(await read()).toEqual({ text: 'pull denied\n' });
  });

  it('launches each machine with its address, template, tags and user data', async () => {
    const orders = [
      machineOrder({ slot: 'bootstrap-1' }, { address: '10.0.0.200' }),
      machineOrder(
        { slot: 'peer-1', generation: 2 },
        { address: '10.0.1.4', placement: { instanceType: 't4g.medium' } },
      ),
      machineOrder({ slot: 'peer-2' }, { address: '10.0.1.5', placement: { zone: 'eu-central-1a' } }),
    ];
    const outcomes = await launch(...orders);
    expect(outcomes.map(({ outcome }) => outcome)).toEqual(['launched', 'launched', 'no-capacity']);
    const [bootstrap] = await deployment.instancesOf(orders[0]!.machine);
    const [peer] = await deployment.instancesOf(orders[1]!.machine);
    expect(bootstrap).toMatchObject({
      PrivateIpAddress: '10.0.0.200',
      SubnetId: account.subnets[0]!.subnetId,
      InstanceType: 't4g.small',
      Placement: { AvailabilityZone: 'eu-central-1a' },
    });
    expect(peer).toMatchObject({ PrivateIpAddress: '10.0.1.4', InstanceType: 't4g.medium' });
    const tags = Object.fromEntries(peer!.Tags!.map(({ Key, Value }) => [Key, Value]));
    expect(tags).toMatchObject({
      'skep:deployment': deployment.name,
      'skep:uid': orders[1]!.machine.clusterUid,
      'skep:slot': 'peer-1',
      'skep:group': 'others',
      'skep:generation': '2',
      'skep:attempt': '1',
      'skep:token': orders[1]!.machine.token,
      'skep:stack': expect.stringContaining(`stack/${deployment.name}/`),
    });
    const { UserData } = await account.ec2.send(
      new DescribeInstanceAttributeCommand({ InstanceId: peer!.InstanceId!, Attribute: 'userData' }),
    );
    const userData = Buffer.from(UserData!.Value!, 'base64').toString();
    expect(userData).toMatch(/^#cloud-config\n/);
    expect(userData).toContain(orders[1]!.config.joinSecret);
  });

  it('lists live instances, optionally by cluster or id', async () => {
    const [one, other] = [order(), order({ clusterUid: otherUid })];
    await launch(one, other);
    expect((await list()).map(({ machine }) => machine.clusterUid).sort()).toEqual([
      one.machine.clusterUid,
      otherUid,
    ]);
    const [listed] = await list({ clusterUid: otherUid });
    expect(listed).toMatchObject({ machine: other.machine, state: 'running' });
    expect(await list({ instanceIds: [listed!.instanceId] })).toEqual([listed]);
    await deployment.terminateInstance(listed!.instanceId);
    expect(await list({ instanceIds: [listed!.instanceId] })).toEqual([]);
    expect(await list({ clusterUid: otherUid })).toEqual([]);
  });

  it('terminates only the requested machines of its own deployment', async () => {
    const [one, other] = [order(), order({ slot: 'peer-2' })];
    await launch(one, other);
    const { Instances } = await account.ec2.send(
      new RunInstancesCommand({
        MinCount: 1,
        MaxCount: 1,
        ImageId: (await deployment.instancesOf(one.machine))[0]!.ImageId!,
        TagSpecifications: [
          {
            ResourceType: 'instance',
            Tags: [
              { Key: tagKeys.deployment, Value: 'somebody-elses' },
              { Key: tagKeys.token, Value: one.machine.token },
              { Key: tagKeys.uid, Value: one.machine.clusterUid },
            ],
          },
        ],
      }),
    );
    const foreign = Instances![0]!.InstanceId!;
    expect(await tearDown({ scope: 'machines', machines: [one.machine], waitMs: 10_000 })).toEqual({
      state: 'gone',
      left: [],
      gone: [one.machine.token],
    });
    expect(await stateOf(one.machine)).toEqual(['terminated']);
    expect(await stateOf(other.machine)).toEqual(['running']);
    await tearDown({ scope: 'cluster', waitMs: 10_000 });
    expect(await stateOf(other.machine)).toEqual(['terminated']);
    expect(await deployment.isRunning(foreign)).toBe(true);
  });

  it('returns the state "ending" from a teardown without waitMs, and "gone" from the next call', async () => {
    const requested = order();
    const { machine } = requested;
    await launch(requested);
    const ending = await tearDown({ scope: 'machines', machines: [machine] });
    expect(ending).toMatchObject({
      state: 'ending',
      left: [expect.stringMatching(/^peer-1@1: i-[0-9a-f]+ is running$/)],
    });
    expect((await tearDown({ scope: 'machines', machines: [machine] })).state).toBe('gone');
    expect((await tearDown({ scope: 'machines', machines: [machine] })).state).toBe('gone');
    expect(await launch(requested)).toMatchObject([{ outcome: 'exited' }]);
  });

  it('tears down one cluster with its interfaces and blocks further launches in it', async () => {
    const one = order();
    const other = order({ clusterUid: otherUid });
    await launch(one, other);
    const Tags = [
      { Key: tagKeys.deployment, Value: deployment.name },
      { Key: tagKeys.uid, Value: one.machine.clusterUid },
      { Key: tagKeys.token, Value: one.machine.token },
    ];
    await account.ec2.send(
      new CreateNetworkInterfaceCommand({
        SubnetId: account.subnets[0]!.subnetId,
        TagSpecifications: [{ ResourceType: 'network-interface', Tags }],
      }),
    );
    expect(await interfaces()).not.toEqual([]);
    await expect(tearDown({ scope: 'cluster', cluster: 'unknown' })).rejects.toThrow('no cluster unknown');
    const request = { scope: 'cluster', clusterUid: one.machine.clusterUid, waitMs: 20_000 };
    expect(await tearDown(request)).toEqual({ state: 'gone', left: [], gone: [] });
    expect(await tearDown(request)).toEqual({ state: 'gone', left: [], gone: [] });
    expect(await list()).toMatchObject([{ machine: other.machine }]);
    const late = order({ slot: 'peer-9' });
    expect(await launch(late)).toMatchObject([
      { outcome: 'called-off', message: expect.stringContaining('being torn down') },
    ]);
    expect(await deployment.instancesOf(late.machine)).toEqual([]);
  });

  it('tears down all clusters for good, and lets a later cluster launch', async () => {
    await launch(order(), order({ clusterUid: otherUid }));
    expect((await tearDown({ scope: 'cluster', waitMs: 20_000 })).state).toBe('gone');
    expect(await list()).toEqual([]);
    expect(await launch(order({ slot: 'peer-9' }))).toMatchObject([{ outcome: 'called-off' }]);
    expect(await launch(order({ clusterUid: 'e'.repeat(32) }))).toMatchObject([{ outcome: 'launched' }]);
  });

  it('tears down the whole deployment and blocks further launches', async () => {
    await launch(order(), order({ clusterUid: otherUid }));
    expect((await tearDown({ scope: 'deployment', waitMs: 20_000 })).state).toBe('gone');
    expect(await list()).toEqual([]);
    expect(await interfaces()).toEqual([]);
    expect(await launch(order({ clusterUid: 'e'.repeat(32) }))).toMatchObject([{ outcome: 'called-off' }]);
  });

  it('rejects an invalid request with a clear message', async () => {
    await expect(
      functions().call('deploy', { action: 'launch', machines: [] }, LaunchAnswer),
    ).rejects.toThrow(/deploy failed: invalid request: .* at machines/);
    await expect(tearDown({ scope: 'everything' })).rejects.toThrow(/teardown failed: invalid request/);
  });
});
