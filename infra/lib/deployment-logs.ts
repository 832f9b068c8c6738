/**
 * The deployment's one log group, for the functions, the build and the instances. The `lifecycle` function
 * creates and deletes it, because CloudFormation would also delete it when a failed deployment rolls back.
 */

import * as iam from 'aws-cdk-lib/aws-iam';
import type * as lambda from 'aws-cdk-lib/aws-lambda';
import * as logs from 'aws-cdk-lib/aws-logs';
import { Aws, type CustomResource, Fn } from 'aws-cdk-lib/core';
import type { Construct } from 'constructs';
import { acknowledgeWildcard } from './acknowledgements.ts';
import { lifecycleResource } from './invocation.ts';
import { DEPLOYMENT_TAG } from './tags.ts';

/** Refers to the group by its name, which the `skep` command also knows. */
export function deploymentLogs(scope: Construct, deploymentName: string): logs.ILogGroup {
  return logs.LogGroup.fromLogGroupName(scope, 'LogGroup', `/skep/${deploymentName}`);
}

/** Refers to the same group, but a resource that uses this reference waits for its creation. */
export function createdLogs(
  scope: Construct,
  { logGroupName }: logs.ILogGroup,
  creation: CustomResource,
): logs.ILogGroup {
  return logs.LogGroup.fromLogGroupName(scope, 'CreatedLogGroup', Fn.select(0, [logGroupName, creation.ref]));
}

/** Allows `actions` on the streams whose names match `streams`. */
export function grantLogs(
  grantee: iam.IGrantable,
  group: logs.ILogGroup,
  streams = '*',
  actions = ['logs:CreateLogStream', 'logs:PutLogEvents'],
): void {
  const arn = `${arnOf(group)}:log-stream:${streams}`;
  acknowledgeWildcard(grantee, arn, 'The names of log streams are not known in advance.');
  grantee.grantPrincipal.addToPrincipalPolicy(new iam.PolicyStatement({ actions, resources: [arn] }));
}

/** Adds the resource that creates and deletes the group. */
export function createLogs(
  scope: Construct,
  group: logs.ILogGroup,
  lifecycle: lambda.Function,
  deploymentName: string,
): CustomResource {
  const resources = [arnOf(group), `${arnOf(group)}:*`];
  acknowledgeWildcard(lifecycle, resources[1]!, 'CloudWatch Logs ends the ARN of a group with a wildcard.');
  for (const statement of [
    { actions: ['logs:TagResource', 'logs:PutRetentionPolicy', 'logs:DeleteLogGroup'], resources },
    // Without the condition, Lambda would create the deleted group again for the function's last lines.
    {
      actions: ['logs:CreateLogGroup'],
      resources,
      conditions: { StringEquals: { [`aws:RequestTag/${DEPLOYMENT_TAG}`]: deploymentName } },
    },
    { actions: ['cloudformation:DescribeStacks'], resources: [Aws.STACK_ID] },
  ]) {
    lifecycle.addToRolePolicy(new iam.PolicyStatement(statement));
  }
  lifecycle.addEnvironment('SKEP_LOG_GROUP', group.logGroupName);
  return lifecycleResource(scope, 'Logs', 'Custom::SkepLogs', lifecycle, {
    Kind: 'logs',
    Name: group.logGroupName,
    Deployment: deploymentName,
  });
}

function arnOf({ logGroupName }: logs.ILogGroup): string {
  return `arn:${Aws.PARTITION}:logs:${Aws.REGION}:${Aws.ACCOUNT_ID}:log-group:${logGroupName}`;
}
