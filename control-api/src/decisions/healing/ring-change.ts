/**
 * Adds and removes slots. For bootstrap slots this resizes the ring, one voter at a time.
 *
 * Majorities of two configurations always overlap if the configurations differ by one voter, but not if they
 * differ by two. Take three consecutive configurations A, B and C. Two rules keep A and C from electing
 * different leaders in the same term (Ongaro 2014, section 4.1, with reports instead of log entries):
 * - The step from B to C waits until a majority of voters has reported B. These voters reject candidates that
 *   still use A, so A can no longer elect a leader.
 * - In C, members vote only above the highest reported term. If A has already elected a leader, a member that
 *   voted in that election is among those that reported, so C cannot reuse that leader's term.
 *
 * A new member is a learner (it does not vote) until it is serving and has the current configuration.
 *
 * A leaving member first loses its vote and any leadership. It is then removed from the ring and stopped. Its
 * slot is deleted once the launcher has confirmed that all its machines have stopped.
 */

import {
  edgesForJoin,
  edgesForLeave,
  formatMachineId,
  MAX_BOOTSTRAP,
  type MachineId,
  type NewNode,
  Numbering,
  type Report,
  type RingConfiguration,
  roleOf,
  runsProgram,
} from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { maxTermAtAge } from '@skep/p2p-core/ring';
import { isKept, keptRingAddress } from '../nodes/addresses.ts';
import { withDeparture } from '../nodes/departures.ts';
import { getsDisk } from '../nodes/disks.ts';
import { decideArrival } from '../nodes/founding.ts';
import type { Reports } from '../nodes/health.ts';
import { wouldJoin } from '../nodes/membership.ts';
import { newAddressNumber } from '../nodes/public-addresses.ts';
import { rewire } from '../nodes/topology.ts';
import {
  type Change,
  type ClusterState,
  currentMachine,
  type Decided,
  type DecidedEvent,
  type Decision,
  MAX_CHANGES,
  pendingLaunches,
  put,
  type Refused,
  refuse,
  remove,
} from '../state/decision.ts';
import { stopGraceOf } from '../state/groups.ts';
import { isLeaving } from '../state/intent.ts';
import { machineKey, type SlotPlace, type SlotRow } from '../state/rows.ts';
import { firstMachine } from './machine-life.ts';
import { cancelled, isFinished } from './redeployment-progress.ts';

type Member = RingConfiguration['members'][number];

/** Returns a member's reported ring state, or undefined if it has not reported recently. */
export type RingReports = (
  member: MachineId,
) => Pick<NonNullable<Report['ring']>, 'configurationVersion' | 'term'> | undefined;

export const ringReportsIn =
  (reports: Reports): RingReports =>
  (member) => {
    const latest = reports.of(member);
    return latest?.isOverdue ? undefined : latest?.report.ring;
  };

const nothing: Decided<undefined> = { answer: undefined };

type NewSlotFields = Omit<SlotRow, 'role' | 'numberInGroup' | 'generation' | 'specVersion'>;

/** Adds a slot with the current spec. A bootstrap slot joins the ring immediately, as a learner. */
export function decideAddSlot(
  state: ClusterState,
  fields: NewSlotFields,
  now: number,
  options: Pick<NewNode, 'force'> = {},
): Decision<SlotRow> {
  const { about, ring } = state;
  const { slot: name, group, addresses, batch } = fields;
  // Another request may have been given the same addresses before either was committed.
  if ([...state.slots.values()].some((slot) => overlap(slot.addresses, addresses))) {
    return refuse('no-free-address', 'Another request took the address. Try again.');
  }
  const role = roleOf(name);
  const numbering = new Numbering(about.lastNumbers);
  const { numberInGroup } = numbering.add(name, group);
  const { generation: earlier = 0, desired } = state.removedSlots.get(name) ?? {};
  const generation = earlier + 1;
  const slot: SlotRow = {
    ...fields,
    // A node that joins gets a new disk, so an old stop ends too.
    ...(desired && (options.force || !wouldJoin(state, name)) && { desired }),
    ...(role === 'bootstrap' && newAddressNumber(state, name)),
    role,
    numberInGroup,
    generation,
    specVersion: about.specVersion,
  };
  const rewired = rewire(state, name, edgesForJoin);
  const grown = { ...about, lastNumbers: numbering.lastNumbers, lastBatch: Math.max(about.lastBatch, batch) };
  const changes = [
    put.about({ ...grown, ...(rewired && { addedEdges: rewired.addedEdges }) }),
    ...firstMachine(about, slot, now),
  ];
  const arrival = decideArrival(state, slot, options, now);
  if ('refusal' in arrival) return arrival;
  changes.push(...arrival);
  if (getsDisk(about, group) && !state.disks.has(name)) changes.push(put.disk({ slot: name }));
  if (!getsDisk(about, group) && state.disks.has(name)) changes.push(remove('disks', name));
  const events: DecidedEvent[] = [
    { kind: 'node-added', slot: name, generation, data: {} },
    ...(rewired?.events ?? []),
  ];
  if (role !== 'bootstrap') return { answer: slot, changes, events };
  const inProgress = changing(state);
  if (inProgress !== undefined) return inProgress;
  if (ring.members.length >= MAX_BOOTSTRAP) {
    return refuse(
      'ring-size',
      `${about.name} already has the maximum of ${ring.members.length} bootstrap slots`,
    );
  }
  const member: Member = {
    slot: slot.slot,
    generation: 1,
    ...keptRingAddress(addresses),
    voter: false,
    admittedAtTerm: 0,
  };
  const next = { version: ring.version + 1, members: [...ring.members, member] };
  return {
    answer: slot,
    changes: [...changes, put.ring(next)],
    events: [...events, ringChanged(next, member, 'admitted')],
  };
}

/** Starts removing a slot. Its machine gets `drainMs` to exit. Idempotent. */
export function decideRemoveNode(
  state: ClusterState,
  name: string,
  reports: RingReports,
  drainMs: number,
  now: number,
): Decision<SlotRow> {
  const { about, ring } = state;
  if (about.state === 'deleting') {
    return refuse('cluster-deleting', `${about.name} is already being deleted with all its nodes`);
  }
  const slot = state.slots.get(name);
  if (slot === undefined) return refuse('node-not-found', `${about.name} has no slot ${name}`);
  if (isLeaving(slot)) return { answer: slot };
  const ending: SlotRow = { ...withDeparture(slot, undefined), leaving: true };
  const member = ring.members.find((candidate) => candidate.slot === name);
  if (member === undefined) {
    const changes = drainSlot(state, ending, drainMs, now);
    const rewired = rewire(state, name, edgesForLeave);
    if (rewired === undefined) return { answer: ending, changes, guards: ['about'] };
    const { addedEdges, events } = rewired;
    return { answer: ending, changes: [put.about({ ...about, addedEdges }), ...changes], events };
  }
  // A learner never counts towards a majority, so it can be removed at any time.
  if (!member.voter) {
    const next = without(ring, name);
    return {
      answer: ending,
      changes: [put.ring(next), ...drainSlot(state, ending, drainMs, now)],
      guards: ['about'],
      events: [ringChanged(next, member, 'removed')],
    };
  }
  const inProgress = changing(state);
  if (inProgress !== undefined) return inProgress;
  const next = withVoter(state, name, false, reports, now);
  if (votersOf(next).length === 0) {
    return refuse('ring-size', `${name} is the last voter of ${about.name} and cannot be removed`);
  }
  const behind = reasonToWait(ring, next, reports);
  if (behind !== undefined) return refuse('ring-changing', behind);
  return {
    answer: ending,
    changes: [put.slot(ending), put.ring(next)],
    guards: ['about'],
    events: [ringChanged(next, member, 'demoted')],
  };
}

/** Whether `decideRingStep` may have anything to do. */
export function hasRingWork({ ring, slots }: ClusterState): boolean {
  return ring.members.some((member) => !member.voter) || slots.values().some(isLeaving);
}

/** Takes the next step of a pending addition or removal, if that is safe now. */
export function decideRingStep(
  state: ClusterState,
  reports: RingReports,
  drainMs: number,
  now: number,
): Decided<undefined> {
  const { about, ring, slots } = state;
  if (about.state === 'deleting') return nothing;
  const gone = [...slots.values()].find((slot) => isLeaving(slot) && isEmptied(state, slot));
  if (gone !== undefined) return deleteSlot(state, gone);
  const member = ring.members.find((candidate) => !candidate.voter);
  if (member === undefined) return nothing;
  const slot = slots.get(member.slot)!;
  if (isLeaving(slot)) {
    if (reasonToWait(ring, ring, reports) !== undefined) return nothing;
    const next = without(ring, member.slot);
    return {
      answer: undefined,
      changes: [put.ring(next), ...drainSlot(state, slot, drainMs, now)],
      guards: ['about'],
      events: [ringChanged(next, member, 'removed')],
    };
  }
  const next = withVoter(state, member.slot, true, reports, now);
  const ready = currentMachine(state, slot).state === 'serving' && hasAdopted(ring, member, reports);
  if (!ready || reasonToWait(ring, next, reports) !== undefined) return nothing;
  return {
    answer: undefined,
    changes: [put.ring(next)],
    guards: ['about'],
    events: [ringChanged(next, member, 'promoted')],
  };
}

/**
 * Returns a reason to wait, unless majorities of both the old and new voters have the current configuration.
 */
function reasonToWait(
  ring: RingConfiguration,
  next: RingConfiguration,
  reports: RingReports,
): string | undefined {
  for (const voters of [votersOf(ring), votersOf(next)]) {
    const ready = voters.filter((member) => hasAdopted(ring, member, reports)).length;
    if (ready * 2 > voters.length) continue;
    return `Only ${ready} of ${voters.length} voters have recently reported ring version ${ring.version}, which is not a majority. Try again when the ring has recovered.`;
  }
  return undefined;
}

function changing({ about, ring, slots }: ClusterState): Refused | undefined {
  const member = ring.members.find((candidate) => !candidate.voter);
  if (member === undefined) return undefined;
  const way = isLeaving(slots.get(member.slot)!) ? 'leaving' : 'joining';
  return refuse(
    'ring-changing',
    `${formatMachineId(member)} is ${way} the ring of ${about.name}. The ring changes one slot at a time, so try again later.`,
  );
}

/** Stops the slot's machine and cancels its pending launches and redeployment. */
function drainSlot(state: ClusterState, slot: SlotRow, drainMs: number, now: number): Change[] {
  const machine = currentMachine(state, slot);
  const { slot: name, generation, attempt } = machine;
  const drains = machine.tokenSha256 !== undefined && machine.state !== 'dead';
  const redeployment = state.redeployments.get(machineKey(name, generation));
  return [
    put.slot(slot),
    ...pendingLaunches(state, machine).map((key) => remove('effects', key)),
    ...(redeployment === undefined || isFinished(redeployment)
      ? []
      : [put.redeployment(cancelled(redeployment, now))]),
    ...(machine.gone
      ? []
      : [
          put.machine({ ...machine, state: machine.state === 'dead' ? 'dead' : 'stopping' }),
          put.effect({
            kind: 'stop',
            slot: name,
            generation,
            attempt,
            notBeforeMs: drains ? now + drainMs + stopGraceOf(state, slot) : now,
          }),
        ]),
  ];
}

/** Whether the slot is out of the ring, has no pending effects, and all its machines are confirmed gone. */
function isEmptied({ ring, effects, machines }: ClusterState, { slot }: SlotRow): boolean {
  if (ring.members.some((member) => member.slot === slot)) return false;
  for (const effect of effects.values()) if (effect.slot === slot) return false;
  for (const machine of machines.values()) if (machine.slot === slot && !machine.gone) return false;
  return true;
}

function deleteSlot(
  state: ClusterState,
  { slot, generation, addresses, desired }: SlotRow,
): Decided<undefined> {
  const machines = [...state.machines].filter(([, machine]) => machine.slot === slot);
  if (machines.length + 4 > MAX_CHANGES) {
    const old = machines.filter(([, machine]) => machine.generation < generation).slice(0, MAX_CHANGES);
    return { answer: undefined, changes: old.map(([key]) => remove('machines', key)) };
  }
  const changes = [remove('slots', slot), ...machines.map(([key]) => remove('machines', key))];
  const keepsDisk = state.disks.has(slot);
  if (runsProgram(slot))
    changes.push(put.removedSlot({ slot, generation, ...(keepsDisk && defined({ addresses, desired })) }));
  return { answer: undefined, changes, events: [{ kind: 'node-removed', slot, generation, data: {} }] };
}

function votersOf({ members }: RingConfiguration): readonly Member[] {
  return members.filter((member) => member.voter);
}

function hasAdopted({ version }: RingConfiguration, member: Member, reports: RingReports): boolean {
  return (reports(member)?.configurationVersion ?? 0) >= version;
}

/** Promotes or demotes one member. Afterwards, all members vote only above the highest known term. */
function withVoter(
  { about, ring, lease }: ClusterState,
  slot: string,
  voter: boolean,
  reports: RingReports,
  now: number,
): RingConfiguration {
  const terms = ring.members.map((member) => reports(member)?.term ?? 0);
  const max = maxTermAtAge(now - about.createdAtMs);
  const known = Math.max(lease.term, ...terms.filter((term) => term <= max));
  return {
    version: ring.version + 1,
    members: ring.members.map((member) => ({
      ...member,
      admittedAtTerm: Math.max(known, member.admittedAtTerm),
      voter: member.slot === slot ? voter : member.voter,
    })),
  };
}

function without({ version, members }: RingConfiguration, slot: string): RingConfiguration {
  return { version: version + 1, members: members.filter((member) => member.slot !== slot) };
}

function ringChanged(
  next: RingConfiguration,
  { slot, generation }: Member,
  change: 'admitted' | 'promoted' | 'demoted' | 'removed',
): DecidedEvent {
  const data = { change, version: next.version, members: next.members.length, voters: votersOf(next).length };
  return { kind: 'ring-changed', slot, generation, data };
}

function overlap(one: SlotPlace, other: SlotPlace): boolean {
  if (!isKept(one) || one.listen.host !== other.listen.host) return false;
  const ports = new Set([one.listen.port, one.ringPort, one.healthPort]);
  return [other.listen.port, other.ringPort, other.healthPort].some((port) => ports.has(port));
}
