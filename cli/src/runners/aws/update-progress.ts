/** CloudFormation shows only that it waits for the cluster. The deploy function knows how far its rolling update is. */
import { describeProgress, isUpdating, UpdateView } from '@skep/contract';
import type { Clock } from '@skep/host';
import { sleep } from '@skep/host/timing';
import { printable } from '../../basics/terminal/format.ts';
import type { TargetDeployment } from './deployment.ts';

const POLL_MS = 10_000;

/** Passes each change of the progress to `note`, until `signal` is aborted. Never rejects, because the deployment does not need it. */
export async function watchUpdate(
  { account, stack }: TargetDeployment,
  clock: Clock,
  signal: AbortSignal,
  note: (text: string) => void,
): Promise<void> {
  const outputs = await account.outputs(stack).catch(() => undefined);
  if (outputs?.ClusterName === undefined) return;
  const request = { action: 'follow-update', cluster: outputs.ClusterName, waitMs: 0 };
  let last: string | undefined;
  while (!signal.aborted) {
    const update = await account
      .invoke(outputs.DeployFunction, request, { stack, answer: UpdateView, timeoutMs: POLL_MS })
      .catch(() => undefined);
    const text =
      update && isUpdating(update)
        ? `  rolling update ${update.id}: ${printable(describeProgress(update))}`
        : last;
    if (text !== undefined && text !== last && !signal.aborted) note(text);
    last = text;
    await sleep(clock, POLL_MS, signal).catch(() => undefined);
  }
}
