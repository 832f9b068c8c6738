/**
 * EC2 permissions, limited to resources with the deployment's tag wherever IAM supports that. Launching and
 * terminating are separate grants, so that no role needs both.
 */

import type * as ec2 from 'aws-cdk-lib/aws-ec2';
import * as iam from 'aws-cdk-lib/aws-iam';
import { Aws } from 'aws-cdk-lib/core';
import { acknowledgeWildcard } from './acknowledgements.ts';
import { assignedTags, DEPLOYMENT_TAG, DISK_TAG, GROUP_TAG, MACHINE_TAG, USED_TAG } from './tags.ts';

export interface LaunchScope {
  readonly launchTemplateId: string;
  readonly subnetIds: readonly string[];
  readonly securityGroupId: string;
  /** The role to pass to new instances. */
  readonly instanceRole: iam.IRole;
  readonly usesSpot: boolean;
}

/** Allows listing instances, and launching them within `scope` with the deployment's tag. Also allows giving them disks and Elastic IPs. */
export function grantLaunch(grantee: iam.IGrantable, deploymentName: string, scope: LaunchScope): void {
  const launchTemplate = ec2Arn('launch-template', scope.launchTemplateId);
  const taggedAtLaunch = { [`aws:RequestTag/${DEPLOYMENT_TAG}`]: deploymentName };
  grant(grantee, 'LaunchTaggedInstances', ['ec2:RunInstances'], anyOf(grantee, 'instance'), {
    StringEquals: taggedAtLaunch,
    // AWS does not document that a fleet supplies this key. The tag, subnets and role limit every launch.
    ArnEqualsIfExists: { 'ec2:LaunchTemplate': launchTemplate },
  });
  grant(
    grantee,
    'WithTaggedVolumesAndInterfaces',
    ['ec2:RunInstances'],
    anyOf(grantee, 'volume', 'network-interface'),
    { StringEquals: taggedAtLaunch },
  );
  // EC2 Fleet needs these rights too, and then launches with the caller's rights for RunInstances.
  grant(
    grantee,
    'LaunchTaggedFleets',
    ['ec2:CreateFleet'],
    anyOf(grantee, 'instance', 'volume', 'network-interface'),
    {
      StringEquals: taggedAtLaunch,
    },
  );
  const requests = ['fleet', 'spot-instances-request'].map((kind) => ec2Arn(kind, '*'));
  for (const arn of requests)
    acknowledgeWildcard(grantee, arn, 'A request launches nothing without the rights for its instances.');
  const images = `arn:${Aws.PARTITION}:ec2:${Aws.REGION}::image/*`;
  acknowledgeWildcard(
    grantee,
    images,
    'The launch templates select the AMI, whose ID changes with each release.',
  );
  grant(
    grantee,
    'FromTheseTemplatesInTheseSubnets',
    ['ec2:RunInstances', 'ec2:CreateFleet'],
    [
      ...requests,
      launchTemplate,
      ...scope.subnetIds.map((id) => ec2Arn('subnet', id)),
      ec2Arn('security-group', scope.securityGroupId),
      images,
    ],
  );
  grant(
    grantee,
    'TagOnLaunch',
    ['ec2:CreateTags'],
    anyOf(grantee, 'instance', 'volume', 'network-interface'),
    { StringEquals: { 'ec2:CreateAction': ['RunInstances', 'CreateFleet', 'CreateVolume'] } },
  );
  grant(grantee, 'CreateTaggedDisks', ['ec2:CreateVolume'], anyOf(grantee, 'volume'), {
    StringEquals: taggedAtLaunch,
    Null: { [`aws:RequestTag/${DISK_TAG}`]: 'false' },
  });
  const useDisks = ['ec2:AttachVolume', 'ec2:ModifyVolume'];
  grant(grantee, 'UseTaggedDisks', useDisks, anyOf(grantee, 'volume'), taggedWith(deploymentName, DISK_TAG));
  const ofDeployment = { [`aws:ResourceTag/${DEPLOYMENT_TAG}`]: deploymentName };
  grant(grantee, 'AssignDisks', ['ec2:CreateTags'], anyOf(grantee, 'volume'), {
    StringEquals: ofDeployment,
    StringEqualsIfExists: { [`aws:RequestTag/${USED_TAG}`]: 'true' },
    Null: { [`aws:ResourceTag/${MACHINE_TAG}`]: 'true' },
    'ForAllValues:StringEquals': { 'aws:TagKeys': assignedTags },
  });
  // Without the condition, the admin's token could read every snapshot of the account.
  const snapshots = `arn:${Aws.PARTITION}:ec2:${Aws.REGION}::snapshot/*`;
  acknowledgeWildcard(
    grantee,
    snapshots,
    'Users create the snapshots. A condition restricts them to those with the tag.',
  );
  grant(grantee, 'RestoreTaggedSnapshots', ['ec2:CreateVolume'], [snapshots], { StringEquals: ofDeployment });
  grant(
    grantee,
    'AttachToTaggedMachines',
    ['ec2:AttachVolume'],
    anyOf(grantee, 'instance'),
    taggedWith(deploymentName, MACHINE_TAG),
  );
  grant(
    grantee,
    'DescribeDiskSettings',
    ['ec2:DescribeLaunchTemplateVersions', 'ec2:DescribeVolumesModifications', 'ec2:DescribeSnapshots'],
    ['*'],
  );
  grantGroupNetworks(grantee, deploymentName);
  grant(grantee, 'PassInstanceRole', ['iam:PassRole'], [scope.instanceRole.roleArn], {
    StringEquals: { 'iam:PassedToService': 'ec2.amazonaws.com' },
  });
  if (scope.usesSpot) {
    // The first spot request in an account creates this service-linked role.
    const role = 'aws-service-role/spot.amazonaws.com/AWSServiceRoleForEC2Spot';
    grant(
      grantee,
      'CreateSpotRole',
      ['iam:CreateServiceLinkedRole'],
      [`arn:${Aws.PARTITION}:iam::${Aws.ACCOUNT_ID}:role/${role}`],
      { StringEquals: { 'iam:AWSServiceName': 'spot.amazonaws.com' } },
    );
  }
  grant(grantee, 'ReadConsolesOfTaggedInstances', ['ec2:GetConsoleOutput'], anyOf(grantee, 'instance'), {
    StringEquals: ofDeployment,
  });
  grantDescribe(grantee);
}

/** These rights follow tags, and not ids. During an update, a node may need a resource that only the earlier template has. */
function grantGroupNetworks(grantee: iam.IGrantable, deploymentName: string): void {
  const ofGroup = taggedWith(deploymentName, GROUP_TAG);
  const ofMachine = taggedWith(deploymentName, MACHINE_TAG);
  const associate = ['ec2:AssociateAddress'];
  grant(
    grantee,
    'WithSecurityGroupsOfGroups',
    ['ec2:RunInstances'],
    anyOf(grantee, 'security-group'),
    ofGroup,
  );
  grant(grantee, 'AssociateElasticIpsOfGroups', associate, anyOf(grantee, 'elastic-ip'), ofGroup);
  grant(
    grantee,
    'AssociateWithTaggedMachines',
    associate,
    anyOf(grantee, 'instance', 'network-interface'),
    ofMachine,
  );
  grant(grantee, 'DescribeGroupNetworks', ['ec2:DescribeAddresses', 'ec2:DescribeSecurityGroups'], ['*']);
}

/** The condition that a resource belongs to the deployment and has `tag`. The control API's instance and root volumes lack both such tags. */
function taggedWith(deploymentName: string, tag: string) {
  return {
    StringEquals: { [`aws:ResourceTag/${DEPLOYMENT_TAG}`]: deploymentName },
    Null: { [`aws:ResourceTag/${tag}`]: 'false' },
  };
}

/** Allows listing instances, and removing the deployment's machines and their network interfaces. */
export function grantTerminate(grantee: iam.IGrantable, deploymentName: string): void {
  for (const [sid, action, kind, tag] of [
    ['TerminateTaggedMachines', 'ec2:TerminateInstances', 'instance', MACHINE_TAG],
    ['DeleteTaggedInterfaces', 'ec2:DeleteNetworkInterface', 'network-interface', MACHINE_TAG],
  ] as const) {
    grant(grantee, sid, [action], anyOf(grantee, kind), taggedWith(deploymentName, tag));
  }
  grantDescribe(grantee);
}

/** Allows deleting the disks of the deployment's programs, if they have this tag. */
export function grantDeleteDisks(grantee: iam.IGrantable, deploymentName: string, tag = DISK_TAG): void {
  grant(
    grantee,
    'DeleteTaggedDisks',
    ['ec2:DeleteVolume'],
    anyOf(grantee, 'volume'),
    taggedWith(deploymentName, tag),
  );
}

/**
 * Allows reading the SSM parameter that names the template's AMI, if there is one. Each launch from the template
 * needs this, and so does each update of an Auto Scaling group that uses it.
 * https://docs.aws.amazon.com/autoscaling/ec2/userguide/using-systems-manager-parameters.html
 */
export function grantImageLookup(grantee: iam.IGrantable, { imageId = '' }: ec2.LaunchTemplate): void {
  const [, arnPrefix, name] = /^resolve:ssm:(arn:.+?:parameter)?\/?([^:]+)/.exec(imageId) ?? [];
  if (name === undefined) return;
  // The ARN of a public parameter has no account.
  const account = name.startsWith('aws/') ? '' : Aws.ACCOUNT_ID;
  const prefix = arnPrefix ?? `arn:${Aws.PARTITION}:ssm:${Aws.REGION}:${account}:parameter`;
  grant(grantee, 'LookUpImage', ['ssm:GetParameters'], [`${prefix}/${name}`]);
}

function grantDescribe(grantee: iam.IGrantable): void {
  grant(
    grantee,
    'DescribeMachines',
    ['ec2:DescribeInstances', 'ec2:DescribeNetworkInterfaces', 'ec2:DescribeVolumes'],
    ['*'],
  );
  acknowledgeWildcard(grantee, '*', 'EC2 Describe actions do not support resource-level permissions.');
}

function grant(
  grantee: iam.IGrantable,
  sid: string,
  actions: string[],
  resources: string[],
  conditions?: Record<string, Record<string, unknown>>,
): void {
  grantee.grantPrincipal.addToPrincipalPolicy(
    new iam.PolicyStatement({ sid, actions, resources, ...(conditions ? { conditions } : {}) }),
  );
}

/** Returns wildcard ARNs, because IDs are unknown before launch. Callers must add a condition. */
function anyOf(
  grantee: iam.IGrantable,
  ...kinds: ('instance' | 'volume' | 'network-interface' | 'security-group' | 'elastic-ip')[]
): string[] {
  const arns = kinds.map((kind) => ec2Arn(kind, '*'));
  for (const arn of arns) {
    acknowledgeWildcard(
      grantee,
      arn,
      'IDs are unknown before launch. A condition restricts the resources instead.',
    );
  }
  return arns;
}

function ec2Arn(kind: string, id: string): string {
  return `arn:${Aws.PARTITION}:ec2:${Aws.REGION}:${Aws.ACCOUNT_ID}:${kind}/${id}`;
}
