/**
 * The store can be an older copy, while each disk has the latest record of its group's members. So after its start, the control
 * API compares the two before it changes a member, and a later record wins. The stored spec is then old too, and following it
 * could remove members. So the scheduler waits for a new one.
 */

import { type ClusterView, type MembershipRecord, prefixOf, type Report } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import type { ClusterState, Decided, DecidedEvent } from '../state/decision.ts';
import { put } from '../state/decision.ts';
import type { MemberStep } from '../state/membership-row.ts';
import type { AboutRow } from '../state/rows.ts';
import type { JudgedNode } from './health.ts';
import { isUp, RECONNECT_MS } from './health.ts';

/** The record in a report, if it is later than the store's. */
export function laterRecordIn(
  { memberships }: ClusterState,
  { machine, program }: Pick<Report, 'machine' | 'program'>,
): MembershipRecord | undefined {
  const row = memberships.get(prefixOf(machine.slot));
  const { record } = program?.membership ?? {};
  const isComparable = row?.members !== undefined && !row.recovery && record?.members !== undefined;
  return isComparable && record.version > row.version ? record : undefined;
}

/** Stores a later record. It keeps its version, because another disk may have a still later one. */
export function decideLaterRecord(state: ClusterState, report: Report, now: number): Decided<undefined> {
  const record = laterRecordIn(state, report);
  if (record === undefined) return { answer: undefined };
  const { slot, generation } = report.machine;
  const group = prefixOf(slot);
  const row = {
    group,
    version: record.version,
    founders: record.isFounding && state.memberships.get(group)!.founders,
    members: record.members!.filter((name) => prefixOf(name) === group),
    step: record.step && recordedStep(record.step, now),
  };
  const recordAtMs = Math.min(now, Math.max(record.version, state.about.laterRecord?.recordAtMs ?? 0));
  const about = { ...state.about, laterRecord: { slot, recordAtMs, foundAtMs: now } };
  const event: DecidedEvent = {
    kind: 'store-outdated',
    slot,
    generation,
    data: { message: describeLaterRecord(slot) },
  };
  return { answer: undefined, changes: [put.membership(defined(row)), put.about(about)], events: [event] };
}

/** Whether a machine of a group may still report a later record. One that stays silent cannot hold the others up for ever. */
export function awaitsRecords(state: ClusterState, nodes: readonly JudgedNode[]): boolean {
  return nodes.some(({ machine, report, silentMs = 0 }) => {
    if (report?.program?.membership === undefined) return isUp(machine) && silentMs < RECONNECT_MS;
    return laterRecordIn(state, report) !== undefined;
  });
}

/** Whether the disks of a group confirm the store's list of its members. */
export function isConfirmed(state: ClusterState, nodes: readonly JudgedNode[]): boolean {
  return !awaitsRecords(state, nodes) && nodes.some(({ report }) => report?.program?.membership);
}

/** Whether the spec is from before a record that the store had lost. */
export const awaitsSpec = ({ laterRecord, appliedAtMs = 0 }: AboutRow): boolean =>
  laterRecord !== undefined && appliedAtMs < laterRecord.recordAtMs;

/** Set from the finding until the next request that applies a spec. */
export function olderStoreOf(about: AboutRow): ClusterView['olderStore'] {
  const { laterRecord, appliedAtMs = 0 } = about;
  if (laterRecord === undefined || appliedAtMs > laterRecord.foundAtMs) return undefined;
  const message = describeLaterRecord(laterRecord.slot);
  return awaitsSpec(about)
    ? { message: `${message} ${AWAITS_SPEC}`, awaitsSpec: true }
    : { message, awaitsSpec: false };
}

export const AWAITS_SPEC =
  'The stored spec may be old too, so updates and members wait until you apply your current one.';

export function describeLaterRecord(slot: string): string {
  return (
    `The store has gone back in time. The disk of ${slot} has a later record of the members of ${prefixOf(slot)}, and Skep now follows that. ` +
    'All other changes since then are undone: revoked tokens work again, and new tokens and audit entries are gone. Check `skep tokens`.'
  );
}

/** Nobody knows how far an open `join` has come. So its step ends with `leave`, and its node may then join again. */
const resumedPhases = {
  join: 'leave',
  start: 'start',
  leave: 'leave',
  stop: 'forget',
  forget: 'forget',
} as const;

/** The step that goes on from the one in the record of a disk. */
export function recordedStep(
  { member, phase }: NonNullable<MembershipRecord['step']>,
  now: number,
): MemberStep | undefined {
  if (phase === 'settle') return undefined;
  return {
    member,
    phase: resumedPhases[phase],
    begunAtMs: now,
    sinceMs: now,
    wereReady: [],
    tries: 0,
  };
}
