/**
 * Decisions that follow a machine's launch, failed launch, exit or confirmed stop.
 *
 * An exit before joining counts as a failed launch, and the reconciler starts the next attempt. An exit after
 * joining is a death, and the leader or the watchdog must request the replacement.
 */

import { rulesOf, runsProgram } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import type { Eviction, LaunchedMachine } from '../../ports/launcher.ts';
import { completeRing } from '../nodes/addresses.ts';
import { describePlacement, placementFor } from '../nodes/placement.ts';
import {
  type Change,
  type ClusterState,
  currentMachine,
  type Decided,
  pendingLaunches,
  put,
  remove,
} from '../state/decision.ts';
import { targetGroups, templateOf } from '../state/groups.ts';
import { isLeaving, wantsMachine } from '../state/intent.ts';
import {
  type AboutRow,
  type Attempt,
  type EffectRow,
  effectKey,
  type MachineRow,
  machineKey,
  type SlotRow,
} from '../state/rows.ts';
import { holdRefusedSlot, isNewSlot } from './growth.ts';
import { reached, resetForRetry } from './redeployment-progress.ts';

const nothing: Decided<undefined> = { answer: undefined };

/** Records that the launcher created the machine, or found it already created. */
export function decideLaunched(
  state: ClusterState,
  effect: EffectRow,
  {
    name,
    host,
    publicHost,
    placement,
    revision,
    volume,
    trace,
    kubernetesNode,
    askedGiB = 0,
  }: Omit<LaunchedMachine, 'machine'> & { askedGiB?: number | undefined },
  now: number,
): Decided<undefined> {
  const key = effectKey(effect);
  if (!state.effects.has(key)) return nothing;
  const { slot, generation, attempt } = effect;
  const changes: Change[] = [remove('effects', key)];
  const machine = state.machines.get(machineKey(slot, generation));
  if (machine === undefined || machine.attempt !== attempt) return { answer: undefined, changes };
  const { reason: _, ...known } = machine;
  const launched: MachineRow = {
    ...(machine.state === 'failed' ? { ...known, state: 'launching' } : machine),
    name,
    ...(host !== undefined && { host }),
    ...(publicHost !== undefined && { publicHost }),
    ...(placement && { placement }),
    ...(revision && { revision }),
    ...(trace && { trace }),
    ...(kubernetesNode && { kubernetesNode }),
    sinceMs: now,
  };
  changes.push(put.machine(launched), ...completeRing(state, launched));
  const row = state.slots.get(slot)!;
  const elasticIp = templateOf(state, row).machine.publicAddress === 'elastic' ? publicHost : undefined;
  if (row.generation === generation && row.elasticIp !== elasticIp)
    changes.push(put.slot(defined({ ...row, elasticIp })));
  const disk = state.disks.get(slot);
  if (disk && volume) {
    const { restoredId: _id, ...kept } = disk;
    changes.push(put.disk({ ...kept, volume, askedGiB: Math.max(askedGiB, disk.askedGiB ?? 0) }));
  }
  changes.push(...reached(state, slot, generation, { launchedMs: now }, now).changes);
  const data = { attempt, machine: name, ...placed(launched.placement) };
  return { answer: undefined, changes, events: [{ kind: 'node-launched', slot, generation, data }] };
}

/**
 * Records the first error of a launch that may have succeeded, and each new one with a `cause`. Other errors only
 * update the reason. The launch is retried with the same token.
 */
export function decideLaunchError(
  state: ClusterState,
  effect: EffectRow,
  reason: string,
  cause?: { isRefused: true } | { lacksRoom: true },
): Decided<undefined> {
  const { slot, generation, attempt } = effect;
  const machine = state.machines.get(machineKey(slot, generation));
  if (machine?.attempt !== attempt || !state.effects.has(effectKey(effect))) return nothing;
  const isNew = machine.state === 'failed' && machine.reason !== reason;
  if (machine.state !== 'launching' && !isNew) return nothing;
  const changes = [put.machine({ ...machine, state: 'failed', reason })];
  if (isNew && cause === undefined) return { answer: undefined, changes };
  return {
    answer: undefined,
    changes,
    events: [
      {
        kind: 'node-launch-failed',
        slot,
        generation,
        data: { attempt, reason, ...placed(machine.placement), ...cause },
      },
    ],
  };
}

/** Records a refused launch. Only a replacement is retried: a new slot stays `failed` and held. */
export function decideRefused(
  state: ClusterState,
  effect: EffectRow,
  reason: string,
  now: number,
): Decided<undefined> {
  const decision = decideLaunchError(state, effect, reason, { isRefused: true });
  if (!state.effects.has(effectKey(effect)) || !isNewSlot(state, effect.slot)) return decision;
  return { ...decision, changes: [...(decision.changes ?? []), ...holdRefusedSlot(state, effect, now)] };
}

/** Records that a machine has exited. `backOffMs`: how long to wait before the next launch. */
export function decideExit(
  state: ClusterState,
  { slot, generation, attempt }: Attempt,
  evidence: string,
  backOffMs: number,
  now: number,
  { isEvicted, exceededLimit }: Eviction = {},
): Decided<undefined> {
  const machine = state.machines.get(machineKey(slot, generation));
  if (machine === undefined || machine.attempt !== attempt || machine.state === 'dead') return nothing;
  if (!isWanted(state, machine)) return nothing;
  const wasEvicted = exceededLimit ? undefined : isEvicted;
  if (machine.tokenSha256 === undefined) {
    const ended = wasEvicted ? machine : withFailedStart(machine, evidence);
    return decideNextAttempt(state, ended, evidence, backOffMs, now);
  }
  return {
    answer: undefined,
    changes: [
      put.machine({ ...machine, state: 'dead', reason: evidence, ...(wasEvicted && { wasEvicted }) }),
    ],
    events: [{ kind: 'node-dead', slot, generation, data: { evidence, ...(isEvicted && { isEvicted }) } }],
  };
}

/** Abandons a launch attempt, unless it has joined or been superseded in the meantime. */
export function decideGivenUp(
  state: ClusterState,
  { slot, generation, attempt }: Attempt,
  reason: string,
  backOffMs: number,
  now: number,
  lacksRoom = false,
): Decided<undefined> {
  const machine = state.machines.get(machineKey(slot, generation));
  if (machine?.attempt !== attempt || machine.tokenSha256 !== undefined) return nothing;
  const abandoned = machine.name === undefined ? machine : withFailedStart(machine, reason);
  return isWanted(state, machine)
    ? decideNextAttempt(state, abandoned, reason, backOffMs, now, lacksRoom)
    : nothing;
}

function withFailedStart(machine: MachineRow, reason: string): MachineRow {
  const count = (machine.failedStarts?.count ?? 0) + 1;
  return { ...machine, failedStarts: { count, attempt: machine.attempt, reason } };
}

/** Whether the rows track this machine, either as a live attempt or through a pending stop. */
export function isTracked(state: ClusterState, machine: Attempt): boolean {
  const row = state.machines.get(machineKey(machine.slot, machine.generation));
  const isPresent = row?.attempt === machine.attempt && !row.gone;
  return isPresent || state.effects.has(effectKey({ ...machine, kind: 'stop' }));
}

/** Whether the slot still needs a machine of this generation. */
function isWanted(state: ClusterState, { slot, generation }: MachineRow): boolean {
  const row = state.slots.get(slot);
  return row?.generation === generation && wantsMachine(row) && state.about.state === 'active';
}

/** Stops an attempt that never joined, then launches the next attempt with the next placement. */
export function decideNextAttempt(
  state: ClusterState,
  machine: MachineRow,
  reason: string,
  backOffMs: number,
  now: number,
  lacksRoom = false,
): Decided<undefined> {
  const { slot, generation, attempt } = machine;
  const redeployment = state.redeployments.get(machineKey(slot, generation));
  const row = state.slots.get(slot)!;
  const placement = placementFor(templateOf(state, row), row, attempt + 1);
  const {
    name: _name,
    host: _host,
    publicHost: _publicHost,
    revision: _revision,
    trace: _trace,
    kubernetesNode: _kubernetesNode,
    placement: failed,
    ...kept
  } = machine;
  return {
    answer: undefined,
    changes: [
      put.machine({
        ...kept,
        attempt: attempt + 1,
        state: 'failed',
        reason,
        sinceMs: now,
        ...(placement === undefined ? {} : { placement }),
      }),
      ...pendingLaunches(state, machine).map((key) => remove('effects', key)),
      put.effect({ kind: 'stop', slot, generation, attempt, notBeforeMs: now }),
      put.effect({ kind: 'launch', slot, generation, attempt: attempt + 1, notBeforeMs: now + backOffMs }),
      ...(redeployment === undefined ? [] : [put.redeployment(resetForRetry(redeployment))]),
    ],
    events: [
      {
        kind: 'node-launch-failed',
        slot,
        generation,
        data: {
          attempt,
          reason,
          ...(lacksRoom && { lacksRoom }),
          ...placed(failed),
          ...(placement === undefined ? {} : { next: describePlacement(placement) }),
        },
      },
    ],
  };
}

function placed(placement: MachineRow['placement']): { placement?: string } {
  return placement === undefined ? {} : { placement: describePlacement(placement) };
}

/**
 * Records that the launcher confirmed that a machine is gone: it is not running and can no longer start. This
 * unblocks the slot's next launch.
 */
export function decideStopped(state: ClusterState, effect: EffectRow, now: number): Decided<undefined> {
  const key = effectKey(effect);
  if (!state.effects.has(key)) return nothing;
  const { slot, generation, attempt } = effect;
  const machine = state.machines.get(machineKey(slot, generation));
  if (machine === undefined || machine.attempt !== attempt) {
    const launchingMs = launchDueMs(state, slot, generation, now);
    const { changes } = reached(state, slot, generation, launchingMs, now);
    return { answer: undefined, changes: [remove('effects', key), ...changes] };
  }
  const milestones = { goneMs: now, ...launchDueMs(state, slot, generation + 1, now) };
  const { changes, events } = reached(state, slot, generation + 1, milestones, now);
  const kind = state.about.state === 'deleting' ? 'node-stopped' : 'generation-gone';
  // A refused launch stays `failed`, because the commands that wait for the node look for that state.
  const { reason, ...withoutReason } = machine;
  const stopped: MachineRow = {
    ...(reason?.startsWith(doubtAbout(effect)) ? withoutReason : machine),
    state: machine.state === 'failed' ? 'failed' : 'stopped',
    gone: true,
  };
  const isReplaced = state.slots.get(slot)?.generation !== generation;
  const ofReplacement = isReplaced ? clearDoubt(state, effect) : [];
  return {
    answer: undefined,
    changes: [remove('effects', key), put.machine(stopped), ...ofReplacement, ...changes],
    events: [{ kind, slot, generation, data: {} }, ...events],
  };
}

/** The earliest start of the launch that was waiting for the previous machine to stop. */
function launchDueMs(
  state: ClusterState,
  slot: string,
  generation: number,
  now: number,
): { launchingMs?: number } {
  for (const { kind, notBeforeMs, ...launch } of state.effects.values()) {
    if (kind === 'launch' && launch.slot === slot && launch.generation === generation) {
      return { launchingMs: Math.max(now, notBeforeMs) };
    }
  }
  return {};
}

/**
 * Whether this is the stop of a program that will get a replacement, or that has a disk. Two copies of one member could break its
 * group, and two writers would destroy its disk.
 */
export function needsProofOfEnd(
  state: ClusterState,
  { kind, slot, generation, attempt, isForced }: EffectRow,
): boolean {
  if (kind !== 'stop' || isForced || !runsProgram(slot) || !rulesOf(state.about).protectsNodes) return false;
  const machine = state.machines.get(machineKey(slot, generation));
  if (machine?.attempt !== attempt || machine.tokenSha256 === undefined) return false;
  const next = state.machines.get(machineKey(slot, generation + 1));
  const keepsDisk = state.disks.has(slot) && state.about.state === 'active';
  return keepsDisk || (next !== undefined && isWanted(state, next));
}

/** Lets the pending stops of a slot end without the runner's proof. */
export function forceStops(state: ClusterState, slot: string): Change[] {
  return [...state.effects.values()]
    .filter((effect) => effect.slot === slot && effect.kind === 'stop' && !effect.isForced)
    .flatMap((stop) => [put.effect({ ...stop, isForced: true }), ...clearDoubt(state, stop)]);
}

const doubtAbout = ({ slot, generation }: EffectRow) => `${slot}@${generation} may still run.`;

/** Undoes `decideUnconfirmed`. */
function clearDoubt(state: ClusterState, stop: EffectRow): Change[] {
  const slot = state.slots.get(stop.slot);
  if (slot === undefined) return [];
  const { reason, ...machine } = currentMachine(state, slot);
  if (!reason?.startsWith(doubtAbout(stop))) return [];
  const awaitsLaunch = state.effects.has(effectKey({ ...machine, kind: 'launch' }));
  return [put.machine(awaitsLaunch ? { ...machine, state: 'launching' } : machine)];
}

/** Shows on the slot that the end of its old machine is not confirmed. */
export function decideUnconfirmed(state: ClusterState, stop: EffectRow, why: string): Decided<undefined> {
  const { slot } = stop;
  // The user may have forced the stop while the launcher waited for the proof.
  if (state.effects.get(effectKey(stop))?.isForced) return nothing;
  const command = isLeaving(state.slots.get(slot)!) ? 'remove' : 'redeploy';
  const advice = `If you are sure that it has ended, run \`skep nodes ${command} ${slot} --force\`.`;
  return decideWaiting(state, slot, `${doubtAbout(stop)} ${why} ${advice}`);
}

/** Shows on a slot's current machine why an earlier effect of the slot does not end. */
export function decideWaiting(state: ClusterState, slot: string, reason: string): Decided<undefined> {
  const row = state.slots.get(slot);
  if (row === undefined) return nothing;
  const machine = currentMachine(state, row);
  const launch = state.effects.get(effectKey({ ...machine, kind: 'launch' }));
  if (launch !== undefined) return decideLaunchError(state, launch, reason, { isRefused: true });
  return machine.reason === reason
    ? nothing
    : { answer: undefined, changes: [put.machine({ ...machine, reason })] };
}

/** The rows of a new slot, which has the latest spec: the slot itself, its first machine and the launch effect. */
export function firstMachine(about: Pick<AboutRow, 'spec'>, slot: SlotRow, now: number): Change[] {
  const machine = { slot: slot.slot, generation: slot.generation, attempt: 1 };
  const placement = placementFor(targetGroups(about).get(slot.group)!.template, slot, machine.attempt);
  return [
    put.slot(slot),
    put.machine({
      ...machine,
      state: 'launching',
      sinceMs: now,
      eventsTaken: 0,
      gone: false,
      ...(placement === undefined ? {} : { placement }),
    }),
    put.effect({ ...machine, kind: 'launch', notBeforeMs: now }),
  ];
}
