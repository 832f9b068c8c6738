/** A cluster in the user's own VPC, configured with the CDK's types. */

import { Match } from 'aws-cdk-lib/assertions';
import * as ec2 from 'aws-cdk-lib/aws-ec2';
import { CfnParameter, Stack } from 'aws-cdk-lib/core';
import { describe, expect, it } from 'vitest';
import { newApp, templateOf } from '../testing/synthesis.ts';
import { Cluster } from './cluster.ts';
import { selectNodeSubnets } from './network.ts';

const env = { account: '123456789012', region: 'eu-central-1' };
const nodeSubnets = { subnetType: ec2.SubnetType.PRIVATE_WITH_EGRESS };
const controlSubnets = { subnetType: ec2.SubnetType.PUBLIC };
const peerSubnets = controlSubnets;

describe('a cluster in the user’s VPC', () => {
  const template = templateOf(
    (stack) => {
      new Cluster(stack, 'Cluster', {
        network: { vpc: new ec2.Vpc(stack, 'Own', { maxAzs: 1 }), nodeSubnets, peerSubnets, controlSubnets },
        nodeInstanceType: ec2.InstanceType.of(ec2.InstanceClass.C7I, ec2.InstanceSize.LARGE),
        controlInstanceType: new ec2.InstanceType(new CfnParameter(stack, 'Size').valueAsString),
        machineImage: ec2.MachineImage.genericLinux({ [env.region]: 'ami-0123456789abcdef0' }),
      });
    },
    { env },
  );

  it('uses the selected subnets and creates no second VPC', () => {
    template.resourceCountIs('AWS::EC2::VPC', 1);
    template.hasResourceProperties('AWS::AutoScaling::AutoScalingGroup', {
      VPCZoneIdentifier: [{ Ref: Match.stringLikeRegexp('^OwnPublicSubnet1') }],
    });
    const [deploy] = Object.values(
      template.findResources('AWS::Lambda::Function', { Properties: { Handler: 'deploy.handler' } }),
    );
    const subnets = JSON.stringify(deploy!.Properties.Environment.Variables.SKEP_SUBNETS);
    expect(subnets).toMatch(/OwnPrivateSubnet1.*10\.0\.128\.0\/17/);
    expect(subnets).not.toContain('Public');
  });

  it('starts the nodes after their route to the internet exists', () => {
    template.hasResource('Custom::SkepCluster', { DependsOn: [Match.stringLikeRegexp('^ClusterServing')] });
    template.hasResource('Custom::SkepControlApi', {
      DependsOn: Match.arrayWith([Match.stringLikeRegexp('^OwnPrivateSubnet1DefaultRoute')]),
    });
  });

  it.each([
    ['nodes', 'c7i.large', 1],
    ['control API', { Ref: 'Size' }, 1],
  ])('applies the instance type and machine image to the %s', (_, InstanceType, count) => {
    const LaunchTemplateData = { InstanceType, ImageId: 'ami-0123456789abcdef0' };
    template.resourcePropertiesCountIs('AWS::EC2::LaunchTemplate', { LaunchTemplateData }, count);
  });
});

it('rejects subnet selections that overlap', () => {
  const vpc = new ec2.Vpc(new Stack(newApp(), 'Test'), 'Own');
  expect(() => selectNodeSubnets({ vpc, nodeSubnets, peerSubnets, controlSubnets: nodeSubnets })).toThrow(
    'Test/Own/PrivateSubnet1 is reserved for nodes',
  );
});

it('accepts a VPC whose lookup is still pending', () => {
  const stack = new Stack(newApp(), 'Test', { env });
  const vpc = ec2.Vpc.fromLookup(stack, 'Own', { vpcId: 'vpc-1' });
  const network = { vpc, nodeSubnets: { subnetGroupName: 'Nodes' }, peerSubnets, controlSubnets };
  expect(() => new Cluster(stack, 'Cluster', { network })).not.toThrow();
});

describe('a cluster in the user’s stack', () => {
  it('has the outputs that the skep command reads, also beside a second cluster', () => {
    const { Outputs } = templateOf((stack) => {
      new Cluster(stack, 'Table', {
        spotGroups: ['peer'],
        nodeInstanceType: new ec2.InstanceType('c7i.large'),
      });
      new Cluster(stack, 'Second', { deploymentName: 'Wasps' });
    }).toJSON();
    expect(Outputs).toMatchObject({
      ControlGroup: { Value: { Ref: expect.stringMatching(/^Table/) } },
      DeployFunction: { Value: { Ref: expect.stringMatching(/^Table/) } },
      NodeInstanceType: { Value: 'c7i.large' },
      Spot: { Value: 'peer' },
    });
  });

  it.each(['A'.repeat(43), 'A', 'Bees-'])(
    'rejects the stack name %s, which cannot name a cluster',
    (name) => {
      expect(() => new Cluster(new Stack(newApp(), name), 'Cluster')).toThrow(
        /2 to 39 .* Set deploymentName/,
      );
    },
  );

  it('rejects a cluster name that the control API would reject', () => {
    const cluster = { name: 'a'.repeat(43) };
    expect(() => new Cluster(new Stack(newApp(), 'Test'), 'Cluster', { cluster })).toThrow('2 to 40');
  });
});
