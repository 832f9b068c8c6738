/** Reads and changes the records that a rolling update keeps for its nodes. */

import { isUpdating } from '@skep/contract';
import type { ClusterState } from './decision.ts';
import { type MachineRow, NodeFacts, type NodeRecord, type SlotRow, type UpdateRow } from './rows.ts';

type Phase = NodeRecord['phase'];
export type RecordIn<P extends Phase> = NodeRecord & { readonly phase: P };

const idlePhase = { phase: 'idle' } as const;

export function recordOf({ nodes }: UpdateRow, slot: string): NodeRecord {
  const index = nodes.slots[slot];
  return { slot, ...(index === undefined ? idlePhase : nodes.records[index]!) };
}

/** Leaves out the idle nodes about which the update knows nothing. */
export function recordsOf(update: UpdateRow | undefined): NodeRecord[] {
  return update === undefined ? [] : Object.keys(update.nodes.slots).map((slot) => recordOf(update, slot));
}

export function inPhase<P extends Phase>(records: readonly NodeRecord[], phase: P): RecordIn<P>[] {
  return records.filter((record): record is RecordIn<P> => record.phase === phase);
}

/** Whether the update must still add a node to this group. */
export function isAddingTo({ nodes }: UpdateRow, group: string): boolean {
  return nodes.records.some((record) => record.phase === 'to-add' && record.group === group);
}

/** The record of a slot in the update that has not ended. Without such an update, the slot is idle. */
export function openRecordOf({ update }: ClusterState, slot: string): NodeRecord {
  return isUpdating(update) ? recordOf(update!, slot) : { slot, ...idlePhase };
}

/**
 * Whether the update only restarts the selected programs. The previous release knows no restarts, and would replace
 * their machines. So such a row has `takesOutdated` and an empty `only`, which gives that release nothing to do.
 */
export const onlyRestarts = ({ takesOutdated, request }: UpdateRow): boolean =>
  takesOutdated && request?.nodes !== undefined;

/** Whether the update has added this slot. */
export const isAddedBy = (update: UpdateRow | undefined, slot: SlotRow): boolean =>
  slot.batch === update?.batch;

const factNames = NodeFacts.keyof().options;

/** Moves a node to the phase of `next`. It keeps its facts, and loses the fields of its old phase. */
export function enter<Next extends NodeRecord>(before: NodeFacts | undefined, next: Next): Next & NodeFacts {
  return { ...next, ...Object.fromEntries(factNames.map((name) => [name, before?.[name]])) };
}

/** The record of a machine that must become healthy from now on. */
export function watched(
  { slot, generation, failedStarts }: Pick<MachineRow, 'slot' | 'generation' | 'failedStarts'>,
  now: number,
): RecordIn<'starting'> {
  return { slot, phase: 'starting', generation, sinceMs: now, failedStarts: failedStarts?.count ?? 0 };
}

/** The update with other records for some of its nodes. */
export function withRecords(update: UpdateRow, changed: readonly NodeRecord[]): UpdateRow {
  return { ...update, nodes: pack([...recordsOf(update), ...changed]) };
}

/**
 * Returns the stored form of the records. If a slot has several, the last one counts. The nodes of each phase keep
 * their order, and a node that changes its phase goes to the end.
 */
export function pack(records: readonly NodeRecord[]): UpdateRow['nodes'] {
  const bySlot = new Map<string, NodeRecord>();
  for (const record of records) {
    if (bySlot.get(record.slot)?.phase !== record.phase) bySlot.delete(record.slot);
    bySlot.set(record.slot, record);
  }
  // The order between phases has no meaning. If it could vary, a step that only waits would change the row.
  const byPhase = Map.groupBy(bySlot.values(), ({ phase }) => phase);
  const sorted = [...byPhase.keys()].sort().flatMap((phase) => byPhase.get(phase)!);
  const idle = JSON.stringify(idlePhase);
  const indexes = new Map<string, number>();
  const slots: Record<string, number> = {};
  for (const { slot, ...record } of sorted) {
    const text = JSON.stringify(record);
    if (text === idle) continue;
    if (!indexes.has(text)) indexes.set(text, indexes.size);
    slots[slot] = indexes.get(text)!;
  }
  return { slots, records: [...indexes.keys()].map((text) => JSON.parse(text)) };
}
