/** Starts and cancels rolling updates, for an operator or for a deployment. A cluster has one update at a time. */
import {
  choicesOf,
  type Declaration,
  formatMachineId,
  isUpdating,
  MAX_STARTING,
  type NewUpdate,
  outdatedNodes,
  planDeployment,
  planOutdated,
  prefixOf,
  replaceablePools,
  replacementRefusal,
  runsProgram,
  sizeKeyOf,
  sizesOf,
  wordOf,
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
import { runningCluster, slotOfMachine, watched } from './update-row.ts';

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
  const pools = replaceablePools(state.about.spec);
  const { replace, restart, stayOutdated } = planOutdated(
    outdatedNodes(runningCluster(state), state.baseRevision),
    pools,
  );
  const refusal = replacementRefusal(stayOutdated);
  if (refusal !== undefined) return refuse('update-not-possible', refusal);
  return begin(
    state,
    [...slotsOf(replace), ...restart],
    { request, pools, skipped: slotsOf(stayOutdated) },
    now,
  );
}

/** Replaces the machines of `slots`, which the request's selector has chosen. */
export function decideUpdateSelected(
  state: ClusterState,
  { request, slots, losesDisks }: { request: NewUpdate; slots: readonly string[]; losesDisks: boolean },
  now: number,
): Decision<UpdateRow> {
  const conflict = conflictOf(state, request);
  if (conflict !== undefined) return conflict;
  const permitted = [...replaceablePools(state.about.spec), ...choicesOf(request.nodes!).map(wordOf)];
  for (const slot of slots) {
    const row = state.slots.get(slot);
    if (row === undefined) return refuse('node-not-found', `${state.about.name} has no slot ${slot}`);
    if (row.leaving) return refuse('held', `${slot} is being removed and cannot be redeployed`);
    const group = prefixOf(slot);
    if (!losesDisks || permitted.includes(slot) || permitted.includes(group)) continue;
    return refuse(
      'update-not-possible',
      `${slot} would lose its disk, and groups.${group}.replaceable is not set. If the program survives that, name ${group} in the selector.`,
    );
  }
  return begin(state, slots, { request }, now);
}

/** Refuses a second update. A request for the work of the running one gets that, so a client can repeat its request. */
function conflictOf({ about, update }: ClusterState, request: NewUpdate): Decision<UpdateRow> | undefined {
  if (about.state === 'deleting') return refuseDeleting(about.name);
  if (update === undefined || !isUpdating(update)) return undefined;
  const runningRequest = update.request ?? (update.pools.length > 0 ? {} : undefined);
  if (update.state === 'running' && JSON.stringify(runningRequest) === JSON.stringify(request))
    return { answer: update };
  return refuse(
    'update-running',
    `Update ${update.id} of ${about.name} has not ended. Wait for it, or cancel it with \`skep nodes redeploy --cancel\`.`,
  );
}

/**
 * Stores a deployment's spec, and starts the update that makes it true. That update takes over from a running one. Answers
 * with the update's id, or with undefined if the deployment needs none.
 */
export function decideDeclare(
  state: ClusterState,
  declared: Declaration,
  now: number,
): Decision<number | undefined> {
  const { about, declaration, update } = state;
  if (about.state === 'deleting') return refuseDeleting(about.name);
  const { declaredAtMs = now } = declared;
  if (declaredAtMs === declaration?.declaredAtMs) return { answer: declaration.update };
  // CloudFormation can begin a rollback while the function of the cancelled deployment still repeats its request.
  if (declaredAtMs < (declaration?.declaredAtMs ?? 0))
    return refuse('update-not-possible', `A later deployment has changed ${about.name}.`);
  const running = runningCluster(state);
  const plan = planDeployment(running, declared, state.baseRevision);
  if ('refusal' in plan) return refuse('update-not-possible', plan.refusal);
  const { spec, add, remove, pools } = plan;
  // Each step that adds or removes a node corrects these sizes. So they are also right if the update ends halfway.
  const sizes = sizesOf(declared.spec);
  for (const [key, count] of Object.entries(add)) sizes[key]! -= count;
  for (const slot of remove) sizes[sizeKeyOf(spec, slot)]! += 1;
  const addedSlots = (declaration?.addedSlots ?? []).filter((slot) => state.slots.has(slot));
  const byProgram = Map.groupBy(
    plan.nodes.filter(({ oldProgram }) => oldProgram),
    ({ oldProgram }) => JSON.stringify(oldProgram),
  );
  const oldPrograms = [...byProgram.values()].map((nodes) => ({
    machines: nodes.map(({ slot }) => formatMachineId(state.slots.get(slot)!)),
    program: nodes[0]!.oldProgram!,
  }));
  const stored = { declaredAtMs, sizes, addedSlots, oldPrograms };
  // Settings from the REST API would outlive each machine, and hide the declared ones. `oldPrograms` has them from now on.
  const overridden = [...state.slots.values()].filter(({ program }) => program !== undefined);
  const { upgrades, ...withoutUpgrades } = about;
  const changes = [
    put.about({ ...withoutUpgrades, spec }),
    ...overridden.map(({ program, ...slot }) => put.slot(slot)),
  ];

  const skipped = declared.rollingUpdate ? slotsOf(plan.stayOutdated) : [];
  // The runner has refused these nodes earlier, for example because of a quota that may be higher now.
  const refused = running.nodes.filter(({ slot, isDeclared }) => {
    const row = state.slots.get(slot)!;
    return isDeclared && row.held && currentMachine(state, row).state === 'failed' && !remove.includes(slot);
  });
  const slots = [...slotsOf([...plan.replace, ...refused]), ...plan.restart];
  const isFirst = declaration === undefined && update === undefined && declared.rollingUpdate;
  const starting = isFirst ? startingPrograms(state, [...slots, ...remove], now) : undefined;
  const begun = begin(state, slots, defined({ pools, add, remove, skipped, starting }), now);
  const hasWork = slots.length + remove.length + Object.keys(add).length > 0;
  const isOperatorUpdating = isUpdating(update) && update?.request !== undefined;
  const hasLeftovers = !isOperatorUpdating && (isUpdating(update) || begun.answer.starting.length > 0);
  if (!hasWork && !hasLeftovers) return { answer: undefined, changes: [...changes, put.declaration(stored)] };
  const { id } = begun.answer;
  return {
    ...begun,
    answer: id,
    changes: [...changes, ...begun.changes!, put.declaration({ ...stored, update: id })],
  };
}

/** A first deployment watches the programs that are not ready yet. So a bad one fails it early, and with its log. */
function startingPrograms(state: ClusterState, except: readonly string[], now: number): StartingMachine[] {
  return [...state.slots.values()]
    .filter(({ slot, held }) => runsProgram(slot) && !held && !except.includes(slot))
    .map((slot) => currentMachine(state, slot))
    .filter((machine) => machine.state === 'launching' || machine.state === 'joined')
    .slice(0, MAX_STARTING)
    .map((machine) => watched(machine, now));
}

function begin(
  state: ClusterState,
  slots: readonly string[],
  fields: Partial<UpdateRow>,
  now: number,
): Decided<UpdateRow> {
  const { pools = [] } = fields;
  // A machine that has failed the last update is not outdated. Without a second look, a repeated update would succeed.
  const unproven = (state.update?.starting ?? []).flatMap(({ name, stopFault }) => {
    const slot = state.slots.get(slotOfMachine(name));
    const isCovered = stopFault === undefined ? pools.includes(prefixOf(name)) : pools.length > 0;
    if (slot === undefined || slot.held || !isCovered || slots.includes(slot.slot)) return [];
    const entry = watched(currentMachine(state, slot), now);
    return entry.name === name ? { ...entry, ...defined({ stopFault }) } : entry;
  });
  const update: UpdateRow = {
    id: (state.update?.id ?? 0) + 1,
    state: 'running',
    startedAtMs: now,
    changedAtMs: now,
    pools,
    pending: slots.map((slot) => formatMachineId(state.slots.get(slot)!)),
    starting: unproven,
    done: [],
    diedOnce: [],
    skipped: [],
    add: {},
    remove: [],
    ...fields,
  };
  return {
    answer: update,
    changes: [put.update(update)],
    events: [{ kind: 'update-started', data: { update: update.id, machines: slots.length } }],
  };
}

/** The update starts no more replacements, and ends when its new machines are healthy. Idempotent. */
export function decideCancelUpdate({ about, update }: ClusterState): Decision<UpdateRow> {
  if (update === undefined) return refuse('not-found', `${about.name} has had no update`);
  if (update.state !== 'running') return { answer: update };
  const stopping: UpdateRow = { ...update, state: 'stopping' };
  return { answer: stopping, changes: [put.update(stopping)] };
}

const slotsOf = (nodes: readonly { slot: string }[]): string[] => nodes.map(({ slot }) => slot);

function refuseDeleting(name: string): Refused {
  return refuse('cluster-deleting', `${name} is being deleted, so it cannot be updated`);
}
