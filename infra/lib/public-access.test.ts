import { Template } from 'aws-cdk-lib/assertions';
import * as ec2 from 'aws-cdk-lib/aws-ec2';
import { Stack } from 'aws-cdk-lib/core';
import { describe, expect, it } from 'vitest';
import { newApp } from '../testing/synthesis.ts';
import { Cluster } from './cluster.ts';
import type { GroupSpec } from './declared-cluster.ts';

function clusterWith(boot: Partial<GroupSpec>): Cluster {
  const groups = { boot: { count: 1, command: 'node', ...boot }, inner: { command: 'node' } };
  const image = `example.org/skep@sha256:${'0'.repeat(64)}`;
  return new Cluster(new Stack(newApp(), 'Shop'), 'Cluster', { image, cluster: { groups } });
}
const templateOf = (cluster: Cluster) => Template.fromStack(Stack.of(cluster));

/** The inbound rules that are part of each group's own security group. */
function rulesOf(template: Template): Record<string, unknown[]> {
  const all = Object.values(template.findResources('AWS::EC2::SecurityGroup')).map(
    ({ Properties }) => Properties,
  );
  return Object.fromEntries(
    all.flatMap(({ Tags, SecurityGroupIngress = [] }) => {
      const group = Tags.find(({ Key }: { Key: string }) => Key === 'skep:group')?.Value;
      return group ? [[group, SecurityGroupIngress]] : [];
    }),
  );
}

describe('the groups of a cluster', { tags: ['slow'] }, () => {
  it('are closed without `public`', () => {
    const template = templateOf(clusterWith({}));
    template.resourceCountIs('AWS::EC2::EIP', 0);
    expect(rulesOf(template)).toEqual({});
  });

  it('open each port once to each source, and to the Elastic IPs of programs', () => {
    const access = { ports: [4001, '4001/tcp', '9000-9009/udp'], from: ['203.0.113.0/24'], elasticIps: 1 };
    const ofNode = { 'Fn::Join': ['', [{ 'Fn::GetAtt': [expect.any(String), 'PublicIp'] }, '/32']] };
    expect(rulesOf(templateOf(clusterWith({ public: access })))).toEqual({
      boot: ['203.0.113.0/24', ofNode].flatMap((CidrIp) => [
        { CidrIp, Description: 'public', IpProtocol: 'tcp', FromPort: 4001, ToPort: 4001 },
        { CidrIp, Description: 'public', IpProtocol: 'udp', FromPort: 9000, ToPort: 9009 },
      ]),
    });
  });

  it('keep the ids of their Elastic IPs with any count and any rules', () => {
    const idsOf = (count: number, from: string[]) =>
      Object.keys(
        templateOf(clusterWith({ count, public: { ports: [4001], from, elasticIps: 2 } })).findResources(
          'AWS::EC2::EIP',
        ),
      );
    expect(idsOf(2, ['anywhere'])).toHaveLength(2);
    expect(idsOf(0, [])).toEqual(idsOf(2, ['anywhere']));
  });

  it('get their own security groups from `connectionsOf`, and the spec says so', () => {
    const cluster = clusterWith({});
    cluster.connectionsOf('inner').allowFrom(ec2.Peer.ipv4('10.9.0.0/16'), ec2.Port.tcp(8080));
    expect(() => cluster.connectionsOf('outer')).toThrow('Choose from bootstrap, index, boot, inner');
    const template = templateOf(cluster);
    expect(rulesOf(template)).toMatchObject({ inner: [{ CidrIp: '10.9.0.0/16', FromPort: 8080 }] });
    const [running] = Object.values(template.findResources('Custom::SkepCluster'));
    expect(JSON.parse(running!.Properties.Spec).securityGroups).toEqual(['inner']);
  });
});
