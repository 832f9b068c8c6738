/**
 * Environment variables and permissions of the Lambda functions. Only `deploy` may launch machines, and only
 * `teardown` and `reap` may terminate them. Only `teardown` may delete the disk of a lasting cluster. Like the control
 * API, the watchdog Lambda invokes `deploy` and `teardown`.
 */

import * as iam from 'aws-cdk-lib/aws-iam';
import type * as lambda from 'aws-cdk-lib/aws-lambda';
import type * as logs from 'aws-cdk-lib/aws-logs';
import { Aws } from 'aws-cdk-lib/core';
import type { Construct } from 'constructs';
import { acknowledgeWildcard } from './acknowledgements.ts';
import type { ControlPlane } from './control-plane.ts';
import { grantLogs } from './deployment-logs.ts';
import type { Functions } from './functions.ts';
import { grantInvoke, invokeStatement } from './invocation.ts';
import { grantDeleteDisks, grantImageLookup } from './machine-grants.ts';
import type { NodeFleet } from './node-fleet.ts';
import { DEPLOYMENT_TAG, REHEARSAL_TAG } from './tags.ts';

export interface WiringProps {
  readonly functions: Functions;
  readonly fleet: NodeFleet;
  readonly controlPlane: ControlPlane;
  readonly logGroup: logs.ILogGroup;
  readonly deploymentName: string;
  /** Image URI with its digest. */
  readonly image: string;
  /** Expiry time in ISO 8601. Undefined if the deployment never expires. */
  readonly expiresAt: string | undefined;
}

export function connectFunctions({ functions, fleet, controlPlane, ...deployment }: WiringProps): void {
  const { state } = controlPlane;
  const tableEnv = { SKEP_TABLE: state.table.tableName };
  const nameEnv = { SKEP_CLUSTER: deployment.deploymentName };
  const expiryEnv = {
    SKEP_STACK: Aws.STACK_ID,
    ...(deployment.expiresAt === undefined ? {} : { SKEP_EXPIRES_AT: deployment.expiresAt }),
  };

  const deploy = functions.get('deploy');
  addEnvironment(deploy, {
    ...nameEnv,
    ...tableEnv,
    ...expiryEnv,
    SKEP_LAUNCH_TEMPLATE: fleet.launchTemplateJson,
    SKEP_SUBNETS: fleet.subnetsJson,
    SKEP_FLEET: fleet.fleetJson,
    SKEP_BASE_REVISION: fleet.revisionJson(deployment.image),
    SKEP_LOG_GROUP: deployment.logGroup.logGroupName,
  });
  grantLogs(fleet.role, deployment.logGroup, 'nodes/*');
  grantLogs(deploy, deployment.logGroup, 'nodes/*', ['logs:GetLogEvents']);
  fleet.grantLaunch(deploy);
  state.grantRows(deploy, ['order/', 'request/', 'launch/', 'disk/', 'closed/']);
  // `deploy` polls a new cluster until all its nodes are serving.
  state.grantListing(deploy, ['cluster/*', 'name/']);

  const teardown = functions.get('teardown');
  addEnvironment(teardown, { ...nameEnv, ...tableEnv });
  fleet.grantTerminate(teardown);
  grantDeleteDisks(teardown, deployment.deploymentName);
  state.grantRows(teardown, ['launch/', 'disk/', 'closed/']);
  state.grantListing(teardown, ['name/']);

  const runTests = functions.get('run-tests');
  addEnvironment(runTests, tableEnv);
  state.grantRows(runTests, ['order/']);

  const watchdog = functions.get('watchdog');
  addEnvironment(watchdog, { ...controlPlane.environment, ...expiryEnv });
  state.grantRows(watchdog);
  state.identity.grantRead(watchdog);
  state.adminToken.grantRead(watchdog);
  controlPlane.events.grantConsume(watchdog);
  grantInvoke(watchdog, [deploy, teardown]);

  const reap = functions.get('reap');
  addEnvironment(reap, { ...nameEnv, ...expiryEnv });
  fleet.grantTerminate(reap);
  grantDeleteDisks(reap, deployment.deploymentName, REHEARSAL_TAG);
  grantCleanup(reap, deployment.deploymentName);
  // `reap` empties the control API's group on expiry, and the next deployment starts it again.
  for (const each of [reap, functions.get('lifecycle')]) {
    grantResize(each, deployment.deploymentName);
    grantImageLookup(each, controlPlane.launchTemplate);
  }
}

/**
 * Lets `caller` invoke `called`. The policy is separate from the caller's default policy to avoid a
 * dependency cycle. A resource that needs the permission must depend on the returned policy.
 */
export function invokePolicy(
  scope: Construct,
  id: string,
  caller: lambda.IFunction,
  called: readonly lambda.IFunction[],
): iam.Policy {
  return new iam.Policy(scope, id, { roles: [caller.role!], statements: [invokeStatement(called)] });
}

/** Allows resizing the deployment's Auto Scaling groups. */
function grantResize(grantee: lambda.IFunction, deploymentName: string): void {
  const groups = `arn:${Aws.PARTITION}:autoscaling:${Aws.REGION}:${Aws.ACCOUNT_ID}:autoScalingGroup:*:autoScalingGroupName/*`;
  acknowledgeWildcard(grantee, groups, 'A tag condition limits this to the deployment’s groups.');
  grantee.addToRolePolicy(
    new iam.PolicyStatement({
      sid: 'ResizeTaggedGroups',
      actions: ['autoscaling:UpdateAutoScalingGroup'],
      resources: [groups],
      conditions: { StringEquals: { [`aws:ResourceTag/${DEPLOYMENT_TAG}`]: deploymentName } },
    }),
  );
}

/** Allows deleting the deployment's load balancers and reading its stack. */
function grantCleanup(grantee: lambda.IFunction, deploymentName: string): void {
  const balancers = `arn:${Aws.PARTITION}:elasticloadbalancing:${Aws.REGION}:${Aws.ACCOUNT_ID}:loadbalancer/app/*`;
  acknowledgeWildcard(grantee, balancers, 'A tag condition limits this to the deployment’s load balancers.');
  grantee.addToRolePolicy(
    new iam.PolicyStatement({
      sid: 'DeleteTaggedBalancers',
      actions: ['elasticloadbalancing:DeleteLoadBalancer'],
      resources: [balancers],
      conditions: { StringEquals: { [`aws:ResourceTag/${DEPLOYMENT_TAG}`]: deploymentName } },
    }),
  );
  grantee.addToRolePolicy(
    new iam.PolicyStatement({
      sid: 'DescribeGroupsAndBalancers',
      actions: [
        'autoscaling:DescribeAutoScalingGroups',
        'elasticloadbalancing:DescribeLoadBalancers',
        'elasticloadbalancing:DescribeTags',
      ],
      resources: ['*'],
    }),
  );
  grantee.addToRolePolicy(
    new iam.PolicyStatement({
      sid: 'DescribeStack',
      actions: ['cloudformation:DescribeStacks'],
      resources: [Aws.STACK_ID],
    }),
  );
}

function addEnvironment(target: lambda.Function, environment: Readonly<Record<string, string>>): void {
  for (const [name, value] of Object.entries(environment)) target.addEnvironment(name, value);
}
