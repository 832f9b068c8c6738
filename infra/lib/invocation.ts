/** Invocations of the deployment's functions, by roles and by CloudFormation. */

import { LIFECYCLE_FORMAT } from '@skep/contract';
import * as iam from 'aws-cdk-lib/aws-iam';
import type * as lambda from 'aws-cdk-lib/aws-lambda';
import { CustomResource, Duration } from 'aws-cdk-lib/core';
import type { Construct } from 'constructs';

/** A resource that the `lifecycle` function handles. The contract's `LifecycleProperties` lists the kinds. */
export function lifecycleResource(
  scope: Construct,
  id: string,
  resourceType: string,
  lifecycle: lambda.IFunction,
  properties: Record<string, unknown>,
  // By default, CloudFormation waits a little longer than a function can run.
  serviceTimeout = Duration.minutes(16),
): CustomResource {
  return new CustomResource(scope, id, {
    resourceType,
    serviceToken: lifecycle.functionArn,
    serviceTimeout,
    properties: { ...properties, Format: LIFECYCLE_FORMAT },
  });
}

/** Unlike the CDK's grant, this one has no wildcard for versions and aliases. */
export function grantInvoke(grantee: iam.IGrantable, called: readonly lambda.IFunction[]): void {
  grantee.grantPrincipal.addToPrincipalPolicy(invokeStatement(called));
}

export function invokeStatement(called: readonly lambda.IFunction[]): iam.PolicyStatement {
  return new iam.PolicyStatement({
    sid: 'Invoke',
    actions: ['lambda:InvokeFunction'],
    resources: called.map(({ functionArn }) => functionArn),
  });
}
