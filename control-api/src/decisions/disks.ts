/** The disks of programs. A disk belongs to its slot, and only the user deletes one that may have data. */

import type { DiskOrder, DiskView } from '@skep/contract';
import { rulesOf } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import {
  type Change,
  type ClusterState,
  type Decision,
  inSlotOrder,
  put,
  refuse,
  remove,
} from './decision.ts';
import { currentGroups, policyOf, templateOf } from './groups.ts';
import type { AboutRow, SlotRow } from './rows.ts';

/** Whether a new slot of this group gets a disk. */
export function getsDisk(about: Pick<AboutRow, 'spec' | 'owner' | 'run'>, group: string): boolean {
  return rulesOf(about).hasDisks && (currentGroups(about).get(group)?.policy.diskGiB ?? 0) > 0;
}

/** The disk of the slot's current generation. Healing never grows it, but a smaller size in the spec applies at once. */
export function diskOrderOf(state: ClusterState, slot: SlotRow): DiskOrder | undefined {
  const disk = state.disks.get(slot.slot);
  if (disk === undefined) return undefined;
  const sizes = [templateOf(state, slot).launch.diskGiB, policyOf(state, slot).diskGiB];
  return {
    minGiB: Math.min(...sizes.filter((size) => size > 0)),
    isUsed: (disk.usedSince ?? Infinity) < slot.generation,
  };
}

/** The effect that deletes a slot's disk. It runs after the stops of `generation`, and before the launch of the next one. */
export function diskDeletion(
  { slot, generation }: Pick<SlotRow, 'slot' | 'generation'>,
  now: number,
): Change {
  return put.effect({ kind: 'delete-disk', slot, generation: generation + 1, attempt: 0, notBeforeMs: now });
}

/** Deletes the disk of a removed node, and frees its address. */
export function decideDeleteDisk(state: ClusterState, slot: string, now: number): Decision<DiskView> {
  const { name } = state.about;
  const disk = diskViews(state).find((each) => each.slot === slot);
  if (disk === undefined) return refuse('not-found', `${name} has no disk of ${slot}. See \`skep nodes\`.`);
  if (!disk.isUnused)
    return refuse(
      'bad-request',
      `${slot} still uses its disk. Remove the node first, or run \`skep nodes redeploy ${slot} --empty-disk\`.`,
    );
  const { generation } = state.removedSlots.get(slot)!;
  return {
    answer: disk,
    changes: [
      remove('disks', slot),
      put.removedSlot({ slot, generation }),
      diskDeletion({ slot, generation }, now),
    ],
  };
}

export function diskViews(state: ClusterState): DiskView[] {
  return [...state.disks.values()]
    .sort(inSlotOrder(state))
    .map(({ slot, volume }) => defined({ slot, isUnused: !state.slots.has(slot) || undefined, volume }));
}
