/**
 * Decisions about faults. Crash, pause and restart create effects on the current machines. Other faults only
 * add a row, from which commands are derived. So do all faults of programs, because their agents apply them.
 * The row stores the expiry time, so faults still expire after the control API restarts.
 */

import {
  type Abilities,
  approveDataLoss,
  CONTROL_API_NODE,
  type Fault,
  type FaultNode,
  faultKinds,
  faultRefusal,
  isPathFault,
  isProcessFault,
  isProgramFault,
  MAX_FAULTS,
  namesControlApi,
  needsRunningNode,
  nodeHint,
  nodesHitIn,
  otherSideOf,
  rulesOf,
} from '@skep/contract';
import { hasNoEnd } from '@skep/contract/faults/kinds';
import { isKept, moveSlots } from '../nodes/addresses.ts';
import {
  type Change,
  type ClusterState,
  currentMachine,
  type Decided,
  type DecidedEvent,
  type Decision,
  put,
  type Refused,
  refuse,
  remove,
} from '../state/decision.ts';
import { declaredSpec } from '../state/groups.ts';
import { isStop } from '../state/intent.ts';
import { type Attempt, type EffectRow, effectKey, type FaultRow, machineKey } from '../state/rows.ts';
import { attemptOf, FaultBatch, isPresent, runningMachines } from './fault-batch.ts';

export interface FaultInput {
  readonly fault: Fault;
  readonly runKey?: string | undefined;
  /** Whether the user has asked to empty the disks that `disk: lose` hits. */
  readonly emptyDisk?: boolean | undefined;
  /** Whether the launcher supports pause and resume. */
  readonly canPause: boolean;
  readonly abilities?: Abilities | undefined;
  readonly knowsControlApi: boolean;
  /** See `RedeploymentInput.reportedTerm`. */
  readonly reportedTerm: number;
}

/** Number of finished faults to keep, and the max removed per commit. */
const REMEMBERED_FAULTS = 200;
const MAX_PRUNED = 8;
/** Max nodes in a crash, pause or restart fault. The list of their machines must fit in the fault's row. */
const MAX_TARGETS = 2_000;
/** Max nodes in a move. Their rows must fit in one commit. */
const MAX_MOVED = 50;

/** Throws `DataLossRefused` if the fault would empty a disk without `emptyDisk`. */
export function decideInjectFault(state: ClusterState, input: FaultInput, now: number): Decision<FaultRow> {
  const { about } = state;
  const { fault } = input;
  const refusal = refusalOf(state, input);
  if (refusal !== undefined) return refusal;
  const emptied = 'disk' in fault && fault.disk === 'lose' ? fault.nodes : [];
  approveDataLoss(
    emptied.flatMap((slot) => state.disks.get(slot) ?? []),
    // The disks of a rehearsal end with it anyway.
    { isRequested: (input.emptyDisk ?? false) || rulesOf(about).deletesDisks, parameter: 'emptyDisk' },
  );
  const id = String(about.nextFault ?? 1);
  const ofRun = input.runKey === undefined ? {} : { runKey: input.runKey };
  const forMs = ('forMs' in fault && fault.forMs) || 0;
  const left = targetsOf(state, fault);
  const isForAgents = isProgramFault(fault) && !isOperatorStop(state, fault);
  const programSlots = isForAgents ? nodesHitIn('program', fault.nodes) : [];
  const programs = programSlots.map((slot) => machineKey(slot, state.slots.get(slot)!.generation));
  const row: FaultRow = {
    id,
    fault,
    state: forMs > 0 ? 'active' : 'over',
    injectedAtMs: now,
    untilMs: now + forMs,
    ...ofRun,
    ...(fault.kind === 'pause' ? { machines: left } : {}),
    ...(left.length === 0 ? {} : { left }),
    ...(programs.length === 0 ? {} : { programs }),
  };
  const batch = new FaultBatch(state, input.reportedTerm, now);
  const moved =
    fault.kind === 'move' ? moveSlots(state, fault.nodes, input.abilities!.spareNetwork!) : undefined;
  batch.add([
    put.about({ ...about, nextFault: Number(id) + 1, ...(moved && { moves: moved.moves }) }),
    ...(moved?.changes ?? []),
    ...pruneFaults(state),
  ]);
  batch.applyFault(row);
  return {
    answer: row,
    changes: batch.changes,
    events: [
      {
        kind: 'fault-injected',
        data: { fault: id, kind: fault.kind, nodes: fault.nodes.join(', '), forMs, ...ofRun },
      },
      ...batch.events,
    ],
  };
}

/** Whether the fault means the same as `skep nodes stop`. The caller must then stop its nodes with `decideStopNode`. */
export function isOperatorStop({ about }: ClusterState, fault: Fault): boolean {
  return fault.kind === 'stop' && fault.forMs === undefined && rulesOf(about).protectsNodes;
}

/** The machines that a fault kills, pauses or restarts when it is injected. */
function targetsOf(state: ClusterState, fault: Fault): readonly Attempt[] {
  if (!isProcessFault(fault)) return [];
  const slots = [...new Set(nodesHitIn('machine', fault.nodes))].filter((node) => state.slots.has(node));
  if (needsRunningNode(fault)) return runningMachines(state, slots).map(attemptOf);
  return slots.map((slot) => attemptOf(currentMachine(state, state.slots.get(slot)!)));
}

/** The slots whose programs this fault without an end still keeps down. A later fault or request takes its place. */
export function slotsHeldBy(
  state: ClusterState,
  { id, fault, state: stage, injectedAtMs, programs = [] }: FaultRow,
): string[] {
  if (stage === 'cancelled' || !hasNoEnd(fault) || !rulesOf(state.about).protectsNodes) return [];
  const later = [...state.faults.values()].filter(
    (row) => Number(row.id) > Number(id) && (hasNoEnd(row.fault) || row.fault.kind === 'restart'),
  );
  return nodesHitIn('program', fault.nodes).filter((name) => {
    const slot = state.slots.get(name);
    if (slot === undefined || later.some((row) => row.fault.nodes.includes(name))) return false;
    const { atMs = 0 } = slot.desired ?? {};
    if (isOperatorStop(state, fault)) return isStop(slot.desired) && atMs === injectedAtMs;
    return (
      !isStop(slot.desired) && atMs <= injectedAtMs && programs.includes(machineKey(name, slot.generation))
    );
  });
}

/** Cancels a fault. Does nothing if it is no longer active. The caller must then start the slots that it has held. */
export function decideCancelFault(state: ClusterState, id: string, now: number): Decision<FaultRow> {
  const row = state.faults.get(id);
  if (row === undefined) return refuse('not-found', `${state.about.name} has no fault ${id}`);
  if (row.state !== 'active' && slotsHeldBy(state, row).length === 0) return { answer: row };
  const cancelled: FaultRow = { ...row, state: 'cancelled', untilMs: Math.min(now, row.untilMs) };
  const batch = new FaultBatch(state, state.lease.term, now);
  const events = finishFault(state, batch, cancelled);
  return { answer: cancelled, changes: batch.changes, events };
}

/**
 * Expires faults and applies them to any remaining machines, up to the size of one commit. Call it again at
 * `nextFaultDueMs`. For `reportedTerm`, see `RedeploymentInput`.
 */
export function decideFaultsDue(state: ClusterState, reportedTerm: number, now: number): Decided<undefined> {
  const batch = new FaultBatch(state, reportedTerm, now);
  const events: DecidedEvent[] = [];
  for (const row of state.faults.values()) {
    if (batch.isFull) break;
    if (row.state === 'active' && row.untilMs <= now) {
      events.push(...finishFault(state, batch, { ...row, state: 'over' }));
    } else if (row.left !== undefined) {
      batch.applyFault(
        state.about.state === 'deleting' && row.fault.kind !== 'pause' ? { ...row, left: [] } : row,
      );
    }
  }
  const { changes } = batch;
  return changes.length === 0
    ? { answer: undefined }
    : { answer: undefined, changes, events: [...events, ...batch.events] };
}

/** The next time to call `decideFaultsDue`, or undefined if no fault is active or pending. */
export function nextFaultDueMs(state: ClusterState): number | undefined {
  const dues = [...state.faults.values()].flatMap((row) => {
    if (row.left !== undefined) return 0;
    return row.state === 'active' ? row.untilMs : [];
  });
  return dues.length === 0 ? undefined : Math.min(...dues);
}

/** Removes a completed kill, pause or resume effect. */
export function decideDone(state: ClusterState, effect: EffectRow): Decided<undefined> {
  const key = effectKey(effect);
  return { answer: undefined, changes: state.effects.has(key) ? [remove('effects', key)] : [] };
}

function refusalOf(state: ClusterState, input: FaultInput): Refused | undefined {
  const { about, slots } = state;
  const { fault } = input;
  const impossible = (detail: string) => refuse('fault-not-possible', detail);
  if (about.state === 'deleting') {
    return refuse('cluster-deleting', `${about.name} is being deleted, so faults cannot be injected`);
  }
  const others = otherSideOf(fault);
  const named: readonly FaultNode[] = [...fault.nodes, ...(others ?? [])];
  const unknown = named.find((node) => node !== CONTROL_API_NODE && !slots.has(node));
  if (unknown !== undefined)
    return refuse('node-not-found', `${about.name} has no slot ${unknown}: ${nodeHint(about.spec)}.`);
  const active = [...state.faults.values()].filter((row) => row.state === 'active').length;
  if (active >= MAX_FAULTS) {
    return impossible(
      `${about.name} already has ${active} active faults. Cancel one or wait for one to expire.`,
    );
  }
  const unable = faultRefusal(
    fault,
    { ...declaredSpec(about.spec), shaping: about.shaping },
    input.abilities,
  );
  if (unable !== undefined) return impossible(unable);
  switch (faultKinds[fault.kind].actsOn) {
    case 'processes':
      if (namesControlApi(fault)) {
        return impossible('The control API cannot crash, pause or restart itself. Name only nodes.');
      }
      if (fault.nodes.length > MAX_TARGETS) {
        return impossible(
          `A ${fault.kind} can name at most ${MAX_TARGETS} nodes. Split it into several faults.`,
        );
      }
      if (fault.kind === 'pause' && !input.canPause && nodesHitIn('machine', fault.nodes).length > 0) {
        return impossible('the machines of this runner cannot be paused');
      }
      return undefined;
    case 'address':
      if (fault.nodes.length <= MAX_MOVED) return undefined;
      return impossible(`A move can name at most ${MAX_MOVED} nodes. Split it into several faults.`);
    case 'connections':
    case 'commands':
      return undefined;
    case 'paths':
    case 'host': {
      if (isPathFault(fault) && sharesHost(state)) {
        return impossible(
          `The nodes of ${about.name} share one IP address, so a ${fault.kind} fault cannot tell them apart. Use \`skep up\` on Linux, or the docker runner.`,
        );
      }
      if (namesControlApi(fault) && !input.knowsControlApi) {
        return impossible('The address of the control API is not known. Use an IP address in its URL.');
      }
      return undefined;
    }
  }
}

/** A runner gives either all slots the same IP address, or each its own. */
function sharesHost({ slots }: ClusterState): boolean {
  const [first, second] = slots.values();
  if (second === undefined || !isKept(second.addresses)) return false;
  return first?.addresses.listen.host === second.addresses.listen.host;
}

/** Stores a finished fault and resumes the machines that no other fault pauses. Returns the events. */
function finishFault(
  state: ClusterState,
  batch: FaultBatch,
  { left: _, ...row }: FaultRow,
): readonly DecidedEvent[] {
  const stillPaused = new Set(
    batch.faults
      .filter(({ id, state: at }) => at === 'active' && id !== row.id)
      .flatMap(({ machines = [] }) => machines.map(keyOf)),
  );
  const left = (row.machines ?? []).filter(
    (machine) => !stillPaused.has(keyOf(machine)) && isPresent(state, machine),
  );
  batch.applyFault(left.length === 0 ? row : { ...row, left });
  // A program's time counts from when it is down, and a stop can take long. So only its agent knows the end.
  const endsOnNodes = isProcessFault(row.fault) && nodesHitIn('machine', row.fault.nodes).length === 0;
  if (endsOnNodes && row.state !== 'cancelled') return [];
  return [
    {
      kind: 'fault-ended',
      data: { fault: row.id, kind: row.fault.kind, cancelled: row.state === 'cancelled' },
    },
  ];
}

function pruneFaults(state: ClusterState): Change[] {
  return [...state.faults.values()]
    .filter((row) => row.state !== 'active' && row.left === undefined)
    .sort((one, other) => Number(other.id) - Number(one.id))
    .slice(REMEMBERED_FAULTS - 1)
    .slice(0, MAX_PRUNED)
    .map(({ id }) => remove('faults', id));
}

function keyOf({ slot, generation, attempt }: Attempt): string {
  return `${machineKey(slot, generation)}.${attempt}`;
}
