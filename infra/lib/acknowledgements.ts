/** Records the reason for each wildcard in an IAM policy. cdk-nag reports wildcards that have none. */

import * as iam from 'aws-cdk-lib/aws-iam';
import { Stack, Validations } from 'aws-cdk-lib/core';
import { Construct } from 'constructs';

/** Pass `resource` exactly as it appears in the policy, including CDK tokens. */
export function acknowledgeWildcard(grantee: iam.IGrantable, resource: string, reason: string): void {
  const role = grantee instanceof iam.Policy ? grantee : grantee.grantPrincipal;
  // Only a construct can hold an acknowledgement.
  if (!Construct.isConstruct(role)) return;
  const written = formatArn(Stack.of(role).resolve(resource));
  Validations.of(role).acknowledge({ id: `AwsSolutions-IAM5[Resource::${written}]`, reason });
}

/** Formats an ARN as the rule AwsSolutions-IAM5 does, with references as `<LogicalId.Attribute>`. */
function formatArn(resolved: unknown): string {
  if (typeof resolved === 'string') return resolved;
  const { Ref, 'Fn::GetAtt': attribute, 'Fn::Join': join } = resolved as Record<string, unknown>;
  if (typeof Ref === 'string') return `<${Ref}>`;
  if (Array.isArray(attribute)) return `<${attribute.join('.')}>`;
  const [separator, parts] = join as [string, unknown[]];
  return parts.map(formatArn).join(separator);
}
