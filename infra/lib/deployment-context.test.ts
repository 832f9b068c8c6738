/** Checks how context values and spec files become stack properties. */
import * as ec2 from 'aws-cdk-lib/aws-ec2';
import { describe, expect, it } from 'vitest';
import { readDeployment } from './deployment-context.ts';

const noFile = () => {
  throw new Error('Unexpected file read');
};
const files = (texts: Record<string, string>) => (path: string) => texts[path] ?? noFile();

describe('readDeployment', () => {
  it('uses defaults and ignores the CDK’s own keys', () => {
    expect(readDeployment({ 'aws:cdk:enable-path-metadata': true, '@aws-cdk/core:x': true }, noFile)).toEqual(
      {
        stackName: 'Skep',
        options: { given: [], unset: [] },
        props: { cluster: {} },
      },
    );
  });

  it.each(['acknowledged-issue-numbers', 'cli-telemetry', 'stage', 'env', 'hostedZone', 'constructor'])(
    'ignores the key %s, which another tool may have set',
    (key) => expect(readDeployment({ [key]: [34892] }, noFile).props).toEqual({ cluster: {} }),
  );

  it.each([
    ['peer', 'peers'],
    ['stcak', 'stack'],
    ['expires-at', 'expiresAt'],
    ['expires', 'expiresAt'],
    ['SPOT', 'spot'],
    ['instance_type', 'instanceTypes'],
  ])('rejects %s as a typo of %s', (typo, key) => {
    expect(() => readDeployment({ [typo]: '1' }, noFile)).toThrow(`key ${typo} is unknown. Use ${key},`);
  });

  it('parses command-line strings', () => {
    const context = {
      stack: 'Bees',
      bootstrap: '5',
      peers: '20',
      zones: 'eu-central-1a, eu-central-1b',
      instanceTypes: 'c7g.large,m7g.large',
      spot: 'peer,index',
      expiresAt: '2027-01-31T18:00:00+01:00',
      domain: '{"name":"bees.example.org","certificateArn":"arn:aws:acm:eu-central-1:1:certificate/1"}',
    };
    expect(readDeployment(context, noFile)).toEqual({
      stackName: 'Bees',
      options: {
        given: ['bootstrap', 'domain', 'expiresAt', 'instanceTypes', 'peers', 'spot', 'zones'],
        unset: [],
      },
      props: {
        cluster: {
          bootstrap: 5,
          peers: 20,
          placement: {
            zones: ['eu-central-1a', 'eu-central-1b'],
            instanceTypes: ['c7g.large', 'm7g.large'],
          },
        },
        spotGroups: ['peer', 'index'],
        expiresAt: '2027-01-31T18:00:00+01:00',
        domain: { name: 'bees.example.org', certificateArn: 'arn:aws:acm:eu-central-1:1:certificate/1' },
      },
    });
  });

  it.each([
    ['true', ['bootstrap', 'index', 'peer', 'program']],
    [true, ['bootstrap', 'index', 'peer', 'program']],
    ['false', undefined],
  ])('maps spot=%s to the roles %j', (spot, roles) => {
    expect(readDeployment({ spot }, noFile).props.spotGroups).toEqual(roles);
  });

  it('omits the cluster with cluster=false', () => {
    expect(readDeployment({ cluster: 'false' }, noFile).props.cluster).toBe(false);
  });

  it('reads a spec file and lets context keys override it', () => {
    const file = 'name: bees\npeers: 4\ngrace: 9s\nplacement: { instanceTypes: [c7g.large] }\n';
    const context = { spec: 'bees.yaml', peers: '8', zones: 'eu-central-1a' };
    expect(readDeployment(context, files({ 'bees.yaml': file })).props.cluster).toEqual({
      name: 'bees',
      peers: 8,
      graceMs: 9_000,
      placement: { instanceTypes: ['c7g.large'], zones: ['eu-central-1a'] },
    });
  });

  it('accepts an address range for the new VPC', () => {
    expect(readDeployment({ cidr: '10.90.0.0/16' }, noFile).props.cidr).toBe('10.90.0.0/16');
  });

  it('takes a number of zones', () => {
    const { props } = readDeployment({ zones: '3' }, () => '');
    expect(props.cluster).toEqual({ placement: { zones: 3 } });
  });

  it('converts the instance type and the AMI parameter to CDK types', () => {
    const { props } = readDeployment({ controlInstanceType: 'c7g.large', amiParameter: '/mine/ami' }, noFile);
    expect(props.controlInstanceType).toEqual(new ec2.InstanceType('c7g.large'));
    expect(props.machineImage).toEqual(ec2.MachineImage.fromSsmParameter('/mine/ami'));
  });

  it('accepts an existing network as an object or as JSON', () => {
    const network = {
      vpcId: 'vpc-1',
      nodeSubnets: [{ subnetId: 'subnet-1', zone: 'eu-central-1a', cidr: '10.0.0.0/24' }],
      peerSubnets: [{ subnetId: 'subnet-3', zone: 'eu-central-1a', cidr: '10.0.16.0/20' }],
      controlSubnets: [{ subnetId: 'subnet-2', zone: 'eu-central-1a' }],
    };
    expect(readDeployment({ network }, noFile).networkAttributes).toEqual(network);
    expect(readDeployment({ network: JSON.stringify(network) }, noFile).networkAttributes).toEqual(network);
  });

  it.each([
    [{ peer: '5' }, 'peer'],
    [{ bootstrap: 'three' }, 'context is invalid: bootstrap'],
    [{ bootstrap: '0' }, 'bootstrap'],
    [{ stack: 'my stack' }, 'letters, digits and dashes'],
    [{ stack: 'Bees-' }, 'letters, digits and dashes'],
    [{ expiresAt: 'tomorrow' }, 'Must be a time such as 2027-01-31T18:00:00Z'],
    [{ spot: 'no group' }, 'spot'],
    [{ architecture: 'riscv' }, 'architecture'],
    [{ cidr: '10.90.0.0' }, 'cidr'],
    [{ network: '{' }, 'network: Is not valid JSON'],
    [{ domain: { name: 'bees.example.org' } }, 'domain.certificateArn'],
  ])('rejects %j', (context, message) => {
    expect(() => readDeployment(context, noFile)).toThrow(message);
  });

  it.each([
    ['peers: [', 'bees.yaml is not valid YAML'],
    ['peers: many', 'bees.yaml is invalid: peers'],
    ['leeches: 3', 'leeches'],
    ['graceMs: 9000', 'write grace, and add the unit'],
    ['setup: make', 'runs no setup'],
    ['- 1', 'bees.yaml is invalid'],
  ])('rejects the spec %j', (text, message) => {
    expect(() => readDeployment({ spec: 'bees.yaml' }, files({ 'bees.yaml': text }))).toThrow(message);
  });
});

it('adds the text of each strategy to the spec', () => {
  const files: Record<string, string> = {
    '/lab/spec.yaml': 'groups: { a: { strategy: a.ts } }',
    '/lab/a.ts': 'code',
  };
  const { props } = readDeployment({ spec: '/lab/spec.yaml' }, (path) => files[path]!);
  expect(props.cluster).toMatchObject({ sources: { 'a.ts': 'code' } });
});
