/**
 * Says what should happen to a slot. The rows spread that over six fields, which operators, updates and the changes of
 * members write: `held`, `leaving`, `departure`, `isStopped`, `isHeld` and `restore`. Only this file reads them.
 */

import { type DesiredState, isUpdating } from '@skep/contract';
import type { ClusterState } from './decision.ts';
import type { Departure } from './membership-row.ts';
import type { NodeRecord, PendingRestore, SlotRow, UpdateRow } from './rows.ts';
import { openRecordOf, recordsOf } from './update-records.ts';

type Goal =
  | { readonly kind: 'run' }
  | { readonly kind: 'stop' }
  | { readonly kind: 'restart' }
  | { readonly kind: 'replace'; readonly disk: 'kept' | 'empty' | 'restored' }
  /** Once it has begun, the machine stops, and nothing can keep the slot. */
  | { readonly kind: 'remove'; readonly hasBegun: boolean };

/** A goal, and what holds until the slot has reached it. */
export type Intent = Goal & {
  /** Set if the node must first leave its group. */
  readonly leave: Departure | undefined;
  /** The party that keeps the program down. */
  readonly stoppedBy: 'operator' | 'update' | undefined;
  /** Whether the slot stays without a machine until a request gives it one. */
  readonly isVacant: boolean;
};

export function intentOf(state: ClusterState, slot: SlotRow): Intent {
  const record = openRecordOf(state, slot.slot);
  const byUpdate = record.isHeld ? 'update' : undefined;
  return {
    leave: slot.departure,
    stoppedBy: isStop(slot.desired) ? 'operator' : byUpdate,
    isVacant: slot.held === true,
    ...goalOf(state, slot, record),
  };
}

/** The first goal that applies wins. */
function goalOf(state: ClusterState, slot: SlotRow, record: NodeRecord): Goal {
  if (slot.leaving) return { kind: 'remove', hasBegun: true };
  if (slot.departure?.kind === 'remove') return { kind: 'remove', hasBegun: false };
  if (slot.departure) return { kind: 'replace', disk: 'empty' };
  if (restoreOf(state, slot.slot)) return { kind: 'replace', disk: 'restored' };
  if (record.phase === 'to-remove') return { kind: 'remove', hasBegun: false };
  if (isStop(slot.desired)) return { kind: 'stop' };
  if (record.phase !== 'pending') return { kind: slot.held ? 'stop' : 'run' };
  if (record.keepsMachine) return { kind: 'restart' };
  return { kind: 'replace', disk: state.update!.oldDisks?.[slot.slot] ? 'empty' : 'kept' };
}

// Loops over thousands of slots ask the next two questions, so these functions build no intent.

/** Whether the slot's removal has begun. */
export const isLeaving = (slot: SlotRow): boolean => slot.leaving === true;

/** Whether Skep gives the slot a machine by itself. */
export const wantsMachine = (slot: SlotRow): boolean => !slot.leaving && !slot.held;

/** Whether an operator's latest request is a stop. Reports and removed slots have such a request too. */
export const isStop = (desired: DesiredState | undefined): boolean => desired?.isStopped === true;

/** The time rises even if the clock has gone back, because only a later request wins over the one on the disk. */
export function withRequest(slot: SlotRow, request: 'start' | 'stop', now: number): SlotRow {
  const atMs = Math.max(now, (slot.desired?.atMs ?? 0) + 1);
  return { ...slot, desired: { isStopped: request === 'stop', atMs } };
}

/** The open restore of a slot. It goes on beside all other goals, even if the slot has left. */
export const restoreOf = ({ disks }: ClusterState, slot: string): PendingRestore | undefined =>
  disks.get(slot)?.restore;

export type OpenRestore = PendingRestore & { readonly slot: string };

export function openRestores({ disks }: ClusterState): OpenRestore[] {
  return [...disks.values()].flatMap(({ slot, restore }) => (restore ? { ...restore, slot } : []));
}

/** The request that a slot has once its restore has begun. */
export function withRequestOf(restore: PendingRestore, slot: SlotRow, now: number): SlotRow {
  const stops = restore.isStopped ?? isStop(slot.desired);
  return withRequest(slot, stops ? 'stop' : 'start', now);
}

/** The slots whose programs the update keeps down now. */
export function heldSlots(update: UpdateRow | undefined): string[] {
  if (!isUpdating(update) || !update!.nodes.records.some(({ isHeld }) => isHeld)) return [];
  return recordsOf(update).flatMap(({ slot, isHeld }) => (isHeld ? slot : []));
}
