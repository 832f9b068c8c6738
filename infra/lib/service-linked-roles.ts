/**
 * AWS creates the service-linked role of a service when an account first uses that service. The first resource can
 * then fail, because the new role is not usable yet. So the stack creates the role earlier.
 * https://github.com/RaJiska/terraform-aws-fck-nat/issues/85
 *
 * `AWS::IAM::ServiceLinkedRole` does not fit. It fails if the role exists, and it deletes the role, which the
 * whole account shares, together with the stack.
 */

import * as iam from 'aws-cdk-lib/aws-iam';
import type * as lambda from 'aws-cdk-lib/aws-lambda';
import { Aws, type CustomResource } from 'aws-cdk-lib/core';
import type { Construct } from 'constructs';
import { lifecycleResource } from './invocation.ts';

/** Adds a resource that creates the role `AWSServiceRoleForNAME`, unless it exists. Nothing deletes the role. */
export function createServiceLinkedRole(
  scope: Construct,
  name: 'AutoScaling' | 'ElasticLoadBalancing',
  lifecycle: lambda.IFunction,
): CustomResource {
  const service = `${name.toLowerCase()}.amazonaws.com`;
  const role = `aws-service-role/${service}/AWSServiceRoleFor${name}`;
  lifecycle.addToRolePolicy(
    new iam.PolicyStatement({
      actions: ['iam:CreateServiceLinkedRole'],
      resources: [`arn:${Aws.PARTITION}:iam::${Aws.ACCOUNT_ID}:role/${role}`],
      conditions: { StringEquals: { 'iam:AWSServiceName': service } },
    }),
  );
  return lifecycleResource(scope, `${name}Role`, 'Custom::SkepServiceLinkedRole', lifecycle, {
    Kind: 'service-linked-role',
    Service: service,
  });
}
