/** Starts and cancels rolling updates. A cluster has one update at a time. */
import {
  formatMachineId,
  isUpdating,
  MAX_STARTING,
  type NewUpdate,
  planOutdated,
  prefixOf,
  runsProgram,
} from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import {
  type ClusterState,
  currentMachine,
  type Decided,
  type Decision,
  put,
  type Refused,
  refuse,
} from '../decision.ts';
import type { StartingMachine, UpdateRow } from '../rows.ts';
import { poolOf } from './health.ts';
import { runningCluster, slotOfMachine, watched, withUndoneOverride } from './update-row.ts';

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
  const { spec } = state.about;
  const running = runningCluster(state);
  const nodes = running.nodes.map((node) => withUndoneOverride(state, node));
  const { replace, restart } = planOutdated({ ...running, nodes }, { spec, base: state.baseRevision });
  return begin(state, slotsOf([...replace, ...restart]), { request, takesOutdated: true }, now);
}

/** Replaces the machines of `slots`, which the request's selector has chosen. */
export function decideUpdateSelected(
  state: ClusterState,
  request: NewUpdate,
  slots: readonly string[],
  now: number,
): Decision<UpdateRow> {
  const conflict = conflictOf(state, request);
  if (conflict !== undefined) return conflict;
  for (const slot of slots) {
    const row = state.slots.get(slot);
    if (row === undefined) return refuse('node-not-found', `${state.about.name} has no slot ${slot}`);
    if (row.leaving) return refuse('held', `${slot} is being removed and cannot be redeployed`);
  }
  return begin(state, slots, { request }, now);
}

/** Refuses a second update. A request for the work of the running one gets that, so a client can repeat its request. */
function conflictOf({ about, update }: ClusterState, request: NewUpdate): Decision<UpdateRow> | undefined {
  if (about.state === 'deleting') return refuseDeleting(about.name);
  if (update === undefined || !isUpdating(update)) return undefined;
  const runningRequest = update.request ?? (update.takesOutdated ? {} : undefined);
  if (update.state === 'running' && JSON.stringify(runningRequest) === JSON.stringify(request))
    return { answer: update };
  return refuse(
    'update-running',
    `Update ${update.id} of ${about.name} has not ended. Wait for it, or cancel it with \`skep nodes redeploy --cancel\`.`,
  );
}

/** Starts an update that restarts or replaces `slots`. It takes over from a running one. */
export function begin(
  state: ClusterState,
  slots: readonly string[],
  fields: Partial<UpdateRow>,
  now: number,
): Decided<UpdateRow> {
  const { takesOutdated = false, toRemove = [], additions = {} } = fields;
  const planned = new Set([...slots, ...toRemove]);
  const last = state.update?.state === 'complete' ? undefined : state.update;
  const unproven = takesOutdated ? unprovenMachines(state, last, planned, now) : [];
  // The version of those machines may be the reason why the rest of their group is not ready. It must not spread as a repair.
  const doubted = new Set(unproven.map(poolOf));
  const wasNotReady = new Set(last?.notReady);
  const notReady = slots.filter(
    (slot) => runsProgram(slot) && (!doubted.has(prefixOf(slot)) || wasNotReady.has(slot)),
  );
  const update: UpdateRow = {
    id: (state.update?.id ?? 0) + 1,
    state: 'running',
    startedAtMs: now,
    changedAtMs: now,
    takesOutdated,
    pending: slots.map((slot) => formatMachineId(state.slots.get(slot)!)),
    starting: unproven,
    done: [],
    notReady,
    servers: last?.servers ?? [],
    killed: [],
    diedOnce: [],
    warnings: [],
    givenUp: [],
    additions,
    firstGroups: [],
    toAdopt: [],
    toRemove,
    removed: [],
    leaving: [],
    ...fields,
  };
  const machines = planned.size + Object.values(additions).flat().length;
  return {
    answer: update,
    changes: [put.update(update)],
    events: [{ kind: 'update-started', data: { update: update.id, machines } }],
  };
}

/**
 * The new machines of an update that has not succeeded. They are not outdated, so a repeated update would succeed without a second
 * look. A program that had become healthy gets one too, because it may have failed since.
 */
function unprovenMachines(
  state: ClusterState,
  last: UpdateRow | undefined,
  planned: ReadonlySet<string>,
  now: number,
): StartingMachine[] {
  const { starting = [], done = [] } = last ?? {};
  const programs = done.filter(runsProgram).slice(0, MAX_STARTING);
  const entries: Omit<StartingMachine, 'sinceMs' | 'failedStarts'>[] = [
    ...starting,
    ...programs.map((name) => ({ name })),
  ];
  return entries.flatMap(({ name, isRestart, wasDown, minReadyMs }) => {
    const slot = state.slots.get(slotOfMachine(name));
    if (slot === undefined || slot.held || slot.leaving || planned.has(slot.slot)) return [];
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

export const slotsOf = (nodes: readonly { slot: string }[]): string[] => nodes.map(({ slot }) => slot);

export function refuseDeleting(name: string): Refused {
  return refuse('cluster-deleting', `${name} is being deleted, so it cannot be updated`);
}
