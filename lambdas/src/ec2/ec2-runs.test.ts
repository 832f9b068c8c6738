import { createVirtualHost } from '@skep/control-api/testing';
import { describe, expect, it } from 'vitest';
import { machineOrder } from '../testing/orders.ts';
import { errorResponse, runResponse, type ScriptedResponse, scriptedEc2 } from '../testing/scripted-ec2.ts';
import { Ec2Runs } from './ec2-runs.ts';
import type { RunParameters } from './instances.ts';

const { machine } = machineOrder({ slot: 'bootstrap-2', generation: 3, attempt: 2 });
const parameters: RunParameters = {
  machine,
  group: 'bootstrap',
  frozen: {
    launchTemplateId: 'lt-0abc',
    launchTemplateVersion: '7',
    revision: { image: 'registry/skep@sha256:0' },
    pools: [{ subnetId: 'subnet-a', instanceType: 'm7g.medium' }],
    userDataSha256: '00',
    expiresAt: '2027-01-01T00:00:00Z',
  },
  address: '10.0.0.7',
  userData: '#cloud-config\n# ü\n',
};

function scriptedRuns(answer: (request: number) => ScriptedResponse | Promise<ScriptedResponse>) {
  const virtual = createVirtualHost();
  const { client, requests } = scriptedEc2(answer);
  return {
    ...virtual,
    requests,
    runs: new Ec2Runs({ ec2: client, clock: virtual.host.clock }, { deployment: 'bees' }),
  };
}

describe('Ec2Runs', () => {
  it('sends the same token, address, tags and user data on every call', async () => {
    const { runs, requests } = scriptedRuns(() => runResponse('i-0abc'));
    expect(await runs.run(parameters, 1_000)).toMatchObject({
      kind: 'instance',
      instance: { instanceId: 'i-0abc', state: 'pending', machine },
    });
    await runs.run(parameters, 5_000);
    expect(requests[1]).toEqual(requests[0]);
    expect(requests[0]).toMatchObject({
      Action: 'RunInstances',
      ClientToken: machine.token,
      MinCount: '1',
      MaxCount: '1',
      InstanceType: 'm7g.medium',
      'LaunchTemplate.LaunchTemplateId': 'lt-0abc',
      'LaunchTemplate.Version': '7',
      SubnetId: 'subnet-a',
      PrivateIpAddress: '10.0.0.7',
      'TagSpecification.1.ResourceType': 'instance',
      'TagSpecification.2.ResourceType': 'volume',
      'TagSpecification.3.ResourceType': 'network-interface',
    });
    const sent = requests[0]!;
    expect(Buffer.from(sent.UserData!, 'base64').toString()).toBe(parameters.userData);
    const tags = Object.fromEntries(
      Array.from({ length: 9 }, (_, index) => [
        sent[`TagSpecification.1.Tag.${index + 1}.Key`],
        sent[`TagSpecification.1.Tag.${index + 1}.Value`],
      ]),
    );
    expect(tags).toEqual({
      Name: 'bees bootstrap-2@3',
      'skep:deployment': 'bees',
      'skep:uid': machine.clusterUid,
      'skep:slot': 'bootstrap-2',
      'skep:group': 'bootstrap',
      'skep:generation': '3',
      'skep:attempt': '2',
      'skep:token': machine.token,
      'skep:expires-at': '2027-01-01T00:00:00Z',
    });
  });

  it.each([
    ['InsufficientInstanceCapacity', 500, 'no-capacity'],
    ['InsufficientReservedInstanceCapacity', 400, 'no-capacity'],
    ['SpotMaxPriceTooLow', 400, 'no-capacity'],
    ['MaxSpotInstanceCountExceeded', 400, 'refused'],
    ['Unsupported', 400, 'refused'],
    ['InstanceLimitExceeded', 400, 'refused'],
    ['PendingVerification', 400, 'no-capacity'],
    ['VcpuLimitExceeded', 400, 'refused'],
    ['InvalidIPAddress.InUse', 400, 'no-free-address'],
    ['RequestLimitExceeded', 503, 'throttled'],
    ['Throttling', 400, 'throttled'],
    ['IdempotentParameterMismatch', 400, 'mismatch'],
    ['IdempotentInstanceTerminated', 400, 'terminated'],
    ['UnauthorizedOperation', 403, 'refused'],
    ['InvalidLaunchTemplateId.NotFound', 400, 'refused'],
    ['InternalError', 500, 'unknown'],
    ['SomethingNew', 500, 'unknown'],
    ['Unavailable', 503, 'unknown'],
  ])('maps %s (%i) to %s', async (code, status, kind) => {
    const { runs } = scriptedRuns(() => errorResponse(code, status));
    const outcome = await runs.run(parameters, 1_000);
    expect(outcome).toMatchObject({ kind });
    expect(outcome).toHaveProperty('message', expect.stringContaining(`${code}: scripted error`));
  });

  it('returns unknown if the connection breaks or the response is malformed', async () => {
    const broken = scriptedRuns(() =>
      Promise.reject(Object.assign(new Error('socket hang up'), { code: 'ECONNRESET' })),
    );
    expect(await broken.runs.run(parameters, 1_000)).toMatchObject({
      kind: 'unknown',
      message: expect.stringContaining('socket hang up'),
    });
    const garbled = scriptedRuns(() => ({ status: 200, body: '<html>' }));
    expect((await garbled.runs.run(parameters, 1_000)).kind).toBe('unknown');
  });

  it('returns unknown on timeout', async () => {
    const { runs, advance, requests } = scriptedRuns(() => new Promise(() => undefined));
    const outcome = runs.run(parameters, 1_000);
    await advance(1_000);
    expect(await outcome).toEqual({ kind: 'unknown', message: 'EC2 did not respond within 1000 ms' });
    expect(requests).toHaveLength(1);
  });
});

describe('Ec2Runs without an address', () => {
  const pools = [{ subnetId: 'subnet-a', instanceType: 'm7g.medium' }, { subnetId: 'subnet-b' }];
  const inFleet = (isSpot: boolean) => ({
    ...parameters,
    address: undefined,
    frozen: { ...parameters.frozen, pools, isSpot },
  });
  const fleetResponse = (codes: readonly string[], instances = '') => {
    const errors = codes.map(
      (code) => `<item><errorCode>${code}</errorCode><errorMessage>no</errorMessage></item>`,
    );
    const body = `<CreateFleetResponse><errorSet>${errors.join('')}</errorSet><fleetInstanceSet>${instances}</fleetInstanceSet></CreateFleetResponse>`;
    return { status: 200, body };
  };

  it('asks an instant fleet for one instance, and ignores the errors of other pools', async () => {
    const made = '<item><instanceIds><item>i-0abc</item></instanceIds></item>';
    const { runs, requests } = scriptedRuns(() => fleetResponse(['InsufficientInstanceCapacity'], made));
    expect(await runs.run(inFleet(true), 1_000)).toMatchObject({
      instance: { instanceId: 'i-0abc', machine },
    });
    await runs.run(inFleet(false), 1_000);
    const config = 'LaunchTemplateConfigs.1';
    expect(requests[0]).toMatchObject({
      Action: 'CreateFleet',
      Type: 'instant',
      ClientToken: machine.token,
      'TargetCapacitySpecification.TotalTargetCapacity': '1',
      'TargetCapacitySpecification.DefaultTargetCapacityType': 'spot',
      'SpotOptions.AllocationStrategy': 'price-capacity-optimized',
      [`${config}.LaunchTemplateSpecification.LaunchTemplateSpecificationUserData`]: Buffer.from(
        parameters.userData,
      ).toString('base64'),
      [`${config}.Overrides.1.InstanceType`]: 'm7g.medium',
      [`${config}.Overrides.2.SubnetId`]: 'subnet-b',
    });
    expect(requests[1]).toMatchObject({
      'TargetCapacitySpecification.DefaultTargetCapacityType': 'on-demand',
      'OnDemandOptions.AllocationStrategy': 'prioritized',
      [`${config}.Overrides.2.Priority`]: '1',
    });
  });

  it.each([
    [['InvalidFleetConfiguration', 'UnfulfillableCapacity'], 'no-capacity', /^UnfulfillableCapacity/],
    [['RequestLimitExceeded'], 'no-capacity', /^RequestLimitExceeded/],
    [['Unsupported', 'VcpuLimitExceeded'], 'refused', /^VcpuLimitExceeded.*Service Quotas/],
    [['Unsupported'], 'refused', /^Unsupported.*placement/],
    [['Unsupported', 'InsufficientInstanceCapacity'], 'no-capacity', /^InsufficientInstanceCapacity/],
    [['PendingVerification'], 'no-capacity', /^PendingVerification.*Skep keeps trying/],
    [['UnauthorizedOperation'], 'refused', /^UnauthorizedOperation/],
    [[], 'mismatch', /no instance and no error/],
  ])('maps the errors %j to %s', async (codes, kind, message) => {
    const { runs } = scriptedRuns(() => fleetResponse(codes));
    expect(await runs.run(inFleet(true), 1_000)).toEqual({ kind, message: expect.stringMatching(message) });
  });
});
