/** Entry point of the `lifecycle` function, which CloudFormation calls. See lifecycle.ts. */

import { AutoScalingClient } from '@aws-sdk/client-auto-scaling';
import { CloudFormationClient } from '@aws-sdk/client-cloudformation';
import {
  CloudWatchLogsClient,
  CreateLogStreamCommand,
  PutLogEventsCommand,
} from '@aws-sdk/client-cloudwatch-logs';
import { EC2Client } from '@aws-sdk/client-ec2';
import { ElasticLoadBalancingV2Client } from '@aws-sdk/client-elastic-load-balancing-v2';
import { IAMClient } from '@aws-sdk/client-iam';
import { InvokeCommand, LambdaClient } from '@aws-sdk/client-lambda';
import { Route53Client } from '@aws-sdk/client-route-53';
import { S3Client } from '@aws-sdk/client-s3';
import { AwsFunctions } from '@skep/control-api/launchers/aws-functions';
import { createNodeHost } from '@skep/host/node';
import { type LambdaContext, readRequest } from '../lambda.ts';
import { serveLifecycle } from './lifecycle.ts';
import { PrivateNames } from './private-names.ts';
import { LifecycleEvent } from './request.ts';
import { stackParts } from './stack-parts.ts';

/** Time reserved for the last call to return, for logging a failure and for responding to CloudFormation, including retries. */
const RESERVED_MS = 45_000;

export async function handler(event: unknown, context: LambdaContext): Promise<void> {
  const { clock, compute, random, http } = createNodeHost();
  const lambda = new LambdaClient();
  const functions = new AwsFunctions({ lambda });
  const names = new PrivateNames({ route53: new Route53Client() });
  const logs = new CloudWatchLogsClient();
  const parts = stackParts({
    autoScaling: new AutoScalingClient(),
    balancing: new ElasticLoadBalancingV2Client(),
    cloudFormation: new CloudFormationClient(),
    ec2: new EC2Client(),
    iam: new IAMClient(),
    logs,
    s3: new S3Client(),
  });
  async function writeLog(logStreamName: string, message: string): Promise<void> {
    const stream = { logGroupName: process.env.SKEP_LOG_GROUP, logStreamName };
    await logs.send(new CreateLogStreamCommand(stream));
    await logs.send(
      new PutLogEventsCommand({ ...stream, logEvents: [{ timestamp: clock.wallTime(), message }] }),
    );
  }
  async function invokeAgain(next: LifecycleEvent): Promise<void> {
    const FunctionName = process.env.AWS_LAMBDA_FUNCTION_NAME;
    await lambda.send(
      new InvokeCommand({ FunctionName, InvocationType: 'Event', Payload: JSON.stringify(next) }),
    );
  }
  const withinMs = Math.max(0, context.getRemainingTimeInMillis() - RESERVED_MS);
  await serveLifecycle(
    { clock, compute, random, http, functions, names, parts, writeLog, invokeAgain },
    readRequest(LifecycleEvent, event),
    withinMs,
  );
}
