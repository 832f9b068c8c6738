/** Checks a complete deployment: tags, deletion, dependency order and network exposure. */

import { isDeepStrictEqual } from 'node:util';
import { tagKeys } from '@skep/contract';
import { FREEZER_PORT } from '@skep/contract/aws/instance';
import { Annotations, Match, Template } from 'aws-cdk-lib/assertions';
import * as ec2 from 'aws-cdk-lib/aws-ec2';
import type { Stack } from 'aws-cdk-lib/core';
import { AwsSolutionsChecks } from 'cdk-nag';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { newApp, type Resource, resourcesOf, skepStack } from '../testing/synthesis.ts';
import { Cluster } from './cluster.ts';
import { SkepStack, type SkepStackProps } from './skep-stack.ts';
import { DEPLOYMENT_TAG, MACHINE_TAG, REHEARSAL_TAG, STACK_TAG } from './tags.ts';

const stack = skepStack({ cluster: { bootstrap: 3, peers: 2, graceMs: 9_000 } });
const template = Template.fromStack(stack);
const resources = resourcesOf(template);

const domain = {
  name: 'bees.example.org',
  certificateArn: 'arn:aws:acm:eu-central-1:123456789012:certificate/1',
};

/** Types that CloudFormation cannot tag. */
const untaggable = [
  /^Custom::/,
  /^AWS::EC2::(Route|SubnetRouteTableAssociation|VPCGatewayAttachment|SecurityGroupIngress)$/,
  /^AWS::IAM::(Policy|InstanceProfile)$/,
  /^AWS::Lambda::Permission$/,
  /^AWS::(S3::Bucket|SQS::Queue)Policy$/,
];

/** Returns a resource's tags. The property that holds them depends on the resource type. */
function tagsOf({ Type, Properties }: Resource): Record<string, unknown> {
  const [specification] = (Properties.TagSpecifications ?? []) as { Tags: unknown[] }[];
  const tags = (Properties.Tags ?? Properties.HostedZoneTags ?? specification?.Tags ?? []) as {
    Key: string;
    Value: unknown;
  }[];
  if (!Array.isArray(tags)) throw new Error(`${Type} has an unsupported tag format`);
  return Object.fromEntries(tags.map(({ Key, Value }) => [Key, Value]));
}

describe('tags', () => {
  it('use the keys from the contract', () => {
    expect(REHEARSAL_TAG).toBe(tagKeys.endsWithRun);
    expect([DEPLOYMENT_TAG, STACK_TAG, MACHINE_TAG]).toEqual([
      tagKeys.deployment,
      tagKeys.stack,
      tagKeys.token,
    ]);
  });

  const taggable = Object.entries(resources).filter(
    ([, { Type }]) => !untaggable.some((pattern) => pattern.test(Type)),
  );

  it.each(taggable)('are on %s', (_, resource) => {
    expect(tagsOf(resource)).toMatchObject({
      'skep:deployment': 'Bees',
      'skep:stack': { Ref: 'AWS::StackId' },
    });
  });

  it('of the stack’s `tags` property reach launched instances and volumes', { tags: ['slow'] }, () => {
    const tagged = Template.fromStack(skepStack({ tags: { team: 'bees' } }));
    tagged.allResourcesProperties('AWS::EC2::LaunchTemplate', {
      LaunchTemplateData: {
        TagSpecifications: ['instance', 'volume'].map((ResourceType) => ({
          ResourceType,
          Tags: Match.arrayWith([{ Key: 'team', Value: 'bees' }]),
        })),
      },
    });
  });

  it('are on launched instances and volumes', () => {
    template.allResourcesProperties('AWS::EC2::LaunchTemplate', {
      LaunchTemplateData: {
        TagSpecifications: ['instance', 'volume'].map((ResourceType) => ({
          ResourceType,
          Tags: Match.arrayWith([{ Key: 'skep:deployment', Value: 'Bees' }]),
        })),
      },
    });
  });
});

describe('deploying again', () => {
  const before = resourcesOf(Template.fromStack(skepStack({ domain, cluster: { peers: 2 } })));
  /** Returns the logical IDs, without their hashes, of the resources that are new, changed or removed. */
  const changedBy = (props: SkepStackProps) => {
    const after = resourcesOf(Template.fromStack(skepStack({ domain, cluster: { peers: 2 }, ...props })));
    return Object.keys({ ...before, ...after })
      .filter((id) => !isDeepStrictEqual(before[id], after[id]))
      .map((id) => id.slice(0, -8))
      .sort();
  };

  it('with a later expiry time changes no instance, template or load balancer', { tags: ['slow'] }, () => {
    expect(changedBy({ expiresAt: '2027-02-01T18:00:00Z' })).toEqual([
      'ClusterControlPlaneDoorNaming',
      'ClusterFunctionsDeploy',
      'ClusterFunctionsReap',
      'ClusterFunctionsWatchdog',
      'ClusterRunningbees',
      'ClusterServing',
    ]);
  });

  it('with another peer changes only the cluster resource and its check', () => {
    expect(changedBy({ cluster: { peers: 3 } })).toEqual(['ClusterRunningbees', 'ClusterUpdateCheck']);
  });

  it('with a new control API repeats the wait for it', () => {
    template.hasResourceProperties('Custom::SkepControlApi', {
      Revision: {
        'Fn::Join': [
          '',
          Match.arrayWith([{ 'Fn::GetAtt': [Match.stringLikeRegexp('BuiltImage'), 'Image'] }]),
        ],
      },
      TemplateVersion: {
        'Fn::GetAtt': [Match.stringLikeRegexp('ControlPlaneTemplate'), 'LatestVersionNumber'],
      },
    });
  });

  it('checks the update before the network, the image, the control API or a function’s expiry change', () => {
    const check = Object.keys(before).find((id) => id.startsWith('ClusterUpdateCheck'))!;
    const unchecked = Object.keys(before).filter(
      (id) => id !== check && !before[id]!.DependsOn?.includes(check),
    );
    expect(
      unchecked.filter((id) => /^Cluster(Network|Image|BuiltImage|Fleet|ControlPlane)/.test(id)),
    ).toEqual([expect.stringMatching(/^ClusterControlPlaneRole\w{8}$/)]);
    expect(unchecked.filter((id) => JSON.stringify(before[id]).includes('SKEP_EXPIRES_AT'))).toEqual([]);
  });

  it('after AWS has released a new AMI keeps the declared cluster', () => {
    const declared = Object.values(before).filter(({ Type }) => Type === 'Custom::SkepCluster');
    expect(declared).toHaveLength(1);
    expect(JSON.stringify(declared)).not.toContain('ecsoptimizedami');
  });

  it('after AWS has released a new AMI keeps the control API', () => {
    const [, control] = Object.entries(before).find(([id]) => /^ClusterControlPlaneTemplate\w{8}$/.test(id))!;
    expect(control.Properties.LaunchTemplateData).toMatchObject({
      ImageId: expect.stringMatching(/^resolve:ssm:/),
    });
  });
});

describe('the logs', () => {
  it('go to one group, which CloudFormation cannot delete in a rollback', () => {
    template.resourceCountIs('AWS::Logs::LogGroup', 0);
    template.hasResourceProperties('Custom::SkepLogs', { Name: '/skep/Bees' });
    template.resourcePropertiesCountIs(
      'AWS::Lambda::Function',
      { LoggingConfig: { LogGroup: '/skep/Bees' } },
      7,
    );
    expect(JSON.stringify(resources)).toContain(
      'awslogs-group=/skep/Bees --log-opt awslogs-stream=control-api',
    );
  });
});

describe('the service-linked roles', () => {
  /** The services whose roles exist before the resource of this type is created. */
  const servicesBefore = (all: Record<string, Resource>, type: string) =>
    Object.values(all)
      .find(({ Type }) => Type === type)!
      .DependsOn!.flatMap((id) => all[id]!.Properties.Service ?? []);

  it.each(['AWS::CodeBuild::Project', 'AWS::AutoScaling::AutoScalingGroup'])('exist before %s', (type) => {
    expect(servicesBefore(resources, type)).toEqual(['autoscaling.amazonaws.com']);
  });

  it('exist before the load balancer', () => {
    const all = resourcesOf(Template.fromStack(skepStack({ domain })));
    expect(servicesBefore(all, 'AWS::ElasticLoadBalancingV2::LoadBalancer')).toContain(
      'elasticloadbalancing.amazonaws.com',
    );
  });
});

describe('options', () => {
  const image = `123456789012.dkr.ecr.eu-west-1.amazonaws.com/own/skep@sha256:${'a'.repeat(64)}`;
  const alerts = { alertEmail: 'ada@example.org', budgetUsd: 50 };
  const chosen = Template.fromStack(
    skepStack({ image, domain, volumeGiB: 200, volumeThroughput: 1_000, ...alerts }),
  );

  it('replace CodeBuild by a prebuilt image, which nodes and the control API may pull', () => {
    chosen.resourceCountIs('AWS::CodeBuild::Project', 0);
    chosen.resourceCountIs('Custom::SkepImage', 0);
    expect(JSON.stringify(chosen)).not.toContain('SKEP_BUILD_FUNCTION');
    chosen.hasResourceProperties('AWS::Lambda::Function', {
      Environment: {
        Variables: {
          SKEP_BASE_REVISION: {
            'Fn::Join': [
              '',
              [
                `{"image":"${image}","instanceTypes":["t3.small"],"defaultAmi":"`,
                { Ref: Match.stringLikeRegexp('ecsoptimizedami') },
                '"}',
              ],
            ],
          },
        },
      },
    });
    const policies = JSON.stringify(chosen.findResources('AWS::IAM::Policy'));
    expect(policies.match(/:ecr:eu-west-1:123456789012:repository\/own\/skep"/g)).toHaveLength(2);
  });

  it('set the disks of the nodes, with enough IOPS for their throughput', () => {
    const disks = Object.entries(chosen.findResources('AWS::EC2::LaunchTemplate'))
      .filter(([id]) => id.includes('Fleet'))
      .map(([, { Properties }]) => Properties.LaunchTemplateData.BlockDeviceMappings[0].Ebs);
    expect(disks).not.toEqual([]);
    for (const disk of disks) expect(disk).toMatchObject({ VolumeSize: 200, Throughput: 1_000, Iops: 4_000 });
  });

  it('send the alarms and the budget’s warnings to an address', () => {
    template.resourceCountIs('AWS::CloudWatch::Dashboard', 1);
    template.resourceCountIs('AWS::Budgets::Budget', 0);
    chosen.resourcePropertiesCountIs('AWS::CloudWatch::Alarm', { AlarmActions: [Match.objectLike({})] }, 6);
    chosen.hasResourceProperties('AWS::SNS::Subscription', { Endpoint: alerts.alertEmail });
    chosen.hasResourceProperties('AWS::Budgets::Budget', { Budget: { BudgetLimit: { Amount: 50 } } });
  });

  it('output the DNS name of the load balancer', () => {
    chosen.hasOutput('LoadBalancerDnsName', { Value: { 'Fn::GetAtt': [Match.anyValue(), 'DNSName'] } });
  });
});

describe('deleting the stack', () => {
  const keeping = /^AWS::(DynamoDB::Table|SecretsManager::Secret|ECR::Repository|SQS::Queue)$/;

  it.each(Object.entries(resources).filter(([, { Type }]) => keeping.test(Type)))(
    'deletes %s',
    (_, resource) => {
      expect(resource).toMatchObject({ DeletionPolicy: 'Delete', UpdateReplacePolicy: 'Delete' });
    },
  );

  it('retains only the bucket and the disks of programs', () => {
    const retained = Object.values(resources).filter(({ DeletionPolicy }) =>
      /Retain|Snapshot/.test(DeletionPolicy ?? ''),
    );
    expect(retained.map(({ Type }) => Type)).toEqual(['AWS::S3::Bucket', 'Custom::SkepDisks']);
  });

  it('leaves the deletion of the bucket, which has no fixed name, to a resource that knows the policy', () => {
    template.hasResourceProperties('AWS::S3::Bucket', { BucketName: Match.absent() });
    template.hasResourceProperties('Custom::SkepBucket', { DiskPolicy: 'Retain' });
    template.resourceCountIs('Custom::S3AutoDeleteObjects', 0);
  });

  it('empties the repository so that it can be deleted', () => {
    template.hasResourceProperties('AWS::ECR::Repository', { EmptyOnDelete: true });
  });
});

describe('the cluster resource', () => {
  const [id, running] = Object.entries(resources).find(([, { Type }]) => Type === 'Custom::SkepCluster')!;

  it('receives the spec as JSON', () => {
    expect(JSON.parse(running.Properties.Spec as string)).toEqual({
      name: 'bees',
      bootstrap: 3,
      peers: 2,
      graceMs: 9_000,
    });
    expect(running.Properties).toMatchObject({ Kind: 'cluster', Deploy: {}, Teardown: {} });
    expect(running.Properties.ExpiresAt).toMatch(/^20\d\d-/);
    const own = Object.values(resources).filter(({ Type }) => /^Custom::Skep/.test(Type));
    expect(own.map(({ Properties }) => Properties.ServiceTimeout)).toEqual([...Array(8).fill('960'), '3600']);
  });

  it('depends on all other resources', () => {
    const needed = new Set<string>();
    const need = (needs: string): void => {
      if (needed.has(needs)) return;
      needed.add(needs);
      for (const each of dependenciesOf(resources, needs)) need(each);
    };
    need(id);
    expect(Object.keys(resources).filter((each) => !needed.has(each))).toEqual([]);
  });

  it('is missing with cluster=false, but the stack still waits for the control API and can tear down', {
    tags: ['slow'],
  }, () => {
    const platform = Template.fromStack(skepStack({ cluster: false }));
    platform.resourceCountIs('Custom::SkepCluster', 0);
    platform.hasResourceProperties('Custom::SkepControlApi', {
      Teardown: Match.anyValue(),
    });
    platform.resourceCountIs('Custom::SkepImage', 1);
  });
});

describe('the image', () => {
  const [id] = Object.entries(resources).find(([, { Type }]) => Type === 'Custom::SkepImage')!;

  it('is deleted, which stops the builds of groups, before their project and repository', () => {
    const needed = new Set([id]);
    for (const each of needed) for (const other of dependenciesOf(resources, each)) needed.add(other);
    expect([...needed].join()).toMatch(/ClusterGroupsProject/);
    expect([...needed].join()).toMatch(/ClusterGroupsRepository/);
  });

  it('is built before the resources that use it', () => {
    template.hasResourceProperties('Custom::SkepImage', {
      Kind: 'image',
      SourceHash: stack.cluster.imageBuilder!.sourceHash,
    });
    const users = Object.entries(resources).filter(([, resource]) =>
      JSON.stringify(resource.Properties).includes(JSON.stringify({ 'Fn::GetAtt': [id, 'Image'] })),
    );
    expect(users.map(([, { Type }]) => Type).sort()).toEqual([
      'AWS::EC2::LaunchTemplate',
      'AWS::Lambda::Function',
      'Custom::SkepCluster',
      'Custom::SkepControlApi',
    ]);
  });
});

describe('ingress rules', () => {
  const ingress = (of: Template) => [
    ...Object.values(of.findResources('AWS::EC2::SecurityGroupIngress')).map(({ Properties }) => Properties),
    ...Object.values(of.findResources('AWS::EC2::SecurityGroup')).flatMap(
      ({ Properties }) => Properties.SecurityGroupIngress ?? [],
    ),
  ];

  it('allow neither internet traffic nor SSH by default', () => {
    for (const rule of ingress(template)) {
      expect(rule).not.toHaveProperty('CidrIp');
      expect(rule).not.toHaveProperty('CidrIpv6');
      expect(rule.FromPort).toBeGreaterThan(22);
    }
  });

  it('let the control API reach only the BitTorrent, index and freezer ports of the nodes', () => {
    const rules = ingress(template).filter((rule) =>
      /Control/.test(JSON.stringify(rule.SourceSecurityGroupId)),
    );
    expect(rules).toMatchObject([
      { IpProtocol: 'tcp', FromPort: 6881, ToPort: 6881 },
      { IpProtocol: 'tcp', FromPort: 6882, ToPort: 6882 },
      { IpProtocol: 'tcp', FromPort: FREEZER_PORT, ToPort: FREEZER_PORT },
    ]);
    for (const rule of rules) expect(JSON.stringify(rule.GroupId)).toMatch(/Fleet/);
  });

  it('open only HTTPS to the internet if a domain is set', () => {
    const open = ingress(Template.fromStack(skepStack({ domain }))).filter((rule) => 'CidrIp' in rule);
    expect(open).toMatchObject([{ CidrIp: '0.0.0.0/0', FromPort: 443, ToPort: 443, IpProtocol: 'tcp' }]);
  });
});

describe('cdk-nag’s AwsSolutions', () => {
  const findings = (checked: Stack) => {
    const { violations } = new AwsSolutionsChecks(checked.node.root).validateScope(checked);
    return violations.map(({ ruleName, violatingResources }) => [
      ruleName,
      violatingResources.map((resource) => resource.constructPath),
    ]);
  };

  it.each([
    ['a cluster', {}],
    [
      'a cluster on spot instances, with a domain and alerts',
      { spotGroups: ['peer' as const], domain, alertEmail: 'ada@example.org' },
    ],
    ['a deployment without a cluster', { cluster: false as const }],
  ])('reports no unacknowledged findings for %s', { tags: ['slow'] }, (_, props) => {
    expect(findings(skepStack(props))).toEqual([]);
  });

  it('reports a bucket that does not require TLS', async () => {
    const { Bucket } = await import('aws-cdk-lib/aws-s3');
    const wrong = skepStack();
    new Bucket(wrong, 'Open');
    expect(findings(wrong).map(([rule]) => rule)).toContain('AwsSolutions-S10');
  });
});

describe('validation', () => {
  it("passes the CDK's validation of templates, which the other unit tests turn off", {
    tags: ['slow'],
  }, () => {
    vi.stubEnv('CDK_VALIDATION', 'true');
    onTestFinished(() => void vi.unstubAllEnvs());
    const app = newApp();
    // Without this flag, the CDK only warns about an invalid template.
    app.node.setContext('@aws-cdk/core:validateAgainstDefaultRules', true);
    new SkepStack(app, 'Skep', { expiresAt: '2027-01-31T18:00:00Z' });
    expect(() => app.synth()).not.toThrow();
  });

  it.each([
    [{ cluster: { placement: { instanceTypes: ['m7g.large'] } } }, 'm7g.large is arm64'],
    [{ cluster: { placement: { zones: ['Frankfurt'] } } }, 'There is no zone Frankfurt'],
    [{ controlInstanceType: new ec2.InstanceType('t4g.small') }, 't4g.small is arm64'],
    [{ image: 'registry.example/skep:latest' }, 'has no registry or no digest'],
    [{ budgetUsd: 50 }, 'Set alertEmail'],
    [{ cluster: { groups: { app: { command: './app', files: ['app'] } } } }, 'cluster.groups.app.files'],
    [{ expiresAt: 'soon' }, 'expiresAt is not a valid time: soon'],
  ])('rejects %j at synthesis', (props, message) => {
    expect(() => skepStack(props)).toThrow(message);
  });

  it('warns about an even number of bootstrap nodes and a missing expiry time', { tags: ['slow'] }, () => {
    const warned = Annotations.fromStack(skepStack({ cluster: { bootstrap: 4 }, expiresAt: undefined }));
    warned.hasWarning('*', Match.stringLikeRegexp('4 bootstrap nodes tolerate no more failures than 3'));
    warned.hasWarning('*', Match.stringLikeRegexp('This deployment never expires'));
    Annotations.fromStack(skepStack()).hasNoWarning('*', Match.anyValue());
  });

  it('refuses a second construct with the same deployment name', { tags: ['slow'] }, () => {
    expect(() => new Cluster(skepStack(), 'Second')).toThrow('its own deploymentName');
  });

  it('advises rollingUpdate: false for a program that may need hours', { tags: ['slow'] }, () => {
    const cluster = { groups: { db: { command: 'db', ready: { tcp: 80, withinMs: 7_200_000 } } } };
    const advice = Match.stringLikeRegexp('Set `rollingUpdate: false`');
    Annotations.fromStack(skepStack({ cluster })).hasWarning('*', advice);
    Annotations.fromStack(skepStack({ cluster, rollingUpdate: false })).hasNoWarning('*', advice);
  });
});

/** Returns the logical IDs that a resource refers to in `DependsOn` or its properties. */
function dependenciesOf(all: Record<string, Resource>, id: string): string[] {
  const { DependsOn = [], Properties } = all[id]!;
  const text = JSON.stringify(Properties ?? {});
  const references = [...text.matchAll(/"(?:Ref|Fn::GetAtt)":(?:\[)?"([^"]+)"/g)].map((match) => match[1]!);
  return [...new Set([DependsOn].flat().concat(references))].filter((each) => each in all);
}
