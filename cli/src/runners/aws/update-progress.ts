/** CloudFormation shows only that it waits for the cluster. The deploy function knows how far its rolling update is. */
import { describeKills, describeProgress, isUpdating, UpdateView } from '@skep/contract';
import { shortList } from '@skep/contract/words';
import type { Clock } from '@skep/host';
import { sleep } from '@skep/host/timing';
import { printable } from '../../basics/terminal/format.ts';
import type { TargetDeployment } from './deployment.ts';

const POLL_MS = 10_000;
const INVOCATION_MS = 60_000;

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
  // One more poll follows the end of the deployment, to tell how its update has ended.
  for (let isLastPoll = false; !isLastPoll; ) {
    isLastPoll = signal.aborted;
    const update = await account
      .invoke(outputs.DeployFunction, request, { stack, answer: UpdateView, timeoutMs: INVOCATION_MS })
      .catch(() => undefined);
    // At first, a complete update is that of an earlier deployment. Later, it may be a rollback that no poll saw running.
    if (update && (isUpdating(update) || (last !== undefined && update.state === 'complete'))) {
      const kills = update.killed.length > 0 ? [describeKills(update.killed)] : [];
      const text = printable([describeUpdate(update), ...kills, ...update.warnings].join(' '));
      if (text !== last) note(text);
      last = text;
    }
    await sleep(clock, POLL_MS, signal).catch(() => undefined);
  }
}

function describeUpdate(update: UpdateView): string {
  const name = `rolling update ${update.id}`;
  if (isUpdating(update)) return `${name}: ${describeProgress(update)}`;
  if (update.done.length === 0) return `${name} is complete.`;
  return `${name} is complete. Updated and healthy: ${shortList(update.done)}.`;
}
