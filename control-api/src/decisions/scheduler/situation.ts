/** The facts from which the scheduler chooses its next step, and the forms of its answer. */

import type { Abilities } from '@skep/contract';
import { prefixOf } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import type { Observed } from '../healing/redeployment.ts';
import { replaceOnRequest } from '../healing/redeployment.ts';
import type { JudgedNode, Reports } from '../nodes/health.ts';
import { hasRunningMembers, isChanging, isInTransit } from '../nodes/membership.ts';
import type { Timing } from '../nodes/timing.ts';
import type { ClusterState, Decided } from '../state/decision.ts';
import { put } from '../state/decision.ts';
import type { Departure, MembershipRow } from '../state/membership-row.ts';
import type { NodeRecord, SlotRow, UpdateRow } from '../state/rows.ts';
import { inPhase, withRecords } from '../state/update-records.ts';
import type { Copies } from './torrent-copies.ts';

export interface StepInput extends Pick<Timing, 'minReadyMs' | 'deadlineMs'>, Omit<Observed, 'heard'> {
  readonly reports: Reports;
  readonly abilities: Abilities | undefined;
  /** The slots whose disks are on machines that the store does not list. */
  readonly unlisted: readonly string[];
  /** The slots for which the runner has a disk. That may be a paid call, so a step asks for it with `list-disks`. */
  readonly slotsWithDisks?: readonly string[] | undefined;
}

export interface Situation {
  readonly state: ClusterState;
  /** The nodes of all groups. */
  readonly all: readonly JudgedNode[];
  /** The records of the update that has not ended. */
  readonly records: readonly NodeRecord[];
  readonly copies: readonly Copies[];
  readonly input: StepInput;
  readonly timing: Timing;
  readonly now: number;
}

export interface GroupSituation extends Situation {
  readonly name: string;
  readonly nodes: readonly JudgedNode[];
  /** The nodes that an update must remove. */
  readonly surplus: readonly JudgedNode[];
  /** The nodes that should run, and that no change of members concerns. */
  readonly staying: readonly JudgedNode[];
}

/** A group while an update has neither ended nor failed. */
export type InUpdate = GroupSituation & { readonly update: UpdateRow };
export type WithMembers = GroupSituation & { readonly row: MembershipRow };

export function groupSituation(situation: Situation, name: string): GroupSituation {
  const nodes = situation.all.filter(({ slot }) => slot.group === name);
  const isSurplus = ({ slot, record }: JudgedNode) =>
    record.phase === 'to-remove' && !isChanging(situation.state, slot);
  const staying = nodes.filter((node) => stays(situation.state, node));
  return { ...situation, name, nodes, surplus: nodes.filter(isSurplus), staying };
}

export function stays(state: ClusterState, { slot, intent }: JudgedNode): boolean {
  return intent.kind !== 'remove' && intent.stoppedBy !== 'operator' && !isInTransit(state, slot);
}

/** The groups with nodes come first, in the order of their slots. */
export function groupsIn(situation: Situation): GroupSituation[] {
  const { state, all, records } = situation;
  const names = new Set([
    ...all.map(({ slot }) => slot.group),
    ...[...inPhase(records, 'to-add'), ...inPhase(records, 'removed')].map(({ group }) => group),
    ...state.memberships.keys(),
  ]);
  return [...names].map((name) => groupSituation(situation, name));
}

/** A slot that a step needs. The caller must find its addresses, and then call `decideAddition`. */
export interface Addition {
  readonly slot: string;
  readonly group: string;
  /** Set if it returns because it is a member, and not for an update. */
  readonly asMember?: { readonly leave: Departure | undefined };
}

/**
 * What the caller must do after the commit. With `again`, another step may be possible at once. With `takeBack`, it must
 * stop the unlisted machine of that slot.
 */
export type Next = 'again' | 'list-disks' | Addition | { readonly takeBack: string } | undefined;

/** A decision, a sentence that says why the work must wait, or undefined if there is nothing to do now. */
export type Step = Decided<Next> | string | undefined;

export const MACHINES_START = 'New machines are starting.';

/** The first decision that one of the items gives, or else the first reason to wait. */
export function firstStep<Item>(items: Iterable<Item>, stepOf: (item: Item) => Step): Step {
  let obstacle: string | undefined;
  for (const item of items) {
    const step = stepOf(item);
    if (typeof step === 'object') return step;
    obstacle ??= step;
  }
  return obstacle;
}

/** Commits new records for some nodes of the update, together with the work that they record. */
export function progressed(
  { update, now }: Pick<InUpdate, 'update' | 'now'>,
  records: readonly NodeRecord[],
  work: Partial<Decided<unknown>> = {},
): Decided<Next> {
  const next = defined({ ...withRecords(update, records), message: undefined, changedAtMs: now });
  return { ...work, answer: 'again', changes: [...(work.changes ?? []), put.update(next)] };
}

/** Replaces the machine of a node. `slot` is its row with all other changes. */
export function replaceNode(
  { state, input, now }: Situation,
  node: JudgedNode,
  slot: SlotRow,
  reason: string,
) {
  return replaceOnRequest(state, slot, { ...input, reason, heard: node.silentMs === undefined }, now);
}

/** The unlisted machines that the scheduler takes back itself. Without running members, the request stops them all together. */
export function unlistedIn({ state, name, input }: GroupSituation): string[] {
  return hasRunningMembers(state, name) ? input.unlisted.filter((slot) => prefixOf(slot) === name) : [];
}
