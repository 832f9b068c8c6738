/** Checks the control API's instance, storage, DNS name and ingress rules. */

import { Match, type Template } from 'aws-cdk-lib/assertions';
import * as ec2 from 'aws-cdk-lib/aws-ec2';
import * as ecr from 'aws-cdk-lib/aws-ecr';
import * as iam from 'aws-cdk-lib/aws-iam';
import * as lambda from 'aws-cdk-lib/aws-lambda';
import { describe, expect, it } from 'vitest';
import { templateOf } from '../testing/synthesis.ts';
import { ControlPlane, type ControlPlaneProps } from './control-plane.ts';
import { Network } from './network.ts';

function controlTemplate(props: Partial<ControlPlaneProps> = {}): Template {
  return templateOf((stack) => {
    const network = new Network(stack, 'Network');
    const named = (name: string) =>
      lambda.Function.fromFunctionAttributes(stack, name, {
        functionArn: `arn:aws:lambda:eu-central-1:123456789012:function:${name}`,
        role: new iam.Role(stack, `${name}Role`, {
          assumedBy: new iam.ServicePrincipal('lambda.amazonaws.com'),
        }),
        sameEnvironment: true,
      });
    new ControlPlane(stack, 'ControlPlane', {
      network,
      image: `123456789012.dkr.ecr.eu-central-1.amazonaws.com/skep@sha256:${'a'.repeat(64)}`,
      repository: new ecr.Repository(stack, 'Repository'),
      deploy: named('deploy'),
      teardown: named('teardown'),
      lifecycle: named('lifecycle'),
      nodeSecurityGroup: new ec2.SecurityGroup(stack, 'Machines', { vpc: network.vpc }),
      deploymentName: 'Bees',
      ...props,
    });
  });
}

describe('a control plane', () => {
  const template = controlTemplate();

  it('runs at most one instance, even during updates', () => {
    template.hasResource('AWS::AutoScaling::AutoScalingGroup', {
      Properties: { MinSize: '1', MaxSize: '1' },
      UpdatePolicy: {
        AutoScalingRollingUpdate: { MaxBatchSize: 1, MinInstancesInService: 0 },
        // This policy would keep the group's current size, which is zero after the stack has expired.
        AutoScalingScheduledAction: Match.absent(),
      },
    });
  });

  it('depends on its internet routes', () => {
    const routes = Object.keys(template.findResources('AWS::EC2::Route')).filter((id) =>
      id.includes('Control'),
    );
    expect(routes).toHaveLength(2);
    template.hasResource('AWS::AutoScaling::AutoScalingGroup', {
      DependsOn: Match.arrayWith([...routes].sort()),
    });
  });

  it('requires IMDSv2, encrypts its volume and has no SSH key', () => {
    template.hasResourceProperties('AWS::EC2::LaunchTemplate', {
      LaunchTemplateData: {
        MetadataOptions: { HttpTokens: 'required', HttpPutResponseHopLimit: 1 },
        BlockDeviceMappings: [{ Ebs: { Encrypted: true, VolumeType: 'gp3' } }],
        InstanceInitiatedShutdownBehavior: 'terminate',
        KeyName: Match.absent(),
      },
    });
  });

  it('uses an on-demand table with TTL and point-in-time recovery', () => {
    template.hasResource('AWS::DynamoDB::Table', {
      Properties: {
        KeySchema: [
          { AttributeName: 'pk', KeyType: 'HASH' },
          { AttributeName: 'sk', KeyType: 'RANGE' },
        ],
        TimeToLiveSpecification: { AttributeName: 'expiresAt', Enabled: true },
        PointInTimeRecoverySpecification: { PointInTimeRecoveryEnabled: true },
        BillingMode: 'PAY_PER_REQUEST',
      },
      DeletionPolicy: 'Delete',
    });
  });

  it('stores bundles in a private, encrypted bucket', () => {
    template.hasResourceProperties('AWS::S3::Bucket', {
      PublicAccessBlockConfiguration: { BlockPublicAcls: true, RestrictPublicBuckets: true },
      BucketEncryption: Match.anyValue(),
    });
  });

  it('generates two random secrets', () => {
    for (const key of ['token', 'seed']) {
      template.hasResourceProperties('AWS::SecretsManager::Secret', {
        GenerateSecretString: {
          GenerateStringKey: key,
          PasswordLength: 64,
          ExcludePunctuation: true,
          SecretStringTemplate: '{}',
        },
      });
    }
    template.resourceCountIs('AWS::SecretsManager::Secret', 2);
  });

  it('receives events when instances stop or terminate', () => {
    template.hasResourceProperties('AWS::Events::Rule', {
      EventPattern: {
        source: ['aws.ec2'],
        'detail-type': ['EC2 Instance State-change Notification'],
        detail: { state: ['stopping', 'stopped', 'shutting-down', 'terminated'] },
      },
    });
  });

  it('may update its private DNS record', () => {
    template.hasResourceProperties('AWS::Route53::HostedZone', {
      Name: 'bees.internal.',
      VPCs: Match.anyValue(),
    });
    template.hasResourceProperties('AWS::IAM::Policy', {
      PolicyDocument: {
        Statement: Match.arrayWith([
          Match.objectLike({
            Action: 'route53:ChangeResourceRecordSets',
            Condition: {
              'ForAllValues:StringEquals': {
                'route53:ChangeResourceRecordSetsNormalizedRecordNames': ['control.bees.internal'],
                'route53:ChangeResourceRecordSetsRecordTypes': ['A'],
                'route53:ChangeResourceRecordSetsActions': ['UPSERT'],
              },
            },
          }),
        ]),
      },
    });
  });

  it('deletes the DNS record after the Auto Scaling group', () => {
    const [[id] = ['']] = Object.entries(template.findResources('Custom::SkepName'));
    template.hasResourceProperties('Custom::SkepName', { Kind: 'name', Name: 'control.bees.internal' });
    template.hasResource('AWS::AutoScaling::AutoScalingGroup', { DependsOn: Match.arrayWith([id]) });
  });

  it('accepts connections only from nodes', () => {
    const rules = Object.values(template.findResources('AWS::EC2::SecurityGroupIngress'));
    expect(rules.map(({ Properties: { FromPort, ToPort, CidrIp } }) => [FromPort, ToPort, CidrIp])).toEqual([
      [7700, 7700, undefined],
    ]);
    template.resourceCountIs('AWS::ElasticLoadBalancingV2::LoadBalancer', 0);
  });
});

describe('a control plane with a domain', () => {
  const domain = {
    name: 'bees.example.org',
    certificateArn: 'arn:aws:acm:eu-central-1:123456789012:certificate/1',
    hostedZoneId: 'Z123',
  };

  it('has a load balancer with the certificate and a DNS record', () => {
    const template = controlTemplate({ domain });
    template.hasResourceProperties('AWS::ElasticLoadBalancingV2::Listener', {
      Port: 443,
      Protocol: 'HTTPS',
      Certificates: [{ CertificateArn: domain.certificateArn }],
    });
    template.hasResourceProperties('AWS::ElasticLoadBalancingV2::TargetGroup', {
      Port: 7700,
      Protocol: 'HTTPS',
      HealthCheckPath: '/healthz',
    });
    template.hasResourceProperties('AWS::Route53::RecordSet', {
      Name: 'bees.example.org.',
      HostedZoneId: 'Z123',
    });
  });

  it('serves web pages over TLS only if the domain is set', () => {
    const servesPage = (props: Parameters<typeof controlTemplate>[0]) =>
      JSON.stringify(controlTemplate(props).toJSON()).includes('SKEP_PAGES_OVER_TLS=1');
    expect(servesPage({ domain })).toBe(true);
    expect(servesPage({})).toBe(false);
  });

  it('accepts connections only from allowedCidrs', () => {
    controlTemplate({ domain: { ...domain, allowedCidrs: ['192.0.2.0/24'] } }).hasResourceProperties(
      'AWS::EC2::SecurityGroup',
      { SecurityGroupIngress: [{ CidrIp: '192.0.2.0/24', FromPort: 443, ToPort: 443 }] },
    );
  });
});
