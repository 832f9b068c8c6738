/**
 * Turns crash, pause and restart faults, and the end of a pause, into effects on machines. Machines that do
 * not fit in one commit stay in `FaultRow.left` for the next decision.
 */

import { cutsPower, isProcessFault, unknownFault } from '@skep/contract';
import { replace } from '../healing/redeployment.ts';
import {
  type Change,
  type ClusterState,
  currentMachine,
  type DecidedEvent,
  MAX_CHANGES,
  put,
  remove,
} from '../state/decision.ts';
import { isLeaving } from '../state/intent.ts';
import {
  type Attempt,
  type EffectRow,
  effectKey,
  type FaultRow,
  type MachineRow,
  machineKey,
} from '../state/rows.ts';

/** Collects the changes and events of one commit. The last change to a row wins. */
export class FaultBatch {
  readonly #state: ClusterState;
  readonly #reportedTerm: number;
  readonly #now: number;
  readonly #changes = new Map<string, Change>();
  readonly events: DecidedEvent[] = [];

  /** For `reportedTerm`, see `RedeploymentInput`. */
  constructor(state: ClusterState, reportedTerm: number, now: number) {
    this.#state = state;
    this.#reportedTerm = reportedTerm;
    this.#now = now;
  }

  get changes(): readonly Change[] {
    return [...this.#changes.values()];
  }

  /** All faults, with this batch's changes applied. */
  get faults(): readonly FaultRow[] {
    return [...this.#state.faults.values()].map((row) => {
      const change = this.#changes.get(nameOf(put.fault(row)));
      return change?.table === 'faults' && change.value !== undefined ? change.value : row;
    });
  }

  get isFull(): boolean {
    return this.#changes.size >= MAX_CHANGES;
  }

  add(changes: readonly Change[]): void {
    for (const change of changes) this.#changes.set(nameOf(change), change);
  }

  /** Applies the fault to the machines in `row.left` until the batch is full, and stores the remainder. */
  applyFault(row: FaultRow): void {
    this.add([put.fault(row)]);
    let applied = 0;
    for (const machine of row.left ?? []) {
      const { changes, events } = this.#changesFor(row, machine);
      const fresh = changes.filter((change) => !this.#changes.has(nameOf(change))).length;
      if (this.#changes.size + fresh > MAX_CHANGES) break;
      this.add(changes);
      this.events.push(...events);
      applied += 1;
    }
    const { left: _, ...done } = row;
    const left = row.left?.slice(applied) ?? [];
    this.add([put.fault(left.length === 0 ? done : { ...done, left })]);
  }

  #changesFor(
    row: FaultRow,
    machine: Attempt,
  ): { changes: readonly Change[]; events: readonly DecidedEvent[] } {
    const { fault } = row;
    // Only programs can stop, and their agents do that.
    if (!isProcessFault(fault) || fault.kind === 'stop') return nothing;
    const ends = row.state !== 'active';
    if (fault.kind === 'pause') {
      if (ends ? !isPresent(this.#state, machine) : !isRunning(this.#state, machine)) return nothing;
      const [kind, instead] = ends ? (['resume', 'pause'] as const) : (['pause', 'resume'] as const);
      const changes = [this.#effect(kind, machine), ...withdrawn(this.#state, instead, machine)];
      return { changes, events: [] };
    }
    const kills = isRunning(this.#state, machine);
    const kill = this.#effect('kill', machine, cutsPower(fault) ? { power: true } : {});
    if (fault.kind === 'crash') return kills ? { changes: [kill], events: [] } : nothing;
    if (fault.kind !== 'restart') return unknownFault(fault);
    const slot = this.#state.slots.get(machine.slot);
    if (slot?.generation !== machine.generation || isLeaving(slot)) return nothing;
    const ask = {
      term: this.#state.lease.term,
      reason: 'restarted',
      cause: 'fault' as const,
      by: { kind: 'fault', id: row.id } as const,
      heard: false,
      drainMs: 0,
      reportedTerm: this.#reportedTerm,
      ...(fault.disk === 'lose' ? { emptyDisk: true as const } : {}),
    };
    const current = currentMachine(this.#state, slot);
    const { changes, events } = replace(this.#state, slot, current, ask, this.#now, this.#ring);
    return { changes: [...(kills ? [kill] : []), ...changes], events };
  }

  /** The ring, with this batch's replacements applied. */
  get #ring() {
    const change = this.#changes.get(nameOf(put.ring(this.#state.ring)));
    return change?.table === 'ring' && change.value !== undefined ? change.value : this.#state.ring;
  }

  #effect(kind: EffectRow['kind'], machine: Attempt, more: Partial<EffectRow> = {}): Change {
    return put.effect({ kind, ...attemptOf(machine), notBeforeMs: this.#now, ...more });
  }
}

const nothing = { changes: [], events: [] };

/** The current machines of `slots` that can be killed or paused. */
export function runningMachines(state: ClusterState, slots: readonly string[]): readonly MachineRow[] {
  return slots
    .map((slot) => currentMachine(state, state.slots.get(slot)!))
    .filter((machine) => isRunning(state, machine));
}

/** Whether the machine is current in its slot, has been launched, and is not known to be dead. */
function isRunning(state: ClusterState, { slot, generation, attempt }: Attempt): boolean {
  if (state.slots.get(slot)?.generation !== generation) return false;
  const machine = state.machines.get(machineKey(slot, generation));
  if (machine === undefined || machine.attempt !== attempt) return false;
  const { name, tokenSha256, state: at, gone } = machine;
  return (name !== undefined || tokenSha256 !== undefined) && at !== 'dead' && !gone;
}

/** Whether the machine may still exist. This includes replaced machines, which must not stay paused. */
export function isPresent(state: ClusterState, { slot, generation }: Attempt): boolean {
  return state.machines.get(machineKey(slot, generation))?.gone === false;
}

/** Cancels a pending effect, if there is one. */
function withdrawn(state: ClusterState, kind: EffectRow['kind'], machine: Attempt): Change[] {
  const key = effectKey({ kind, ...attemptOf(machine) });
  return state.effects.has(key) ? [remove('effects', key)] : [];
}

export function attemptOf({ slot, generation, attempt }: Attempt): Attempt {
  return { slot, generation, attempt };
}

function nameOf({ table, id }: Change): string {
  return `${table}/${id}`;
}
