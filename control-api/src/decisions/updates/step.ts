/**
 * Takes the next step of a rolling update. Each step updates or removes at most one machine, in the same commit as the
 * update's row. So a control API that restarts simply goes on.
 *
 * 1. Old machines that are not healthy go first.
 * 2. The other machines follow pool by pool: the bootstrap nodes with the leader last, the index nodes, the BitTorrent peers,
 *    and each group of programs. The first machine of a pool goes alone. All of them wait while the cluster heals.
 * 3. A deployment removes nodes only after a new machine has become healthy, and adds nodes at the end. So a bad image costs
 *    only one machine.
 */
import {
  type Abilities,
  batchSize,
  clusterKindOf,
  type Fault,
  formatTime,
  isUpdating,
  MAX_STARTING,
  type NewNode,
  OTHERS,
  prefixOf,
  roleOf,
  sizeKeyOf,
} from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { formatActor } from '../actor.ts';
import { type Change, type ClusterState, type Decided, type Decision, put } from '../decision.ts';
import { decideInjectFault } from '../faults.ts';
import { isHeld } from '../healing/lease.ts';
import { replace } from '../healing/redeployment.ts';
import { decideAddNode, decideRemoveNode, type RingReports } from '../healing/ring-change.ts';
import type { SlotPlace, UpdateRow } from '../rows.ts';
import { isUp, type JudgedNode, judgeNodes, type Reports } from './health.ts';
import { isLate, type Timing, withProgress } from './progress.ts';
import { type Copies, countCopies, lastCopyRefusal, riskToRing, riskToTorrents } from './safety.ts';
import { ended, remedyOf, stopped, watched } from './update-row.ts';

export interface StepInput extends Pick<Timing, 'minReadyMs' | 'deadlineMs'> {
  readonly reports: Reports;
  readonly abilities: Abilities | undefined;
  /** See `RedeploymentInput`. */
  readonly drainMs: number;
  readonly reportedTerm: number;
}

/** `again`: another step may be possible at once. A node: the caller must find its addresses, and call `decideGrow`. */
type Next = 'again' | NewNode | undefined;

interface Situation {
  readonly state: ClusterState;
  readonly update: UpdateRow;
  readonly nodes: readonly JudgedNode[];
  readonly copies: readonly Copies[];
  readonly input: StepInput;
  readonly now: number;
}

/** A decision, a sentence that says why the update must wait, or undefined if there is no such work. */
type Step = Decided<Next> | string | undefined;

export function decideUpdateStep(state: ClusterState, input: StepInput, now: number): Decided<Next> {
  const stored = state.update;
  if (stored === undefined || !isUpdating(stored) || stored.failure || state.about.state === 'deleting')
    return { answer: undefined };
  const timing = { ...input, sinceMs: input.reports.sinceMs, now };
  const nodes = judgeNodes(state, input.reports, now);
  const update = withProgress(state, stored, nodes, timing);
  if (update.failure) return save(state, update);
  const copies = input.abilities?.losesDisks ? countCopies(state, nodes, update) : [];
  const situation = { state, update, nodes, copies, input, now };
  const isRunning = update.state === 'running';
  const refusal = isRunning ? lastCopyRefusal(copies, update) : undefined;
  if (refusal !== undefined) return save(state, stopped(update, refusal, now));

  const step = isRunning ? nextStep(situation) : undefined;
  if (typeof step === 'object') return step;
  const awaited = nodes.find(({ name }) => name === update.starting[0]?.name);
  if (awaited !== undefined) return save(state, { ...update, message: describe(awaited) });
  if (step === undefined) return ended(update, isRunning ? 'complete' : 'cancelled', now);
  if (!isLate(update.changedAtMs, timing)) return save(state, { ...update, message: step });
  return save(
    state,
    stopped(update, `The update could not go on for ${formatTime(input.deadlineMs)}. ${step}`, now),
  );
}

function nextStep(situation: Situation): Step {
  const removal = removeNext(situation);
  if (typeof removal === 'object') return removal;
  return replaceNext(situation) ?? removal ?? addNext(situation) ?? awaitLastMachines(situation);
}

function replaceNext(situation: Situation): Step {
  const { state, update, nodes } = situation;
  const names = new Set(update.pending);
  const pending = nodes.filter(({ name }) => names.has(name));
  if (pending.length === 0) return undefined;
  const isSafe = (node: JudgedNode) => riskOf(situation, node) === undefined;
  const goesFirst = (node: JudgedNode) =>
    node.health === 'down' || (node.health === 'unhealthy' && roomIn(situation, poolOf(node)) > 0);
  const unhealthy = pending.find((node) => goesFirst(node) && isSafe(node));
  if (unhealthy !== undefined && update.starting.length < MAX_STARTING)
    return updateNode(situation, unhealthy);

  const pool = poolOf(pending[0]!);
  const isInOtherPool = update.starting.some(({ name }) => prefixOf(name) !== pool);
  if (isInOtherPool || roomIn(situation, pool) < 1) return 'New machines are starting.';
  const trouble = troubleOf(situation, pool);
  if (trouble !== undefined) return trouble;
  const leader = formatActor(state.lease.holder);
  const candidates = pending.filter((node) => poolOf(node) === pool);
  const followers = candidates.filter(({ name }) => name !== leader);
  const inTurn = followers.length > 0 ? followers : candidates;
  const next = inTurn.find(isSafe);
  return next === undefined ? riskOf(situation, inTurn[0]!) : updateNode(situation, next);
}

/** How many more machines of a pool the update may replace now. */
function roomIn({ state, update, nodes }: Situation, pool: string): number {
  const size = nodes.filter((node) => poolOf(node) === pool).length;
  const isProven = update.done.some((name) => prefixOf(name) === pool);
  const limit = isProven ? batchSize(state.about.spec, pool, size, update.request?.maxUnavailable) : 1;
  return limit - update.starting.filter(({ name }) => prefixOf(name) === pool).length;
}

/** Explains why the healthy machines of a pool must wait. A slot that stays empty on purpose is no reason. */
function troubleOf({ state, update, nodes, now }: Situation, pool: string): string | undefined {
  const { spec } = state.about;
  const starting = new Set(update.starting.map(({ name }) => name));
  const troubled = nodes.find((node) => {
    const { slot, machine, health } = node;
    const staysEmpty = slot.held || (machine.state === 'dead' && !spec.heal.includes(slot.role));
    if (staysEmpty || starting.has(node.name) || health === 'ready' || health === 'downloading') return false;
    // Healing does not cure a failing program, so that delays only its own group.
    const isFailingProgram = node.report?.program !== undefined && node.silentMs === undefined;
    return !isFailingProgram || poolOf(node) === pool;
  });
  if (troubled !== undefined) return `The cluster must heal first: ${describe(troubled)}`;
  const hasLeader =
    isHeld(state.lease, now) && nodes.some(({ name }) => name === formatActor(state.lease.holder));
  return hasLeader || !clusterKindOf(spec).electsLeader ? undefined : 'The ring has no leader.';
}

function riskOf({ state, nodes, copies }: Situation, node: JudgedNode): string | undefined {
  return riskToRing(state, nodes, node) ?? riskToTorrents(copies, node);
}

function updateNode(situation: Situation, node: JudgedNode): Step {
  const keepsMachine =
    isUp(node.machine) && remedyOf(situation.state, situation.update, node.machine) === 'restart';
  return keepsMachine ? restartProgram(situation, node) : replaceNode(situation, node);
}

/** As the `upgrade` of a timeline does, this changes the program's settings, and stops it for a moment. */
function restartProgram({ state, update, input, now }: Situation, node: JudgedNode): Step {
  const { abilities, reportedTerm } = input;
  const fault: Fault = { kind: 'stop', nodes: [node.slot.slot], forMs: 1 };
  const stop = decideInjectFault(
    state,
    { fault, abilities, reportedTerm, canPause: false, knowsControlApi: false },
    now,
  );
  if ('refusal' in stop) return stop.refusal.detail;
  const withoutNode = (names: readonly string[]) => names.filter((name) => name !== node.name);
  const oldPrograms = state.declaration!.oldPrograms.map((old) => ({
    ...old,
    machines: withoutNode(old.machines),
  }));
  const starting = [...update.starting, { ...watched(node.machine, now), stopFault: stop.answer.id }];
  // Settings from the REST API would hide the declared ones.
  const { program: _, ...slot } = node.slot;
  const rows = [
    put.slot(slot),
    put.declaration({ ...state.declaration!, oldPrograms }),
    put.update({ ...update, pending: withoutNode(update.pending), starting, changedAtMs: now }),
  ];
  return { ...stop, answer: 'again', changes: [...stop.changes!, ...rows] };
}

function replaceNode({ state, update, input, now }: Situation, node: JudgedNode): Decided<Next> {
  const { slot, machine } = node;
  const replacement = {
    by: { kind: 'operator' },
    cause: 'operator',
    reason: `rolling update ${update.id}`,
    term: state.lease.term,
    heard: node.silentMs === undefined,
    drainMs: input.drainMs,
    reportedTerm: input.reportedTerm,
  } as const;
  const { changes, events } = replace(state, slot, machine, replacement, now);
  const pending = update.pending.filter((name) => name !== node.name);
  const starting = [...update.starting, watched({ slot: slot.slot, generation: slot.generation + 1 }, now)];
  return {
    answer: 'again',
    changes: [
      ...changes,
      put.update(defined({ ...update, pending, starting, message: undefined, changedAtMs: now })),
    ],
    guards: ['lease', 'ring'],
    events,
  };
}

function removeNext(situation: Situation): Step {
  const { state, update, nodes, copies, input, now } = situation;
  if (update.remove.length === 0) return undefined;
  const slots = new Set(update.remove);
  const openPools = new Set([...update.pending, ...update.starting.map(({ name }) => name)].map(prefixOf));
  const provenPools = new Set(update.done.map(prefixOf));
  const isDue = (node: JudgedNode) =>
    node.health === 'down' || openPools.size === 0 || provenPools.has(poolOf(node));
  const ringReports: RingReports = (member) => {
    const latest = input.reports.of(member);
    return latest?.isOverdue ? undefined : latest?.report.ring;
  };
  let obstacle = 'New machines are starting.';
  for (const node of nodes.filter((each) => slots.has(each.slot.slot) && isDue(each))) {
    const { slot } = node.slot;
    const removal =
      riskToTorrents(copies, node) ?? decideRemoveNode(state, slot, ringReports, input.drainMs, now);
    if (typeof removal === 'string' || 'refusal' in removal) {
      obstacle = typeof removal === 'string' ? removal : removal.refusal.detail;
      continue;
    }
    const remove = update.remove.filter((other) => other !== slot);
    const rows = [
      put.update({ ...update, remove, changedAtMs: now }),
      resized(state, sizeKeyOf(state.about.spec, slot), -1),
    ];
    return { ...removal, answer: 'again', changes: [...removal.changes!, ...rows] };
  }
  return obstacle;
}

function addNext({ state, update }: Situation): Step {
  const key = Object.keys(update.add).find((each) => update.add[each]! > 0);
  if (key === undefined) return undefined;
  const isReplacing = update.starting.some(
    ({ name, stopFault }) => stopFault !== undefined || state.machines.get(name)!.generation > 1,
  );
  if (isReplacing || update.starting.length >= MAX_STARTING) return 'New machines are starting.';
  // A machine counts against the quota until it is gone.
  const leaving = state.slots.values().find((slot) => slot.leaving);
  if (leaving !== undefined) return `${leaving.slot} is leaving.`;
  const role = roleOf(key);
  const learner = state.ring.members.find(({ voter }) => !voter);
  if (role === 'bootstrap' && learner !== undefined) return `${learner.slot} is joining the ring.`;
  return {
    ...save(state, update),
    answer: role === 'peer' && key !== OTHERS ? { role, group: key } : { role },
  };
}

/**
 * An update is not complete while one of its new machines is unhealthy again. It also waits for open launches, because those may
 * still return a machine of an old revision.
 */
function awaitLastMachines({ update, nodes }: Situation): Step {
  const done = new Set(update.done);
  const awaited = nodes.find((node) => {
    const { slot, machine, health } = node;
    if (done.has(node.name)) return health !== 'ready' && health !== 'downloading';
    const isLaunching = machine.name === undefined && machine.state !== 'dead' && !slot.held;
    return isLaunching && update.pools.includes(poolOf(node));
  });
  return awaited && describe(awaited);
}

/** Adds the node that `decideUpdateStep` has asked for, unless the update has changed meanwhile. */
export function decideGrow(
  state: ClusterState,
  node: NewNode,
  addresses: SlotPlace,
  now: number,
): Decision<unknown> {
  const { update } = state;
  const key = node.role === 'peer' ? (node.group ?? OTHERS) : node.role;
  if (update?.state !== 'running' || !update.add[key]) return { answer: undefined };
  const added = decideAddNode(state, node, addresses, now);
  if ('refusal' in added) return added;
  const add = { ...update.add, [key]: update.add[key] - 1 };
  const starting = [...update.starting, watched(added.answer, now)];
  const rows = [
    put.update({ ...update, add, starting, changedAtMs: now }),
    resized(state, key, 1, [added.answer.slot]),
  ];
  return { ...added, changes: [...added.changes!, ...rows] };
}

/** Ends the update with this id as failed, unless another one has taken over. */
export function decideFailUpdate(
  { update }: ClusterState,
  failure: Pick<UpdateRow, 'id' | 'message' | 'log'>,
  now: number,
): Decided<undefined> {
  return update?.id === failure.id && isUpdating(update)
    ? ended({ ...update, ...failure }, 'failed', now)
    : { answer: undefined };
}

function resized(
  { declaration }: ClusterState,
  key: string,
  change: number,
  added: readonly string[] = [],
): Change {
  const { sizes, addedSlots } = declaration!;
  return put.declaration({
    ...declaration!,
    sizes: { ...sizes, [key]: sizes[key]! + change },
    addedSlots: [...addedSlots, ...added],
  });
}

/** Most steps only wait, and need no commit. */
function save(state: ClusterState, update: UpdateRow): Decided<undefined> {
  const isSame = JSON.stringify(update) === JSON.stringify(state.update);
  return isSame ? { answer: undefined } : { answer: undefined, changes: [put.update(update)] };
}

const poolOf = ({ name }: JudgedNode): string => prefixOf(name);
const describe = ({ name, status }: JudgedNode): string => `${name} ${status}.`;
