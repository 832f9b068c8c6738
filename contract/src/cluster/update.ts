/** A rolling update replaces machines while their cluster serves. See docs/how-to/update-a-cluster.md. */

import * as z from 'zod';
import { countOfShare, NodeSelector } from '../scenario/selectors.ts';
import { shortList } from '../words.ts';
import type { Group } from './groups.ts';
import { SlotName } from './identity.ts';
import { MaxUnavailable } from './programs.ts';
import type { UpdateView } from './redeployment.ts';
import { isPeerOrProgram } from './roles.ts';

export const NewUpdate = z
  .strictObject({
    nodes: NodeSelector.optional().describe(
      'A selector, or `all`. Without it, the update replaces the outdated machines.',
    ),
    maxUnavailable: MaxUnavailable.optional().describe('Replaces the values of the spec for this update.'),
    emptyDisk: z
      .boolean()
      .optional()
      .describe(
        'Each selected member leaves its group, loses its disk, and joins again. The groups must have `members`.',
      ),
  })
  .meta({ id: 'NewUpdate' });
export type NewUpdate = z.infer<typeof NewUpdate>;

export const NewRestart = z
  .strictObject({ nodes: NodeSelector, maxUnavailable: NewUpdate.shape.maxUnavailable })
  .meta({ id: 'NewRestart' });
export type NewRestart = z.infer<typeof NewRestart>;

export const Operation = z
  .object({
    slot: SlotName,
    kind: z.enum(['join', 'remove', 'empty-disk', 'restore']),
    message: z.string().describe('What Skep is doing, or why the operation waits.'),
    canCancel: z.boolean(),
  })
  .meta({
    id: 'Operation',
    description: 'Open work on one node, which the control API completes by itself.',
  });
export type Operation = z.infer<typeof Operation>;

/** Whether the update has not ended. */
export function isUpdating(update: Pick<UpdateView, 'state'> | undefined): boolean {
  return update?.state === 'running' || update?.state === 'stopping';
}

/** How long a restarted program, and by default a new machine, must be ready to count as healthy. As Nomad's `min_healthy_time`. */
export const MIN_READY_MS = 10_000;

/** Whether an update stops all outdated nodes of a group before it starts any. A hard fork needs that. */
export function stopsTogether(
  { role, policy }: Pick<Group, 'role' | 'policy'>,
  override?: NewUpdate['maxUnavailable'],
): boolean {
  return role === 'program' && /^100 ?%$/.test(String(override ?? policy.maxUnavailable));
}

/** Max new machines that an update watches at once. Their list must fit into one stored row. */
export const MAX_STARTING = 500;

/** How many of a group's `size` nodes an update may replace at once. The ring and the index change one node at a time. */
export function batchSize(
  { role, policy }: Pick<Group, 'role' | 'policy'>,
  size: number,
  override?: NewUpdate['maxUnavailable'],
): number {
  if (!isPeerOrProgram(role)) return 1;
  return Math.min(MAX_STARTING, countOfShare(override ?? policy.maxUnavailable, size));
}

/** Says why an update has ended without success. The lines after the first are from the failed machine's log. */
export function describeStop({ id, state, message, log }: UpdateView): string {
  if (state === 'cancelled') return `Rolling update ${id} was cancelled.`;
  const stop = `Rolling update ${id} has stopped. ${message}`;
  return log === undefined ? stop : `${stop} Its log ends with:\n${log}`;
}

/** Follows the advice to go back to an earlier spec. */
export const CHANGED_DATA_WARNING =
  'The new version may have changed the data, so that the old one cannot use it. Take a backup before you go back.';

/** The warning for programs that Skep had to kill. */
export function describeKills(nodes: readonly string[]): string {
  return `Skep killed the program of ${shortList(nodes)}, because it did not end in time. It may have lost data. Increase its stopGracePeriod.`;
}

/** `message` is that of the event `pre-stop-failed`. */
export function describeFailedPreStop(node: string, message: string): string {
  return `${node} has stopped without a successful preStop command. ${message.split('\n')[0]!.slice(0, 300)}`;
}
