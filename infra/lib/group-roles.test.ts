import { Template } from 'aws-cdk-lib/assertions';
import * as iam from 'aws-cdk-lib/aws-iam';
import * as s3 from 'aws-cdk-lib/aws-s3';
import { Stack } from 'aws-cdk-lib/core';
import { describe, expect, it } from 'vitest';
import { newApp, resourcesOf } from '../testing/synthesis.ts';
import { Cluster, type ClusterProps } from './cluster.ts';

const image = `example.org/skep@sha256:${'0'.repeat(64)}`;
const groups = { db: { command: 'db' }, web: { command: 'web' } };
const clusterIn = (stack: Stack, cluster: NonNullable<ClusterProps['cluster']> = { groups }) =>
  new Cluster(stack, 'Cluster', { image, cluster });
const newStack = () => new Stack(newApp(), 'Shop');
const arnOf = (id: RegExp) => ({ 'Fn::GetAtt': [expect.stringMatching(id), 'Arn'] });

describe('roleOf', { tags: ['slow'] }, () => {
  it('creates one role, which only the control API may assume, and which the nodes wait for', () => {
    const stack = newStack();
    const bucket = new s3.Bucket(stack, 'Backups', { encryption: s3.BucketEncryption.KMS });
    const db = { command: 'db', env: { BUCKET: bucket.bucketName } };
    const cluster = clusterIn(stack, { groups: { ...groups, db } });
    bucket.grantWrite(cluster.roleOf('db'));
    // The spec names the bucket, whose key now names the role. `fromStack` throws if that makes a cycle.
    bucket.encryptionKey!.addToResourcePolicy(
      new iam.PolicyStatement({
        principals: [cluster.roleOf('db')],
        actions: ['kms:Decrypt'],
        resources: ['*'],
      }),
    );
    const resources = resourcesOf(Template.fromStack(stack));
    const ids = Object.keys(resources).filter((id) => id.startsWith('ClusterRole'));
    expect(ids).toEqual([
      expect.stringMatching(/^ClusterRoledb\w{8}$/),
      expect.stringContaining('dbDefaultPolicy'),
    ]);
    expect(resources[ids[0]!]!.Properties.AssumeRolePolicyDocument).toMatchObject({
      Statement: [{ Principal: { AWS: arnOf(/^ClusterControlPlaneRole/) } }],
    });
    const assuming = Object.entries(resources).filter(([, { Properties }]) =>
      JSON.stringify(Properties?.PolicyDocument ?? {}).includes('sts:AssumeRole'),
    );
    expect(assuming.map(([id]) => id)).toEqual([
      expect.stringMatching(/^ClusterControlPlaneRoleDefaultPolicy/),
    ]);
    const running = Object.values(resources).find(({ Type }) => Type === 'Custom::SkepCluster')!;
    expect(running.DependsOn).toEqual(expect.arrayContaining(ids));
    expect(running.Properties.Groups).toEqual({
      db: {
        env: expect.anything(),
        iamRole: { arn: arnOf(/^ClusterRoledb/), region: { Ref: 'AWS::Region' } },
      },
      web: {},
    });
  });

  it('is the only way to a role, and only for a declared group of programs', () => {
    const cluster = clusterIn(newStack());
    for (const name of ['cache', 'bootstrap'])
      expect(() => cluster.roleOf(name)).toThrow(
        `There is no group of programs named ${name}. Choose from db, web.`,
      );
    expect(() => clusterIn(newStack(), false).roleOf('db')).toThrow('The stack declares no cluster');
    const db = { command: 'db', iamRole: { arn: 'any', region: 'any' } };
    expect(() => clusterIn(newStack(), { groups: { db } })).toThrow('call `roleOf` instead');
  });
});
