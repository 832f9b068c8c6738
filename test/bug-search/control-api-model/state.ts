/**
 * A model state consists of the control API's rows and the actual state of the machines. The model has no
 * clock: a lease is either valid or expired, and a redeployment is either recent or old.
 */

import type { RingConfiguration } from '@skep/contract';
import type { SlotAddresses } from '@skep/control-api';
import {
  type Change,
  type ClusterState,
  formatActor,
  isHeld,
  type MachineRow,
  type RedeploymentRow,
  SINGLE,
  type TableName,
} from '@skep/control-api/decisions';

/** Every step happens at `now`. Expired leases and old redeployments use `LONG_AGO`. */
export const NOW = 10_000_000;
export const LONG_AGO = 0;

/** The actual state of a launch attempt. It may stay `pending` forever. Once `cancelled`, it never runs. */
export type VmStatus = 'pending' | 'booting' | 'alive' | 'exited' | 'cancelled';

/** The actual machine behind one launch attempt. The control API's row for it may be out of date. */
export interface Vm {
  readonly slot: string;
  readonly generation: number;
  readonly attempt: number;
  readonly status: VmStatus;
  /** Which credential is on the disk: 1 at first, and 2 after the disk is lost. */
  readonly credential: number;
  /** Extra machines created with the same token. Always 0 with a correct launcher. */
  readonly duplicates: number;
  /** The ring configuration that this machine has adopted, if any. */
  readonly ring?: RingConfiguration;
}

export interface ModelState extends ClusterState {
  /** One entry for each launch attempt, keyed by `vmKey`. */
  readonly vms: ReadonlyMap<string, Vm>;
}

export function addressesOf(host: number): SlotAddresses {
  return { listen: { host: `10.0.0.${host}`, port: 1 }, ringPort: 2, healthPort: 3 };
}

export function vmKey({ slot, generation, attempt }: Pick<Vm, 'slot' | 'generation' | 'attempt'>): string {
  return `${slot}@${generation}.${attempt}`;
}

export function isLiving(vm: Vm | undefined): boolean {
  return vm !== undefined && (vm.status === 'booting' || vm.status === 'alive');
}

/** Returns the state after committing `changes`. Unchanged tables are shared. */
export function committed(state: ModelState, changes: readonly Change[]): ModelState {
  const tables: Partial<Record<TableName, unknown>> = {};
  for (const { table, id, value } of changes) {
    if (id === SINGLE) {
      tables[table] = value;
      continue;
    }
    let rows = tables[table] as Map<string, unknown> | undefined;
    if (rows === undefined) {
      rows = new Map(state[table] as ReadonlyMap<string, unknown>);
      tables[table] = rows;
    }
    if (value === undefined) rows.delete(id);
    else rows.set(id, value);
  }
  return { ...state, ...(tables as Partial<ClusterState>) };
}

export function withVm(state: ModelState, vm: Vm): ModelState {
  return { ...state, vms: new Map(state.vms).set(vmKey(vm), vm) };
}

/** A key for deduplicating states. It covers only the fields that affect decisions and invariants. */
export function canonical(state: ModelState): string {
  const { about, lease, ring } = state;
  return [
    `${about.state}${about.lastNumbers.bootstrap ?? 0}`,
    `${lease.term}${formatActor(lease.holder)}${isHeld(lease, NOW) ? '!' : ''}`,
    encoded(ring),
    table(state.slots),
    table(state.machines),
    table(state.redeployments),
    [...state.effects.keys()].sort().join(),
    table(state.vms),
  ].join('|');
}

/** Cached, because many states share the same row objects. */
const encodings = new WeakMap<object, string>();

function encoded(row: object): string {
  let text = encodings.get(row);
  if (text === undefined) {
    text = encode(row);
    encodings.set(row, text);
  }
  return text;
}

function table(rows: ReadonlyMap<string, object>): string {
  const texts: string[] = [];
  for (const row of rows.values()) texts.push(encoded(row));
  return texts.sort().join();
}

const numbered = ['launching', 'joined', 'serving', 'stopping', 'dead', 'failed', 'stopped'];

function encode(row: object): string {
  if ('members' in row) {
    const { version, members } = row as RingConfiguration;
    const each = members.map(
      (member) => `${member.slot}@${member.generation}${member.voter ? 'v' : ''}${member.admittedAtTerm}`,
    );
    return `${version}:${each.join()}`;
  }
  if ('askedBy' in row) {
    const { id, state, times, askedBy } = row as RedeploymentRow;
    const reached = Object.keys(times).map((name) => name.slice(0, 2));
    return `${id}${state[0]}${state[1]}${reached.sort().join('')}${times.acceptedMs > LONG_AGO ? '!' : ''}${askedBy.kind === 'operator' ? 'o' : ''}`;
  }
  if ('status' in row) {
    const vm = row as Vm;
    const ring = vm.ring === undefined ? '' : encoded(vm.ring);
    return `${vmKey(vm)}${vm.status[0]}${vm.status[1]}${vm.credential}${vm.duplicates}${ring}`;
  }
  if ('eventsTaken' in row) {
    const machine = row as MachineRow;
    const state = numbered.indexOf(machine.state);
    return `${vmKey(machine)}${state}${machine.tokenSha256 ?? ''}${machine.gone ? 'g' : ''}${machine.name ? 'n' : ''}`;
  }
  const { slot, generation, held, leaving } = row as {
    slot: string;
    generation: number;
    held?: true;
    leaving?: true;
  };
  return `${slot}@${generation}${held ? 'h' : ''}${leaving ? 'l' : ''}`;
}
