/** Entry point of the `lifecycle` function, which CloudFormation calls. See lifecycle.ts. */
import { AutoScalingClient } from '@aws-sdk/client-auto-scaling';
import { CloudFormationClient } from '@aws-sdk/client-cloudformation';
import { CloudWatchLogsClient } from '@aws-sdk/client-cloudwatch-logs';
import { ElasticLoadBalancingV2Client } from '@aws-sdk/client-elastic-load-balancing-v2';
import { IAMClient } from '@aws-sdk/client-iam';
import { LambdaClient } from '@aws-sdk/client-lambda';
import { Route53Client } from '@aws-sdk/client-route-53';
import { AwsFunctions } from '@skep/control-api/launchers/aws-functions';
import { createNodeHost } from '@skep/host/node';
import { type LambdaContext, readRequest } from '../lambda.ts';
import { LifecycleEvent, serveLifecycle } from './lifecycle.ts';
import { PrivateNames } from './private-names.ts';
import { stackParts } from './stack-parts.ts';

/** Time reserved for the last call to return and for responding to CloudFormation, including retries. */
const RESERVED_MS = 45_000;

export async function handler(event: unknown, context: LambdaContext): Promise<void> {
  const { clock, random, http } = createNodeHost();
  const functions = new AwsFunctions({ lambda: new LambdaClient() });
  const names = new PrivateNames({ route53: new Route53Client() });
  const parts = stackParts({
    autoScaling: new AutoScalingClient(),
    balancing: new ElasticLoadBalancingV2Client(),
    cloudFormation: new CloudFormationClient(),
    iam: new IAMClient(),
    logs: new CloudWatchLogsClient(),
  });
  const withinMs = Math.max(0, context.getRemainingTimeInMillis() - RESERVED_MS);
  await serveLifecycle(
    { clock, random, http, functions, names, parts },
    readRequest(LifecycleEvent, event),
    withinMs,
  );
}
