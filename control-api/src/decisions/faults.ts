/**
 * Decisions about faults. Crash, pause and restart create effects on the current machines. Other faults only
 * add a row, from which commands are derived. The row stores the expiry time, so faults still expire after
 * the control API restarts.
 */
import { controlApiNode, type Fault, type FaultNode, maxFaults } from '@skep/contract';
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
} from './decision.ts';
import { attemptOf, isPresent, Strikes, strikable } from './fault-strikes.ts';
import { type Attempt, type EffectRow, effectKey, type FaultRow, machineKey } from './rows.ts';

export interface FaultAsk {
  readonly fault: Fault;
  /** Whether the launcher supports pause and resume. */
  readonly canPause: boolean;
  readonly knowsControlApi: boolean;
  /** See `RedeploymentRequest.reportedTerm`. */
  readonly reportedTerm: number;
}

/** Number of finished faults to keep, and the max removed per commit. */
const rememberedFaults = 200;
const mostForgotten = 8;
/** Max nodes in a crash, pause or restart fault. Their machines must fit in one row. */
const mostStruck = 2_000;
/** Max node names in a journal event. */
const namedNodes = 20;

export function decideInjectFault(state: ClusterState, ask: FaultAsk, now: number): Decision<FaultRow> {
  const { about } = state;
  const { fault } = ask;
  const refusal = refusalOf(state, ask);
  if (refusal !== undefined) return refusal;
  const id = String(about.nextFault ?? 1);
  const forMs = 'forMs' in fault ? fault.forMs : 0;
  const left = struckBy(state, fault);
  const row: FaultRow = {
    id,
    fault,
    state: forMs > 0 ? 'active' : 'over',
    injectedAtMs: now,
    untilMs: now + forMs,
    ...(fault.kind === 'pause' ? { machines: left } : {}),
    ...(left.length === 0 ? {} : { left }),
  };
  const strikes = new Strikes(state, ask.reportedTerm, now);
  strikes.add([put.about({ ...about, nextFault: Number(id) + 1 }), ...forgotten(state)]);
  strikes.strike(row);
  return {
    answer: row,
    changes: strikes.changes,
    events: [
      { kind: 'fault-injected', data: { fault: id, kind: fault.kind, nodes: listed(fault.nodes), forMs } },
      ...strikes.events,
    ],
  };
}

/** The machines that a fault kills, pauses or restarts when it is injected. */
function struckBy(state: ClusterState, fault: Fault): readonly Attempt[] {
  const slots = [...new Set(fault.nodes)].filter((node) => state.slots.has(node));
  switch (fault.kind) {
    case 'crash':
    case 'pause':
      return strikable(state, slots).map(attemptOf);
    case 'restart':
      return slots.map((slot) => attemptOf(currentMachine(state, state.slots.get(slot)!)));
    default:
      return [];
  }
}

/** Cancels a fault. Does nothing if it is no longer active. */
export function decideCancelFault(state: ClusterState, id: string, now: number): Decision<FaultRow> {
  const row = state.faults.get(id);
  if (row === undefined) return refuse('not-found', `${state.about.name} has no fault ${id}`);
  if (row.state !== 'active') return { answer: row };
  const cancelled: FaultRow = { ...row, state: 'cancelled', untilMs: Math.min(now, row.untilMs) };
  const strikes = new Strikes(state, state.lease.term, now);
  const events = ended(state, strikes, cancelled);
  return { answer: cancelled, changes: strikes.changes, events };
}

/**
 * Expires faults and applies them to any remaining machines, up to the size of one commit. Call it again at
 * `nextFaultDueMs`. For `reportedTerm`, see `RedeploymentRequest`.
 */
export function decideFaultsDue(state: ClusterState, reportedTerm: number, now: number): Decided<undefined> {
  const strikes = new Strikes(state, reportedTerm, now);
  const events: DecidedEvent[] = [];
  for (const row of state.faults.values()) {
    if (strikes.isFull) break;
    if (row.state === 'active' && row.untilMs <= now) {
      events.push(...ended(state, strikes, { ...row, state: 'over' }));
    } else if (row.left !== undefined) {
      strikes.strike(
        state.about.state === 'deleting' && row.fault.kind !== 'pause' ? { ...row, left: [] } : row,
      );
    }
  }
  const { changes } = strikes;
  return changes.length === 0
    ? { answer: undefined }
    : { answer: undefined, changes, events: [...events, ...strikes.events] };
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

function refusalOf(state: ClusterState, ask: FaultAsk): Refused | undefined {
  const { about, slots } = state;
  const { fault } = ask;
  const impossible = (detail: string) => refuse('fault-not-possible', detail);
  if (about.state === 'deleting') {
    return refuse('cluster-deleting', `${about.name} is being deleted, so faults cannot be injected`);
  }
  const others = 'from' in fault ? fault.from : 'with' in fault ? fault.with : undefined;
  const named: readonly FaultNode[] = [...fault.nodes, ...(others ?? [])];
  const unknown = named.find((node) => node !== controlApiNode && !slots.has(node));
  if (unknown !== undefined) return refuse('node-not-found', `${about.name} has no slot ${unknown}`);
  const active = [...state.faults.values()].filter((row) => row.state === 'active').length;
  if (active >= maxFaults) {
    return impossible(
      `${about.name} already has ${active} active faults. Cancel one or wait for one to expire.`,
    );
  }
  const namesControlApi = named.includes(controlApiNode);
  switch (fault.kind) {
    case 'crash':
    case 'pause':
    case 'restart':
      if (namesControlApi) {
        return impossible('The control API cannot crash, pause or restart itself. Name only nodes.');
      }
      if (fault.nodes.length > mostStruck) {
        return impossible(
          `A ${fault.kind} can name at most ${mostStruck} nodes. Split it into several faults.`,
        );
      }
      if (fault.kind === 'pause' && !ask.canPause) {
        return impossible('the machines of this runner cannot be paused');
      }
      return undefined;
    default:
      if (about.spec.network === undefined) {
        return impossible(
          `${about.name} has no network shaping. Create the cluster with a network field; {} is enough.`,
        );
      }
      if (namesControlApi && !ask.knowsControlApi) {
        return impossible('The address of the control API is not known. Use an IP address in its URL.');
      }
      return undefined;
  }
}

/** Stores a finished fault and resumes the machines that no other fault pauses. Returns the events. */
function ended(
  state: ClusterState,
  strikes: Strikes,
  { left: _, ...row }: FaultRow,
): readonly DecidedEvent[] {
  const stillPaused = new Set(
    strikes.faults
      .filter(({ id, state: at }) => at === 'active' && id !== row.id)
      .flatMap(({ machines = [] }) => machines.map(keyOf)),
  );
  const left = (row.machines ?? []).filter(
    (machine) => !stillPaused.has(keyOf(machine)) && isPresent(state, machine),
  );
  strikes.strike(left.length === 0 ? row : { ...row, left });
  return [
    {
      kind: 'fault-ended',
      data: { fault: row.id, kind: row.fault.kind, cancelled: row.state === 'cancelled' },
    },
  ];
}

function forgotten(state: ClusterState): Change[] {
  return [...state.faults.values()]
    .filter((row) => row.state !== 'active' && row.left === undefined)
    .sort((one, other) => Number(other.id) - Number(one.id))
    .slice(rememberedFaults - 1)
    .slice(0, mostForgotten)
    .map(({ id }) => remove('faults', id));
}

function keyOf({ slot, generation, attempt }: Attempt): string {
  return `${machineKey(slot, generation)}.${attempt}`;
}

function listed(nodes: readonly FaultNode[]): string {
  const more = nodes.length > namedNodes ? ` and ${nodes.length - namedNodes} more` : '';
  return nodes.slice(0, namedNodes).join(', ') + more;
}
