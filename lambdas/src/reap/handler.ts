/** Entry point of the `reap` function. It runs on a schedule and ignores the event. See reap.ts. */
import { AutoScalingClient } from '@aws-sdk/client-auto-scaling';
import { CloudFormationClient } from '@aws-sdk/client-cloudformation';
import { EC2Client } from '@aws-sdk/client-ec2';
import { ElasticLoadBalancingV2Client } from '@aws-sdk/client-elastic-load-balancing-v2';
import { ReapAnswer } from '@skep/contract';
import { createNodeHost } from '@skep/host/node';
import type * as z from 'zod';
import { ReapEnvironment, readEnvironment } from '../environment.ts';
import { reap } from './reap.ts';

export async function handler(): Promise<z.infer<typeof ReapAnswer>> {
  const { SKEP_CLUSTER, SKEP_EXPIRES_AT } = readEnvironment(ReapEnvironment, process.env);
  const { clock } = createNodeHost();
  const answer = await reap(
    {
      clock,
      ec2: new EC2Client(),
      autoScaling: new AutoScalingClient(),
      balancing: new ElasticLoadBalancingV2Client(),
      cloudFormation: new CloudFormationClient(),
    },
    SKEP_CLUSTER === undefined
      ? {}
      : {
          own: {
            deployment: SKEP_CLUSTER,
            ...(SKEP_EXPIRES_AT === undefined ? {} : { expiresAt: SKEP_EXPIRES_AT }),
          },
        },
  );
  // The scheduler discards the response, so log it.
  console.log(JSON.stringify(answer));
  // The alarm counts the function's errors.
  if (answer.left.length > 0) throw new Error(`could not remove ${answer.left.join('; ')}`);
  return ReapAnswer.parse(answer);
}
