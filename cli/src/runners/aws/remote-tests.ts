/** Runs self-tests through a deployment's run-tests Lambda function, which needs no tunnel. */
import { RunTestsAnswer, type RunTestsRequest, type Script } from '@skep/contract';
import type * as z from 'zod';
import type { TargetDeployment } from './deployment.ts';

/** Extra time for the function to start and respond. */
const MARGIN_MS = 30_000;
/** Stays below Lambda's limit of 15 minutes. */
const MAX_WAIT_MS = 840_000;

/** `cluster` defaults to the stack name in lower case. Rejects with `CliError`. */
export async function runRemoteTests(
  { account, stack }: TargetDeployment,
  cluster: string | undefined,
  timeoutMs: number,
  script?: Script,
): Promise<z.infer<typeof RunTestsAnswer> & { cluster: string }> {
  const { RunTestsFunction } = await account.outputs(stack);
  const request: RunTestsRequest = {
    cluster: cluster ?? stack.toLowerCase(),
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
