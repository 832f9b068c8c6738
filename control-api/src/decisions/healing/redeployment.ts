/**
 * Decides whether to replace generation g of a slot with g+1. A single commit:
 * - advances the slot's generation, which fences g (it can no longer act for the slot);
 * - swaps the ring member, for a bootstrap slot;
 * - queues stop(g) before launch(g+1), because both machines may use the same address and disk.
 *
 * Member swaps do not wait for each other, or a ring with two of three members dead could not heal. After two
 * quick swaps, majorities of the old and new configurations may not overlap. This is safe: the lease has one
 * holder per term, and a new generation votes only above its `admittedAtTerm`.
 */

import type { ClusterWideSpec, RingConfiguration } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { keptRingAddress } from '../nodes/addresses.ts';
import { placementFor } from '../nodes/placement.ts';
import { forgetMachines } from '../nodes/retention.ts';
import { type Actor, formatActor, isSameHolder, type LeaseHolder } from '../state/actor.ts';
import {
  type Change,
  type ClusterState,
  currentMachine,
  type Decided,
  type DecidedEvent,
  type Decision,
  pendingLaunches,
  put,
  type Refused,
  refuse,
  remove,
} from '../state/decision.ts';
import { policyOf, stopGraceOf, templateOf } from '../state/groups.ts';
import { isLeaving, wantsMachine } from '../state/intent.ts';
import { type MachineRow, machineKey, type RedeploymentRow, type SlotRow } from '../state/rows.ts';
import { isHeld } from './lease.ts';
import { cancelled, isFinished } from './redeployment-progress.ts';

export interface RedeploymentInput {
  readonly slot: string;
  readonly generation: number;
  readonly term: number;
  readonly reason: string;
  /**
   * The cause according to the requester. `silence` becomes `evidence` if the machine is known to be dead.
   */
  readonly cause: RedeploymentRow['cause'];
  /** How long the machine had been silent in the ring at the time of the request. */
  readonly silentMs?: number;
  readonly by: LeaseHolder;
  /** Whether the machine still reports. If so, it gets `drainMs` to exit before the launcher stops it. */
  readonly heard: boolean;
  /** Time since the machine's last report. Missing if this process has received none. */
  readonly heardAgoMs?: number;
  /**
   * Whether most reporting ring members, excluding the requester, consider the machine alive. @default false
   */
  readonly isAliveToOthers?: boolean;
  readonly drainMs: number;
  /**
   * Highest term that a bootstrap node has reported. The old generation may have voted in any term up to
   * this.
   */
  readonly reportedTerm: number;
}

const BUDGET_WINDOW_MS = 60_000;
/** A request within this time of the previous one counts as a retry. Leaders retry every few seconds. */
const RETRY_WINDOW_MS = 30_000;
/** Margin for the start of a silence: detection takes a probe or two, and the last report may arrive late. */
const SILENCE_MARGIN_MS = 1_000;
/** Number of finished redeployments to keep. */
const REMEMBERED_REDEPLOYMENTS = 200;
/** Max old redeployments removed per commit, to stay within the commit limit. */
const MAX_PRUNED = 8;

export function decideRedeployment(
  state: ClusterState,
  input: RedeploymentInput,
  now: number,
): Decision<RedeploymentRow> {
  const { about, lease } = state;
  const by = formatActor(input.by);
  const refused = (...args: Parameters<typeof refuse>) => ({
    ...refuse(...args),
    events: [
      {
        kind: 'redeployment-refused' as const,
        slot: input.slot,
        generation: input.generation,
        data: { code: args[0], term: input.term, by },
      },
    ],
  });
  if (about.state === 'deleting') {
    return refused('cluster-deleting', `${about.name} is being deleted, so nodes cannot be redeployed`);
  }
  if (input.term !== lease.term || !isSameHolder(input.by, lease.holder) || !isHeld(lease, now)) {
    const detail = `${by} does not hold the lease of term ${input.term} (current term: ${lease.term}). Acquire the lease first.`;
    return refused('old-term', detail, lease.term);
  }
  if (!isPresent(state, input.by)) {
    return refused('generation-over', `${by} has been replaced and can no longer lead`);
  }
  const slot = state.slots.get(input.slot);
  if (slot === undefined) return refused('node-not-found', `${about.name} has no slot ${input.slot}`);
  const begun = state.redeployments.get(machineKey(input.slot, input.generation + 1));
  if (begun !== undefined && input.generation < slot.generation) return { answer: begun };
  if (input.generation !== slot.generation) {
    const detail = `${input.slot} is in generation ${slot.generation}, not ${input.generation}`;
    return refused('wrong-generation', detail, slot.generation);
  }
  if (!policyOf(state, slot).heals) {
    return refused(
      'not-healed',
      `${about.name} does not redeploy ${slot.role} nodes. See "heal" in its spec.`,
    );
  }
  if (isLeaving(slot)) return refuse('held', `${input.slot} is being removed and cannot be redeployed`);
  if (!wantsMachine(slot)) {
    // Record no event: the leader keeps retrying while the slot is empty, which would fill the journal.
    const detail = `${input.slot} is held. The slot stays empty until an operator redeploys it.`;
    return refuse('held', detail);
  }
  const machine = currentMachine(state, slot);
  if (machine.tokenSha256 === undefined) {
    // The machine has not joined yet, so silence is expected. The reconciler retries failed launches.
    const pending = state.redeployments.get(machineKey(input.slot, input.generation));
    if (pending !== undefined) return { answer: pending };
    return refused(
      'not-healed',
      `${input.slot}@${input.generation} is still being launched. Wait for it to join.`,
    );
  }
  const delayed = (refusal: Refused): Refused => ({
    ...refusal,
    changes: [put.machine({ ...machine, asked: { sinceMs: askedSinceMs(machine, now), lastMs: now } })],
  });
  if (isStillReporting(input, slot, machine, about.spec)) {
    const detail = `${input.slot}@${input.generation} reported ${Math.round(input.heardAgoMs!)} ms ago, after its silence began. Retry if it stays silent.`;
    return delayed(refused('still-reporting', detail));
  }
  // Replacements by an operator, a restart fault or an eviction do not count against the budget. Bootstrap nodes have a
  // budget of their own, so that crashing peers cannot delay the healing of the ring.
  const isBootstrap = (name: string) => state.slots.get(name)?.role === 'bootstrap';
  const recent = [...state.redeployments.values()].filter(
    ({ askedBy, times, slot: other, fromGeneration }) =>
      times.acceptedMs > now - BUDGET_WINDOW_MS &&
      askedBy.kind !== 'operator' &&
      askedBy.kind !== 'fault' &&
      !state.machines.get(machineKey(other, fromGeneration))?.wasEvicted &&
      isBootstrap(other) === isBootstrap(input.slot),
  );
  const ofSlot = recent.filter((row) => row.slot === input.slot).length;
  // A slot's first replacement counts each other slot once, so that a few crash loops cannot block it.
  const used = ofSlot === 0 ? new Set(recent.map((row) => row.slot)).size : recent.length;
  if (ofSlot >= about.spec.redeploymentsPerSlot || used >= about.spec.redeploymentsPerCluster) {
    const group = slot.role === 'bootstrap' ? 'bootstrap nodes' : 'peers and index nodes';
    return delayed(
      refused(
        'budget-exhausted',
        `In the last minute there were ${ofSlot} redeployments of ${input.slot} and ${recent.length} of all ${group}. Try again later.`,
      ),
    );
  }
  // The ring guard fails if the requester has just been replaced.
  return { ...replace(state, slot, machine, input, now), guards: ['about', 'lease', 'ring'] };
}

/** Whether the lease holder is the watchdog or still the current machine of its slot. */
function isPresent({ machines, slots }: ClusterState, holder: LeaseHolder): boolean {
  if (holder.kind === 'watchdog') return true;
  const machine = machines.get(machineKey(holder.slot, holder.generation));
  return machine !== undefined && slots.get(machine.slot)?.generation === machine.generation;
}

/**
 * Whether to delay a replacement because the machine reported to the control API well after it fell silent in
 * the ring. The delay normally ends after one more grace period, because the ring has no use for a member
 * that it cannot reach. The delay has no limit while most other members reach the machine, because the
 * problem may then be at the requester, for example a flood of datagrams.
 *
 * A peer or index node is never replaced within a grace period of a report. The requester's list of silent
 * machines is then out of date, for example because its own connection has stalled.
 */
function isStillReporting(
  { cause, silentMs, heardAgoMs, isAliveToOthers }: RedeploymentInput,
  { role }: SlotRow,
  machine: MachineRow,
  { graceMs, reportIntervalMs }: ClusterWideSpec,
): boolean {
  if (cause !== 'silence' || machine.state === 'dead') return false;
  if (silentMs === undefined || heardAgoMs === undefined) return false;
  if (role !== 'bootstrap') return heardAgoMs < graceMs;
  const mayWait = silentMs < 2 * graceMs || isAliveToOthers === true;
  return mayWait && heardAgoMs < silentMs - SILENCE_MARGIN_MS - reportIntervalMs;
}

/** The time of the first request in the current series of retries. */
function askedSinceMs({ asked }: MachineRow, now: number): number {
  return asked !== undefined && now - asked.lastMs <= RETRY_WINDOW_MS ? asked.sinceMs : now;
}

/** The parameters of an accepted replacement, from any kind of requester. */
export type Replacement = Omit<RedeploymentInput, 'slot' | 'generation' | 'by'> & {
  readonly by: Actor;
  /** The new machine starts with an empty disk. */
  readonly emptyDisk?: true;
  /** See `EffectRow`. */
  readonly isForced?: true;
};

/** Builds the changes of a replacement. Pass `ring` if the same commit has already changed the ring. */
export function replace(
  state: ClusterState,
  slot: SlotRow,
  machine: MachineRow,
  input: Replacement,
  now: number,
  ring = state.ring,
): Decided<RedeploymentRow> & {
  readonly changes: readonly Change[];
  readonly events: readonly DecidedEvent[];
} {
  const { slot: name, generation, attempt } = machine;
  const next = { slot: name, generation: generation + 1, attempt: 1 };
  const dead = machine.state === 'dead';
  const redeployment: RedeploymentRow = {
    id: machineKey(name, next.generation),
    slot: name,
    fromGeneration: generation,
    toGeneration: next.generation,
    term: input.term,
    askedBy: input.by,
    cause: dead && input.cause === 'silence' ? 'evidence' : input.cause,
    reason: input.reason,
    state: 'stopping',
    attempts: 1,
    times: { askedMs: askedSinceMs(machine, now), acceptedMs: now },
  };
  const placement = placementFor(templateOf(state, slot), slot, next.attempt);
  const drainUntilMs = !dead && input.heard ? now + input.drainMs + stopGraceOf(state, slot) : now;
  return {
    answer: redeployment,
    changes: [
      put.slot(defined({ ...slot, held: undefined, generation: next.generation })),
      put.machine({ ...machine, state: dead ? 'dead' : 'stopping' }),
      put.machine({
        ...next,
        state: 'launching',
        sinceMs: now,
        eventsTaken: 0,
        gone: false,
        ...(machine.hasServed && { hasServed: true }),
        ...(input.emptyDisk ? { emptyDisk: true } : {}),
        ...(placement === undefined ? {} : { placement }),
      }),
      ...(slot.role === 'bootstrap' ? [swapMember(ring, slot, next.generation, input)] : []),
      put.redeployment(redeployment),
      ...pendingLaunches(state, machine).map((key) => remove('effects', key)),
      put.effect({
        kind: 'stop',
        slot: name,
        generation,
        attempt,
        notBeforeMs: drainUntilMs,
        ...(input.isForced && { isForced: true }),
      }),
      put.effect({ kind: 'launch', ...next, notBeforeMs: now }),
      ...cancelPrevious(state, name, generation, now),
      ...pruneHistory(state, name, next.generation, now),
    ],
    guards: ['about', 'lease'],
    events: [
      {
        kind: 'redeployment-accepted',
        slot: name,
        generation: next.generation,
        data: {
          from: generation,
          term: input.term,
          by: formatActor(input.by),
          cause: redeployment.cause,
          reason: input.reason,
          heard: input.heard,
        },
      },
    ],
  };
}

/** What the control API has observed of a machine that must end. */
export type Observed = Pick<RedeploymentInput, 'heard' | 'drainMs' | 'reportedTerm'>;

/** Replaces the machine of a slot for an operator or an update. `slot` is its row with all other changes. */
export function replaceOnRequest(
  state: ClusterState,
  slot: SlotRow,
  request: Observed & Pick<Replacement, 'reason' | 'isForced'>,
  now: number,
): ReturnType<typeof replace> {
  const input = { ...request, by: { kind: 'operator' }, cause: 'operator', term: state.lease.term } as const;
  return replace(state, slot, currentMachine(state, slot), input, now);
}

/** A new generation does not know how its predecessors voted, so it may vote only in higher terms. */
function swapMember(
  { version, members }: RingConfiguration,
  slot: SlotRow,
  generation: number,
  { term, reportedTerm }: Replacement,
): Change {
  return put.ring({
    version: version + 1,
    members: members.map((member) =>
      member.slot === slot.slot
        ? {
            slot: member.slot,
            generation,
            ...keptRingAddress(slot.addresses),
            voter: member.voter,
            admittedAtTerm: Math.max(term, reportedTerm, member.admittedAtTerm),
          }
        : member,
    ),
  });
}

/** Cancels the redeployment that created the machine being replaced, if it is unfinished. */
function cancelPrevious(state: ClusterState, slot: string, generation: number, now: number): Change[] {
  const before = state.redeployments.get(machineKey(slot, generation));
  return before === undefined || isFinished(before) ? [] : [put.redeployment(cancelled(before, now))];
}

function pruneHistory(state: ClusterState, slot: string, generation: number, now: number): Change[] {
  const finished = [...state.redeployments.values()]
    .filter((row) => isFinished(row) && row.times.acceptedMs < now - BUDGET_WINDOW_MS)
    .sort((one, other) => other.times.acceptedMs - one.times.acceptedMs)
    .slice(REMEMBERED_REDEPLOYMENTS)
    .slice(0, MAX_PRUNED);
  return [
    ...forgetMachines(state, slot, generation),
    ...finished.map(({ id }) => remove('redeployments', id)),
  ];
}
