/**
 * A decision is a pure function from (state, request, now) to row changes, events and an answer.
 * `Clusters.transact` commits the result by compare-and-set, and repeats the decision after a conflict.
 */

import {
  type ClusterWideSpec,
  groupNames,
  isLargeCluster,
  isPeerOrProgram,
  type JournalEvent,
  numberOf,
  type ProblemCode,
  prefixOf,
  type Revision,
  type RingConfiguration,
  Role,
  type Tags,
} from '@skep/contract';
import { commitLimits } from '../../ports/store.ts';
import type { MembershipRow } from './membership-row.ts';
import {
  type AboutRow,
  type DiskRow,
  type EffectRow,
  effectKey,
  type FaultRow,
  type LeaseRow,
  type MachineRow,
  type MetainfoPartRow,
  machineKey,
  metainfoPartKey,
  type RedeploymentRow,
  type RemovedSlotRow,
  SINGLE,
  type SlotRow,
  type TableName,
  type Tables,
  type TestResultRow,
  type TestRow,
  type TorrentRow,
  type TroubleRow,
  tableSchemas,
  testResultKey,
  type UpdateRow,
} from './rows.ts';

/** A read-only view of a cluster's rows. `put` shows the key of each map. */
export interface ClusterState {
  /** Increases with every change that can affect a machine's commands. */
  readonly commandEpoch: number;
  /** The tags that commands contain, by slot. They follow the rows in batches. */
  readonly publishedTags: ReadonlyMap<string, Tags>;
  readonly about: AboutRow;
  readonly lease: LeaseRow;
  readonly ring: RingConfiguration;
  /** The launcher's part of the revision that new machines get. Missing if the launcher has none. */
  readonly baseRevision?: Revision | undefined;
  readonly update?: UpdateRow | undefined;
  /** By version: the specs that slots still run, and the one before the current one. */
  readonly earlierSpecs: ReadonlyMap<string, ClusterWideSpec>;
  readonly removedSlots: ReadonlyMap<string, RemovedSlotRow>;
  readonly disks: ReadonlyMap<string, DiskRow>;
  readonly memberships: ReadonlyMap<string, MembershipRow>;
  readonly slots: ReadonlyMap<string, SlotRow>;
  readonly machines: ReadonlyMap<string, MachineRow>;
  readonly troubles: ReadonlyMap<string, TroubleRow>;
  readonly redeployments: ReadonlyMap<string, RedeploymentRow>;
  readonly torrents: ReadonlyMap<string, TorrentRow>;
  readonly effects: ReadonlyMap<string, EffectRow>;
  readonly faults: ReadonlyMap<string, FaultRow>;
  readonly tests: ReadonlyMap<string, TestRow>;
  readonly testResults: ReadonlyMap<string, TestResultRow>;
  readonly metainfoParts: ReadonlyMap<string, MetainfoPartRow>;
}

export type Change = {
  [T in TableName]: { readonly table: T; readonly id: string; readonly value: Tables[T] | undefined };
}[TableName];

/** An event before the commit adds its cluster and the time of recording. Only agent events have `lamport`. */
export type DecidedEvent = JournalEvent & {
  readonly lamport?: number;
  /** Set if it happened before the commit. */
  readonly happenedAtMs?: number;
};

export interface Refusal {
  readonly code: ProblemCode;
  readonly detail: string;
  readonly current?: number;
}

interface WithEvents {
  readonly events?: readonly DecidedEvent[];
}

export interface Decided<A> extends WithEvents {
  readonly answer: A;
  readonly changes?: readonly Change[];
  /** Single-row tables that the decision read. The commit fails if one of them has changed. */
  readonly guards?: readonly ('about' | 'lease' | 'ring')[];
}

export interface Refused extends WithEvents {
  readonly refusal: Refusal;
  /**
   * Newer rows cannot change this refusal, so a shared store is not read again. Set this if a peer or a stranger
   * can cause the refusal at will, because lease renewals wait while the rows are read.
   */
  readonly isFinal?: boolean;
  /** Changes to commit despite the refusal, such as the time of the request. */
  readonly changes?: readonly Change[];
}

/** Max changes per decision. The rest of a commit is reserved for guards and rows outside the cluster. */
export const MAX_CHANGES = commitLimits.writes - 10;

export type Decision<A> = Decided<A> | Refused;

export function refuse(code: ProblemCode, detail: string, current?: number): Refused {
  return { refusal: { code, detail, ...(current === undefined ? {} : { current }) } };
}

/** Builds the change that writes a row, for each table. */
export const put = {
  about: (value: AboutRow): Change => ({ table: 'about', id: SINGLE, value }),
  lease: (value: LeaseRow): Change => ({ table: 'lease', id: SINGLE, value }),
  ring: (value: RingConfiguration): Change => ({ table: 'ring', id: SINGLE, value }),
  baseRevision: (value: Revision): Change => ({ table: 'baseRevision', id: SINGLE, value }),
  update: (value: UpdateRow): Change => ({ table: 'update', id: SINGLE, value }),
  earlierSpec: (version: number, value: ClusterWideSpec): Change => ({
    table: 'earlierSpecs',
    id: String(version),
    value,
  }),
  removedSlot: (value: RemovedSlotRow): Change => ({ table: 'removedSlots', id: value.slot, value }),
  disk: (value: DiskRow): Change => ({ table: 'disks', id: value.slot, value }),
  membership: (value: MembershipRow): Change => ({ table: 'memberships', id: value.group, value }),
  slot: (value: SlotRow): Change => ({ table: 'slots', id: value.slot, value }),
  machine: (value: MachineRow): Change => ({
    table: 'machines',
    id: machineKey(value.slot, value.generation),
    value,
  }),
  trouble: (value: TroubleRow): Change => ({ table: 'troubles', id: value.slot, value }),
  redeployment: (value: RedeploymentRow): Change => ({ table: 'redeployments', id: value.id, value }),
  torrent: (value: TorrentRow): Change => ({ table: 'torrents', id: value.infoHash, value }),
  effect: (value: EffectRow): Change => ({ table: 'effects', id: effectKey(value), value }),
  fault: (value: FaultRow): Change => ({ table: 'faults', id: value.id, value }),
  test: (value: TestRow): Change => ({ table: 'tests', id: value.id, value }),
  metainfoPart: (value: MetainfoPartRow): Change => ({
    table: 'metainfoParts',
    id: metainfoPartKey(value.infoHash, value.part),
    value,
  }),
  testResult: (value: TestResultRow): Change => ({
    table: 'testResults',
    id: testResultKey(value.test, machineKey(value.slot, value.generation)),
    value,
  }),
};

export function remove(table: TableName, id: string): Change {
  return { table, id, value: undefined };
}

/** The state that a commit of these changes would give. */
export function withChanges(state: ClusterState, changes: readonly Change[]): ClusterState {
  const { commandEpoch, publishedTags } = state;
  const tables: Record<string, unknown> = Object.fromEntries(
    Object.keys(tableSchemas).map((table) => [table, state[table as TableName]]),
  );
  for (const { table, id, value } of changes) {
    const before = tables[table];
    const rows = before instanceof Map ? new Map(before) : undefined;
    if (value === undefined) rows?.delete(id);
    else rows?.set(id, value);
    tables[table] = rows ?? value;
  }
  return { commandEpoch, publishedTags, ...tables } as ClusterState;
}

export function currentMachine(state: ClusterState, slot: SlotRow): MachineRow {
  const machine = state.machines.get(machineKey(slot.slot, slot.generation));
  if (machine === undefined)
    throw new Error(`the store has no row for machine ${slot.slot}@${slot.generation}`);
  return machine;
}

/** The current spec, and the earlier ones that are still stored. */
export function storedSpecs({ about, earlierSpecs }: ClusterState): ClusterWideSpec[] {
  return [about.spec, ...earlierSpecs.values()];
}

/** The keys of a machine's pending launch effects, for all attempts. */
export function pendingLaunches(state: ClusterState, machine: MachineRow): readonly string[] {
  return [...state.effects]
    .filter(
      ([, effect]) =>
        effect.kind === 'launch' && effect.slot === machine.slot && effect.generation === machine.generation,
    )
    .map(([key]) => key);
}

/** Whether the runner has yet to confirm the end of a machine of this slot. */
export const hasPendingStop = ({ effects }: ClusterState, slot: string): boolean =>
  effects.values().some((effect) => effect.kind === 'stop' && effect.slot === slot);

/** Sorts slots by role and number. Programs come last, in the order of their groups. */
export function inSlotOrder(state: ClusterState): (one: { slot: string }, other: { slot: string }) => number {
  const prefixes = [...Role.options, ...storedSpecs(state).flatMap(groupNames)];
  const rankOf = ({ slot }: { slot: string }) => prefixes.indexOf(prefixOf(slot));
  return (one, other) => rankOf(one) - rankOf(other) || numberOf(one.slot) - numberOf(other.slot);
}

/** Only the peers and programs of a large cluster wait when the control API is overloaded. */
export function isPeerOfLargeCluster({ about, slots }: ClusterState, { slot }: { slot: string }): boolean {
  return isLargeCluster(about.spec, slots.size) && isPeerOrProgram(slots.get(slot)?.role);
}

/** The answer that a decision would give. Undefined for a refusal. */
export const answerOf = <A>(decision: Decision<A>): A | undefined =>
  'refusal' in decision ? undefined : decision.answer;
