/** The disks of programs. A disk belongs to its slot, and only the user or the end of a rehearsal deletes one. */

import type { Approved, Disk, DiskOrder } from '@skep/contract';
import { rulesOf } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { type Change, type ClusterState, type Decided, put, remove } from '../state/decision.ts';
import { currentGroups, policyOf, templateOf } from '../state/groups.ts';
import type { AboutRow, SlotRow } from '../state/rows.ts';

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
    ...defined({ project: state.about.project, id: disk.restoredId }),
    ...(rulesOf(state.about).deletesDisks && { endsWithRun: true as const }),
  };
}

/** The effect that deletes a slot's disk. It runs after the stops of `generation`, and before the launch of the next one. */
export function diskDeletion(
  { slot, generation }: SlotRow,
  { id }: Approved<Pick<Disk, 'id'>>,
  now: number,
): Change {
  const next = { slot, generation: generation + 1, attempt: 0 };
  return put.effect({ kind: 'delete-disk', ...next, diskId: id, notBeforeMs: now });
}

/** Gives the machine `generation` a new disk, and keeps the old one. The effect runs after all earlier stops, and before the launch. */
export function withNewDisk(slot: string, generation: number, now: number): Change[] {
  return [
    put.effect({ kind: 'disk-aside', slot, generation, attempt: 0, notBeforeMs: now }),
    put.disk({ slot }),
  ];
}

/** Forgets the deleted disk of a removed node, and frees its address. */
export function decideDiskDeleted(state: ClusterState, slot: string): Decided<undefined> {
  const removed = state.removedSlots.get(slot);
  if (removed === undefined || state.slots.has(slot) || !state.disks.has(slot)) return { answer: undefined };
  const { generation } = removed;
  return {
    answer: undefined,
    changes: [remove('disks', slot), put.removedSlot({ slot, generation })],
    events: [{ kind: 'disk-deleted', slot, generation, data: {} }],
  };
}
