/**
 * The KMS key of the disks. Each launch needs rights to it, and only the key's own policy can give those to Auto Scaling and Spot.
 * An EC2 Fleet of type `instant` launches with the rights of its caller.
 * https://docs.aws.amazon.com/autoscaling/ec2/userguide/key-policy-requirements-EBS-encryption.html
 * https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/ec2-fleet-prerequisites.html
 */

import * as iam from 'aws-cdk-lib/aws-iam';
import * as kms from 'aws-cdk-lib/aws-kms';
import { Annotations, Aws } from 'aws-cdk-lib/core';
import type { Construct } from 'constructs';
import { acknowledgeWildcard } from './acknowledgements.ts';

const useActions = [
  'kms:Decrypt',
  'kms:DescribeKey',
  'kms:Encrypt',
  'kms:GenerateDataKey',
  'kms:GenerateDataKeyWithoutPlaintext',
  'kms:ReEncryptFrom',
  'kms:ReEncryptTo',
];
const forAwsResource = { Bool: { 'kms:GrantIsForAWSResource': 'true' } };
const serviceRoles = { autoscaling: 'AWSServiceRoleForAutoScaling', spot: 'AWSServiceRoleForEC2Spot' };

/** Every role of an account may use this key for disks. That need not be true for the account's default key. */
export function awsManagedKey(scope: Construct): kms.IKey {
  return kms.Alias.fromAliasName(scope, 'VolumeKey', 'alias/aws/ebs');
}

/**
 * Allows using any key for disks, but only through EC2. A disk or a snapshot keeps its first key, which may be that of an
 * earlier deployment, or of another account. Synthesis cannot know those keys.
 * https://docs.aws.amazon.com/ebs/latest/userguide/ebs-encryption-requirements.html
 */
export function grantVolumeKeys(grantee: iam.IGrantable): void {
  const keys = `arn:${Aws.PARTITION}:kms:${Aws.REGION}:*:key/*`;
  const throughEc2 = { StringEquals: { 'kms:ViaService': `ec2.${Aws.REGION}.amazonaws.com` } };
  for (const statement of statements({ resources: [keys] }, throughEc2))
    grantee.grantPrincipal.addToPrincipalPolicy(statement);
  acknowledgeWildcard(
    grantee,
    keys,
    'Disks keep their earlier keys. Only EC2 may use a key, and the EC2 rights limit the disks.',
  );
}

/** Admits a service-linked role in the key's policy. Warns if the key is imported, because the app cannot change it then. */
export function admitService(scope: Construct, key: kms.IKey, service: keyof typeof serviceRoles): void {
  const role = serviceRoles[service];
  const arn = `arn:${Aws.PARTITION}:iam::${Aws.ACCOUNT_ID}:role/aws-service-role/${service}.amazonaws.com/${role}`;
  // KMS refuses a principal that does not exist yet, so a condition names the role.
  const results = statements(
    { principals: [new iam.AnyPrincipal()], resources: ['*'] },
    { ArnEquals: { 'aws:PrincipalArn': arn } },
  ).map((statement) => key.addToResourcePolicy(statement));
  if (results.every(({ statementAdded }) => statementAdded)) return;
  Annotations.of(scope).addWarningV2(
    'skep:volumeKeyPolicy',
    `The policy of volumeKey must let the role ${role} use the key and create grants. Otherwise EC2 ends its instances at once.`,
  );
}

function statements(
  scope: iam.PolicyStatementProps,
  conditions: Record<string, unknown>,
): iam.PolicyStatement[] {
  return [
    new iam.PolicyStatement({ ...scope, actions: useActions, conditions }),
    new iam.PolicyStatement({
      ...scope,
      actions: ['kms:CreateGrant'],
      conditions: { ...conditions, ...forAwsResource },
    }),
  ];
}
