/** The disks of programs. A disk belongs to its slot, and only the user deletes one that may have data. */
import { type ClusterSpec, type DiskOrder, type DiskView, diskGiBOfSlot, type Owner } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import {
  type Change,
  type ClusterState,
  type Decision,
  inSlotOrder,
  put,
  refuse,
  remove,
  specOf,
} from './decision.ts';
import type { SlotRow } from './rows.ts';

/** Whether a new slot gets a disk. The clusters of runs have none. */
export function getsDisk(
  { spec, owner }: { spec: ClusterSpec; owner?: Owner | undefined },
  slot: string,
): boolean {
  return owner !== 'run' && diskGiBOfSlot(spec, slot) > 0;
}

/** The disk of the slot's current generation. Healing never grows it, but a smaller size in the spec applies at once. */
export function diskOrderOf(state: ClusterState, slot: SlotRow): DiskOrder | undefined {
  const disk = state.disks.get(slot.slot);
  if (disk === undefined) return undefined;
  const sizes = [specOf(state, slot), state.about.spec].map((spec) => diskGiBOfSlot(spec, slot.slot));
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
