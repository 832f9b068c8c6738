import { Annotations, Match, Template } from 'aws-cdk-lib/assertions';
import * as kms from 'aws-cdk-lib/aws-kms';
import { RemovalPolicies, RemovalPolicy, Stack } from 'aws-cdk-lib/core';
import { describe, expect, it } from 'vitest';
import { newApp } from '../testing/synthesis.ts';
import { Cluster, type ClusterProps } from './cluster.ts';

function stackWith(propsIn: (stack: Stack) => ClusterProps = () => ({})): Stack {
  const stack = new Stack(newApp(), 'Shop');
  new Cluster(stack, 'Cluster', { image: `example.org/skep@sha256:${'0'.repeat(64)}`, ...propsIn(stack) });
  return stack;
}

/** The policy as CloudFormation, the lifecycle function and the teardown function see it. */
function expectPolicy(stack: Stack, policy: string): void {
  const template = Template.fromStack(stack);
  template.hasResource('Custom::SkepDisks', { DeletionPolicy: policy });
  template.hasResourceProperties('Custom::SkepCluster', { DiskPolicy: policy });
  template.hasResourceProperties('AWS::Lambda::Function', {
    Environment: { Variables: { SKEP_DISK_POLICY: policy } },
  });
}

describe('the removal policy of disks', { tags: ['slow'] }, () => {
  it.each([
    [undefined, 'Retain'],
    [RemovalPolicy.DESTROY, 'Delete'],
    [RemovalPolicy.RETAIN_ON_UPDATE_OR_DELETE, 'RetainExceptOnCreate'],
  ])('%s becomes %s', (removalPolicy, policy) => {
    expectPolicy(
      stackWith(() => (removalPolicy ? { removalPolicy } : {})),
      policy,
    );
  });

  it('follows RemovalPolicies.of(stack).destroy()', () => {
    const stack = stackWith();
    RemovalPolicies.of(stack).destroy();
    expectPolicy(stack, 'Delete');
  });

  it('names the remedy for RemovalPolicies.of(stack).retain(), which would keep instances', () => {
    const stack = stackWith();
    RemovalPolicies.of(stack).retain();
    expect(() => Template.fromStack(stack)).toThrow(/instances would keep running.*property removalPolicy/);
  });

  it('refuses SNAPSHOT', () => {
    expect(() => stackWith(() => ({ removalPolicy: RemovalPolicy.SNAPSHOT }))).toThrow('takes no snapshots');
  });

  it.each([
    [RemovalPolicy.DESTROY, RemovalPolicy.RETAIN, 1],
    [RemovalPolicy.DESTROY, RemovalPolicy.DESTROY, 1],
    [RemovalPolicy.RETAIN, RemovalPolicy.RETAIN, 0],
  ])(
    'with the policy %s for the key and %s for the disks, gives %d warnings',
    (ofKey, removalPolicy, count) => {
      const stack = stackWith((scope) => ({
        removalPolicy,
        volumeKey: new kms.Key(scope, 'Key', { removalPolicy: ofKey }),
      }));
      const warning = Match.stringLikeRegexp('deletes the volumeKey');
      expect(Annotations.fromStack(stack).findWarning('*', warning)).toHaveLength(count);
    },
  );
});
