/** Checks the nodes' launch templates and security group. */

import { Match, type Template } from 'aws-cdk-lib/assertions';
import * as ec2 from 'aws-cdk-lib/aws-ec2';
import * as ecr from 'aws-cdk-lib/aws-ecr';
import { describe, expect, it } from 'vitest';
import { templateOf } from '../testing/synthesis.ts';
import { Network } from './network.ts';
import { NodeFleet, type NodeFleetProps } from './node-fleet.ts';

function fleetTemplate(props: Partial<NodeFleetProps> = {}): Template {
  return templateOf((stack) => {
    new NodeFleet(stack, 'Fleet', {
      network: new Network(stack, 'Network'),
      repository: new ecr.Repository(stack, 'Repository'),
      ...props,
    });
  });
}

const data = (properties: Record<string, unknown>) => ({ LaunchTemplateData: Match.objectLike(properties) });

describe('a fleet', () => {
  const template = fleetTemplate();
  const all = (properties: Record<string, unknown>) =>
    template.allResourcesProperties('AWS::EC2::LaunchTemplate', data(properties));

  it('has one launch template for all nodes', () => {
    template.resourceCountIs('AWS::EC2::LaunchTemplate', 1);
  });

  it('requires IMDSv2 with a hop limit of 1', () => {
    all({ MetadataOptions: { HttpTokens: 'required', HttpPutResponseHopLimit: 1 } });
  });

  it('encrypts volumes and deletes them on termination', () => {
    all({
      BlockDeviceMappings: [
        {
          DeviceName: '/dev/xvda',
          Ebs: { Encrypted: true, VolumeType: 'gp3', VolumeSize: 30, DeleteOnTermination: true },
        },
      ],
    });
  });

  it('terminates an instance when it powers off', () => {
    all({ InstanceInitiatedShutdownBehavior: 'terminate' });
  });

  it('sets the security group, but no SSH key or network interface in its templates', () => {
    all({
      KeyName: Match.absent(),
      SecurityGroupIds: [Match.anyValue()],
      SecurityGroups: Match.absent(),
      NetworkInterfaces: Match.absent(),
    });
  });

  it('uses on-demand instances by default', () => {
    all({ InstanceMarketOptions: Match.absent() });
  });

  it('uses the ECS-optimised x86_64 AMI by default', () => {
    template.hasParameter('*', {
      Type: 'AWS::SSM::Parameter::Value<AWS::EC2::Image::Id>',
      Default: '/aws/service/ecs/optimized-ami/amazon-linux-2023/recommended/image_id',
    });
    all({ InstanceType: 't3.small' });
  });

  it('allows only traffic between nodes, above the ports of SSH and the freezer', () => {
    template.hasResourceProperties('AWS::EC2::SecurityGroup', { SecurityGroupIngress: Match.absent() });
    const rules = Object.values(template.findResources('AWS::EC2::SecurityGroupIngress'));
    expect(
      rules.map(({ Properties: { IpProtocol, FromPort, ToPort } }) => [IpProtocol, FromPort, ToPort]),
    ).toEqual([
      ['tcp', 25, 65_535],
      ['udp', 25, 65_535],
    ]);
    for (const { Properties: rule } of rules) {
      expect(rule.SourceSecurityGroupId).toEqual(rule.GroupId);
      expect(rule).not.toHaveProperty('CidrIp');
    }
  });
});

describe('a fleet with custom properties', () => {
  it.each([
    [{}, { spotGroups: [], onDemandFallback: false }],
    [{ spotGroups: ['cache', 'index'] }, { spotGroups: ['cache', 'index'], onDemandFallback: false }],
    [
      { spotGroups: ['peer'], onDemandFallback: true },
      { spotGroups: ['peer'], onDemandFallback: true },
    ],
  ])('tells the deploy function about %j', (props, market) => {
    templateOf((stack) => {
      const parts = {
        network: new Network(stack, 'Network'),
        repository: new ecr.Repository(stack, 'Repository'),
      };
      const settings = JSON.stringify(
        stack.resolve(new NodeFleet(stack, 'Fleet', { ...parts, ...props }).fleetJson),
      );
      expect(settings).toContain(JSON.stringify(JSON.stringify(market)).slice(2, -2));
      expect(settings).toContain('PeersSubnet2');
    });
  });

  it('rejects a fallback without Spot', () => {
    expect(() => fleetTemplate({ onDemandFallback: true })).toThrow('Set spot too');
  });

  it('selects a matching AMI and instance type for arm64', () => {
    const template = fleetTemplate({ architecture: 'arm64' });
    template.hasParameter('*', {
      Default: '/aws/service/ecs/optimized-ami/amazon-linux-2023/arm64/recommended/image_id',
    });
    template.allResourcesProperties('AWS::EC2::LaunchTemplate', data({ InstanceType: 't4g.small' }));
  });

  it('uses a custom machine image', () => {
    fleetTemplate({ machineImage: ec2.MachineImage.fromSsmParameter('/mine/ami') }).hasParameter('*', {
      Default: '/mine/ami',
    });
  });

  it.each([
    [
      { instanceType: 'm7i.large', architecture: 'arm64' as const },
      'm7i.large is x86_64, but the image is built for arm64',
    ],
    [{ instanceType: 'c7g.large' }, 'c7g.large is arm64'],
    [{ instanceType: 'large' }, 'large is not an instance type. Use a name such as t3.small'],
  ])('rejects %j', (props, message) => {
    expect(() => fleetTemplate({ ...props, instanceType: new ec2.InstanceType(props.instanceType) })).toThrow(
      message,
    );
  });
});
