/** Starts and cancels rolling updates. A cluster has one update at a time. */

import {
  dataLossRefusal,
  isUpdating,
  MAX_STARTING,
  type NewRestart,
  type NewUpdate,
  planOutdated,
  prefixOf,
  runsProgram,
  stoppedRefusal,
} from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { shortList } from '@skep/contract/words';
import { mustLeave } from '../nodes/departures.ts';
import { runningCluster, slotsOf } from '../nodes/differences.ts';
import { isFailing, type JudgedNode } from '../nodes/health.ts';
import { slotsIn } from '../nodes/membership.ts';
import {
  type ClusterState,
  currentMachine,
  type Decided,
  type Decision,
  put,
  type Refused,
  refuse,
} from '../state/decision.ts';
import { heldSlots, isLeaving, isStop, wantsMachine } from '../state/intent.ts';
import type { NodeFacts, NodeRecord, SlotRow, UpdateRow } from '../state/rows.ts';
import {
  enter,
  inPhase,
  onlyRestarts,
  pack,
  type RecordIn,
  recordsOf,
  watched,
} from '../state/update-records.ts';
import { programSlot } from './stops.ts';

/** Replaces the outdated machines. If an update does that already, answers with that one. */
export function decideUpdateOutdated(
  state: ClusterState,
  request: NewUpdate,
  now: number,
): Decision<UpdateRow> {
  const conflict = conflictOf(state, request);
  if (conflict !== undefined) return conflict;
  if (state.baseRevision === undefined)
    return refuse(
      'update-not-possible',
      'This runner does not know which machines are outdated. Select the nodes instead.',
    );
  const running = runningCluster(state);
  const { spec } = running;
  const work = planOutdated(running, { spec, base: state.baseRevision });
  const slots = slotsOf([...work.replace, ...work.restart, ...work.stayOutdated]);
  return beginOnRequest(state, slots, slotsOf(work.replace), { request, takesOutdated: true }, now);
}

/** Replaces the machines of `slots`, which the request's selector has chosen. */
export function decideUpdateSelected(
  state: ClusterState,
  request: NewUpdate,
  slots: readonly string[],
  now: number,
  oldDisks?: UpdateRow['oldDisks'],
): Decision<UpdateRow> {
  const conflict = conflictOf(state, request);
  if (conflict !== undefined) return conflict;
  for (const slot of slots) {
    const row = state.slots.get(slot);
    if (row === undefined) return refuse('node-not-found', `${state.about.name} has no slot ${slot}`);
    if (isLeaving(row)) return refuse('held', `${slot} is being removed and cannot be redeployed`);
    if (request.emptyDisk && !(state.disks.has(slot) && mustLeave(state, row)))
      return refuse(
        'update-not-possible',
        `${slot} has no disk, or no other member that could run \`leave\` for it. To empty a disk without that command, add --force.`,
      );
  }
  const isStaying = (other: SlotRow) => !slots.includes(other.slot) && mustLeave(state, other);
  const lost = slots.find((slot) => request.emptyDisk && !slotsIn(state, prefixOf(slot)).some(isStaying));
  if (lost !== undefined)
    return refuse(
      'update-not-possible',
      `At least one member of ${prefixOf(lost)} must keep its disk. Name fewer nodes.`,
    );
  const [first] = slots;
  if (first !== undefined && slots.every((slot) => isStop(state.slots.get(slot)!.desired)))
    return refuse(
      'update-not-possible',
      `${first} is stopped, so an update could not tell whether a new machine works. Start it, or redeploy it with --force.`,
    );
  return beginOnRequest(state, slots, slots, { request, ...defined({ oldDisks }) }, now);
}

/** Restarts the programs of `slots` on their machines. Each keeps its version. */
export function decideRestart(
  state: ClusterState,
  request: NewRestart,
  slots: readonly string[],
  nodes: readonly JudgedNode[],
  now: number,
): Decision<UpdateRow> {
  const conflict = conflictOf(state, request, true);
  const refusal = slots.map((name) => programSlot(state, name)).find((slot) => 'refusal' in slot);
  if (conflict ?? refusal) return (conflict ?? refusal)!;
  if (slots.every((slot) => isStop(state.slots.get(slot)!.desired)))
    return refuse('update-not-possible', `${slots[0]} is stopped. Start it with \`skep nodes start\`.`);
  // The restart would take another look at that node, and fail before it has restarted anything.
  const failedAt = state.update?.state === 'failed' ? state.update.failure?.machine : undefined;
  const broken = nodes.find((node) => node.name === failedAt && isFailing(node));
  if (broken !== undefined && !slots.includes(broken.slot.slot))
    return refuse(
      'update-not-possible',
      `Update ${state.update!.id} has failed at ${broken.slot.slot}, which is still not ready. Restart that node, or apply a spec that works.`,
    );
  return beginOnRequest(state, slots, [], { request, takesOutdated: true, only: [] }, now);
}

/** Leaves the stopped ones among `slots` alone, and says so. `replaced` are those that get new machines. */
function beginOnRequest(
  state: ClusterState,
  slots: readonly string[],
  replaced: readonly string[],
  work: Work,
  now: number,
): Decision<UpdateRow> {
  const running = runningCluster(state);
  const { updated = [], stopped = [] } = Object.groupBy(slots, (slot) =>
    running.stopped.includes(slot) ? 'stopped' : 'updated',
  );
  const override = work.request?.maxUnavailable;
  const refusal =
    stoppedRefusal(running, running.spec, { updated }, override) ??
    dataLossRefusal(running, running.spec, replaced, override);
  if (refusal !== undefined) return refuse('update-not-possible', refusal);
  const warnings =
    stopped.length > 0 ? [`The update leaves these stopped nodes alone: ${shortList(stopped)}.`] : [];
  return begin(state, updated, { ...work, warnings }, now);
}

/** Refuses a second update. A request for the work of the running one gets that, so a client can repeat its request. */
function conflictOf(
  { about, update }: ClusterState,
  request: NewUpdate,
  isRestart = false,
): Decision<UpdateRow> | undefined {
  if (about.state === 'deleting') return refuseDeleting(about.name);
  if (update === undefined || !isUpdating(update)) return undefined;
  const runningRequest = update.request ?? (update.takesOutdated ? {} : undefined);
  const isSame =
    JSON.stringify(runningRequest) === JSON.stringify(request) && onlyRestarts(update) === isRestart;
  if (update.state === 'running' && isSame) return { answer: update };
  return refuse(
    'update-running',
    `Update ${update.id} of ${about.name} has not ended. Wait for it, or cancel it with \`skep update cancel --cluster ${about.name}\`.`,
  );
}

export interface Work
  extends Partial<
    Pick<
      UpdateRow,
      | 'takesOutdated'
      | 'oldDisks'
      | 'only'
      | 'request'
      | 'warnings'
      | 'batch'
      | 'firstGroups'
      | 'shrinkingGroup'
    >
  > {
  /** The nodes to add, to watch and to remove. */
  readonly others?: readonly NodeRecord[];
  /** The slots that start with each of these facts. */
  readonly facts?: Partial<Record<Exclude<keyof NodeFacts, 'killed'>, readonly string[]>>;
}

/** Starts an update that restarts or replaces `slots`. It takes over from a running one. */
export function begin(
  state: ClusterState,
  slots: readonly string[],
  { others = [], facts, ...fields }: Work,
  now: number,
): Decided<UpdateRow> {
  const planned = new Set([...slots, ...slotsOf(inPhase(others, 'to-remove'))]);
  const last = state.update?.state === 'complete' ? [] : recordsOf(state.update);
  const unproven = fields.takesOutdated ? unprovenMachines(state, last, planned, now) : [];
  // The version of those machines may be the reason why the rest of their group is not ready. It must not spread as a repair.
  const doubted = new Set(slotsOf(unproven).map(prefixOf));
  const wasNotReady = new Set(slotsOf(last.filter(({ notReady }) => notReady)));
  const notReady = slots.filter(
    (slot) => runsProgram(slot) && (!doubted.has(prefixOf(slot)) || wasNotReady.has(slot)),
  );
  const known = idleRecords({
    ...facts,
    notReady,
    // Otherwise these programs would start while the rest of their group is still stopping.
    isHeld: heldSlots(state.update),
    wasStarting: isUpdating(state.update)
      ? slotsOf(inPhase(last, 'starting')).filter((slot) => planned.has(slot) && runsProgram(slot))
      : [],
    isServer: slotsOf(last.filter(({ isServer }) => isServer)),
  });
  const pending = slots.map(
    (slot): NodeRecord => ({ slot, phase: 'pending', generation: state.slots.get(slot)!.generation }),
  );
  const records = [...unproven, ...others, ...pending].map((record) => enter(known.get(record.slot), record));
  const update: UpdateRow = {
    id: (state.update?.id ?? 0) + 1,
    state: 'running',
    startedAtMs: now,
    changedAtMs: now,
    takesOutdated: false,
    nodes: pack([...known.values(), ...records]),
    warnings: [],
    firstGroups: [],
    ...fields,
  };
  const machines = planned.size + inPhase(others, 'to-add').length;
  return {
    answer: update,
    changes: [put.update(update)],
    events: [{ kind: 'update-started', data: { update: update.id, machines } }],
  };
}

/** By slot: a record that has only the slot's facts. */
function idleRecords(facts: NonNullable<Work['facts']>): Map<string, NodeRecord> {
  const records = new Map<string, NodeRecord>();
  for (const [fact, slots] of Object.entries(facts)) {
    for (const slot of slots) records.set(slot, { slot, phase: 'idle', ...records.get(slot), [fact]: true });
  }
  return records;
}

/**
 * The new machines of an update that has not succeeded. They are not outdated, so a repeated update would succeed without a second
 * look. A program that had become healthy gets one too, because it may have failed since.
 */
function unprovenMachines(
  state: ClusterState,
  last: readonly NodeRecord[],
  planned: ReadonlySet<string>,
  now: number,
): NodeRecord[] {
  const programs = slotsOf(inPhase(last, 'done')).filter(runsProgram).slice(0, MAX_STARTING);
  const entries: Pick<RecordIn<'starting'>, 'slot' | 'isRestart' | 'wasDown' | 'minReadyMs'>[] = [
    ...inPhase(last, 'starting'),
    ...programs.map((slot) => ({ slot })),
  ];
  return entries.flatMap(({ slot: name, isRestart, wasDown, minReadyMs }) => {
    const slot = state.slots.get(name);
    if (slot === undefined || !wantsMachine(slot) || planned.has(slot.slot)) return [];
    return { ...watched(currentMachine(state, slot), now), ...defined({ isRestart, wasDown, minReadyMs }) };
  });
}

/** The update starts no more replacements, and ends when its new machines are healthy. Idempotent. */
export function decideCancelUpdate({ about, update }: ClusterState): Decision<UpdateRow> {
  if (update === undefined) return refuse('not-found', `${about.name} has had no update`);
  if (update.state !== 'running') return { answer: update };
  const stopping: UpdateRow = { ...update, state: 'stopping' };
  return { answer: stopping, changes: [put.update(stopping)] };
}

export function refuseDeleting(name: string): Refused {
  return refuse('cluster-deleting', `${name} is being deleted, so it cannot be updated`);
}
