/** Runs self-tests through a deployment's run-tests Lambda function, which needs no tunnel. */
import { RunTestsAnswer, type RunTestsRequest, type Script } from '@skep/contract';
import type * as z from 'zod';
import { usageError } from '../../basics/failure.ts';
import type { TargetDeployment } from './deployment.ts';

/** Extra time for the function to start and respond. */
const MARGIN_MS = 30_000;
/** Stays below Lambda's limit of 15 minutes. */
const MAX_WAIT_MS = 840_000;

/** `cluster` defaults to the cluster that the stack declares. Rejects with `CliError`. */
export async function runRemoteTests(
  { account, stack }: TargetDeployment,
  cluster: string | undefined,
  timeoutMs: number,
  script?: Script,
): Promise<z.infer<typeof RunTestsAnswer> & { cluster: string }> {
  const { RunTestsFunction, ClusterName } = await account.outputs(stack);
  const name = cluster ?? ClusterName;
  if (name === undefined)
    throw usageError(`The stack ${stack} declares no cluster. Name one with --cluster.`);
  const request: RunTestsRequest = {
    cluster: name,
    ...(script && { script }),
    waitMs: Math.min(timeoutMs, MAX_WAIT_MS),
  };
  const answer = await account.invoke(RunTestsFunction, request, {
    stack,
    answer: RunTestsAnswer,
    timeoutMs: request.waitMs + (script?.limitMs ?? 0) + MARGIN_MS,
  });
  return { cluster: request.cluster, ...answer };
}
