/** An in-memory copy of one cluster's rows and their versions. Decisions read from it. */

import {
  type ClusterWideSpec,
  hasPrograms,
  isPeerOrProgram,
  type KeepUnknownFields,
  type Revision,
  type RingConfiguration,
  type Tags,
  unknownFieldsOf,
} from '@skep/contract';
import { hasSlowerPeer, isAwaited } from '../decisions/agents/programs.ts';
import type { Change, ClusterState } from '../decisions/state/decision.ts';
import { heldSlots } from '../decisions/state/intent.ts';
import {
  type AboutRow,
  type DiskRow,
  type EffectRow,
  type FaultRow,
  type LeaseRow,
  type MachineRow,
  type MetainfoPartRow,
  machineKey,
  type RedeploymentRow,
  type RemovedSlotRow,
  SINGLE,
  type SlotRow,
  type TableName,
  type Tables,
  type TestResultRow,
  type TestRow,
  type TorrentRow,
  tableSchemas,
  type UpdateRow,
} from '../decisions/state/rows.ts';
import type { Json, Row, Write } from '../ports/store.ts';
import { isTable, readRow } from './stored-rows.ts';

const tablesWithoutCommands: ReadonlySet<TableName> = new Set([
  'lease',
  'baseRevision',
  'earlierSpecs',
  'removedSlots',
  'disks',
  'effects',
  'troubles',
  'redeployments',
  'testResults',
  'metainfoParts',
]);

type Maps = { readonly [T in TableName]: Map<string, Tables[T]> };

const effectOnPrograms = (update: UpdateRow | undefined) =>
  `${update?.id} ${update?.state} ${heldSlots(update).sort()}`;
const withoutTags = (row: SlotRow | undefined) => JSON.stringify({ ...row, tags: undefined });

export class ClusterRecord implements ClusterState {
  readonly uid: string;
  /** Lamport time of the control API in this cluster. */
  lamport = 0;
  commandEpoch = 0;
  /** The `commandEpoch` of the last change that can affect a peer's commands. */
  peerEpoch = 0;
  /** True once the cluster has been deleted. */
  ended = false;
  readonly publishedTags = new Map<string, Tags>();
  #hasUnpublishedTags = false;
  readonly #maps = Object.fromEntries(
    Object.keys(tableSchemas).map((table) => [table, new Map()]),
  ) as unknown as Maps;
  readonly #versions = new Map<string, number>();
  /** By key, for the rows to which a later release has added fields. */
  readonly #unknownFields = new Map<string, KeepUnknownFields>();
  /** Maps the hash of an agent's token to its machine key. */
  readonly #byToken = new Map<string, string>();
  /** By slot. A new cluster has one effect per slot, so a scan for each slot would block the process for seconds. */
  readonly #effectKeys = new Map<string, Set<string>>();

  constructor(uid: string) {
    this.uid = uid;
  }

  static prefix(uid: string): string {
    return `cluster/${uid}/`;
  }

  get about(): AboutRow {
    return this.#maps.about.get(SINGLE)!;
  }
  get lease(): LeaseRow {
    return this.#maps.lease.get(SINGLE)!;
  }
  get ring(): RingConfiguration {
    return this.#maps.ring.get(SINGLE)!;
  }
  get baseRevision(): Revision | undefined {
    return this.#maps.baseRevision.get(SINGLE);
  }
  get update(): UpdateRow | undefined {
    return this.#maps.update.get(SINGLE);
  }
  get earlierSpecs(): ReadonlyMap<string, ClusterWideSpec> {
    return this.#maps.earlierSpecs;
  }
  get removedSlots(): ReadonlyMap<string, RemovedSlotRow> {
    return this.#maps.removedSlots;
  }
  get disks(): ReadonlyMap<string, DiskRow> {
    return this.#maps.disks;
  }
  get memberships(): ReadonlyMap<string, Tables['memberships']> {
    return this.#maps.memberships;
  }
  get slots(): ReadonlyMap<string, SlotRow> {
    return this.#maps.slots;
  }
  get machines(): ReadonlyMap<string, MachineRow> {
    return this.#maps.machines;
  }
  get troubles(): ReadonlyMap<string, Tables['troubles']> {
    return this.#maps.troubles;
  }
  get redeployments(): ReadonlyMap<string, RedeploymentRow> {
    return this.#maps.redeployments;
  }
  get torrents(): ReadonlyMap<string, TorrentRow> {
    return this.#maps.torrents;
  }
  get effects(): ReadonlyMap<string, EffectRow> {
    return this.#maps.effects;
  }
  get faults(): ReadonlyMap<string, FaultRow> {
    return this.#maps.faults;
  }
  get tests(): ReadonlyMap<string, TestRow> {
    return this.#maps.tests;
  }
  get metainfoParts(): ReadonlyMap<string, MetainfoPartRow> {
    return this.#maps.metainfoParts;
  }
  get testResults(): ReadonlyMap<string, TestResultRow> {
    return this.#maps.testResults;
  }

  machineByToken(tokenSha256: string): MachineRow | undefined {
    const key = this.#byToken.get(tokenSha256);
    return key === undefined ? undefined : this.#maps.machines.get(key);
  }

  /** The slot's effect that must run next. */
  firstEffect(slot: string): EffectRow | undefined {
    const [first] = [...(this.#effectKeys.get(slot) ?? [])].sort();
    return first === undefined ? undefined : this.effects.get(first);
  }

  key(table: TableName, id: string): string {
    return `${ClusterRecord.prefix(this.uid)}${table}/${id}`;
  }

  /** 0 if there is no such row. */
  version(key: string): number {
    return this.#versions.get(key) ?? 0;
  }

  /** Every row's key and version. */
  rows(): IterableIterator<[string, number]> {
    return this.#versions.entries();
  }

  /** The write that commits a change. */
  writeOf({ table, id, value }: Change): Write {
    const key = this.key(table, id);
    const expectedVersion = this.version(key);
    if (value === undefined) return { key, expectedVersion, remove: true };
    return { key, expectedVersion, put: (this.#unknownFields.get(key)?.(value) ?? value) as Json };
  }

  /**
   * Replaces the whole copy with rows read from the store. Throws `UnreadableData`, and then keeps the old
   * copy.
   */
  load(rows: readonly Row[]): void {
    const known = rows.flatMap((row) => {
      const [table = '', ...id] = row.key.slice(ClusterRecord.prefix(this.uid).length).split('/');
      return isTable(table) ? { ...row, table, id: id.join('/'), read: readRow(table, row) } : [];
    });
    this.#unknownFields.clear();
    for (const map of Object.values(this.#maps)) map.clear();
    this.#versions.clear();
    this.#byToken.clear();
    this.#effectKeys.clear();
    this.commandEpoch += 1;
    this.peerEpoch = this.commandEpoch;
    for (const { key, version, value, table, id, read } of known) {
      this.#set(table, id, read);
      const unknown = unknownFieldsOf(value, read);
      if (unknown !== undefined) this.#unknownFields.set(key, unknown);
      this.#versions.set(key, version);
    }
    this.publishTags();
  }

  /** Lets the commands contain the latest tags. Returns false if they already do. */
  publishTags(): boolean {
    if (!this.#hasUnpublishedTags) return false;
    this.#hasUnpublishedTags = false;
    this.publishedTags.clear();
    for (const { slot, tags } of this.slots.values()) if (tags) this.publishedTags.set(slot, tags);
    this.commandEpoch += 1;
    this.peerEpoch = this.commandEpoch;
    return true;
  }

  /** Applies a committed change. */
  apply(change: Change): void {
    if (this.#affectsCommands(change)) {
      this.commandEpoch += 1;
      if (!this.#isPeerStarting(change)) this.peerEpoch = this.commandEpoch;
      if (this.#hasUnpublishedTags && this.#needsTags(change)) this.publishTags();
    }
    const { table, id, value } = change;
    const key = this.key(table, id);
    if (value !== undefined) {
      this.#set(table, id, value);
      this.#versions.set(key, this.version(key) + 1);
      return;
    }
    if (table === 'machines') this.#forgetToken(id);
    if (table === 'effects') this.#forgetEffect(id);
    this.#maps[table].delete(id);
    this.#versions.delete(key);
    this.#unknownFields.delete(key);
  }

  /** Whether the change may start the timeline, or a group with `after`. The tags must not arrive later than that. */
  #needsTags(change: Change): boolean {
    if (change.table === 'about') return true;
    if (change.table !== 'machines' || change.value === undefined) return false;
    return isAwaited(this, change.value.slot) && !this.#isPeerStarting(change);
  }

  /** Most commits only change the lease, effects or `eventsTaken`. These do not affect commands. */
  #affectsCommands({ table, id, value }: Change): boolean {
    if (tablesWithoutCommands.has(table)) return false;
    // While an update runs, programs download its version, stay down for it, or wait for the nodes that it has not added yet.
    if (table === 'update') return effectOnPrograms(value) !== effectOnPrograms(this.update);
    if (table === 'slots' && value?.tags) return withoutTags(value) !== withoutTags(this.slots.get(id));
    if (table !== 'machines') return true;
    const before = this.#maps.machines.get(id);
    if (before?.publicHost !== value?.publicHost) return true;
    // Programs wait until each launch has returned its name.
    if (value?.state === 'joined' && before?.name !== value.name) return true;
    return before?.state !== value?.state || before?.reason !== value?.reason || before?.host !== value?.host;
  }

  /** A peer's start concerns no other peer, unless it makes a new address known or programs wait for it. */
  #isPeerStarting({ table, id, value }: Change): boolean {
    if (table !== 'machines' || value === undefined) return false;
    const before = this.#maps.machines.get(id);
    if (before?.publicHost !== value.publicHost) return false;
    if (value.host !== undefined && (before?.host !== value.host || before.state !== 'joined')) return false;
    if (!isPeerOrProgram(this.slots.get(value.slot)?.role) || !['joined', 'serving'].includes(value.state))
      return false;
    // The row `about` is missing until the last commit that creates a large cluster.
    if (!hasPrograms(this.#maps.about.get(SINGLE)?.spec ?? {})) return true;
    return before !== undefined && hasSlowerPeer(this, before);
  }

  #set(table: TableName, id: string, value: unknown): void {
    if (table === 'machines') this.#forgetToken(id);
    if (table === 'slots' && (value as SlotRow).tags !== this.publishedTags.get(id))
      this.#hasUnpublishedTags = true;
    (this.#maps[table] as Map<string, unknown>).set(id, value);
    if (table === 'effects') {
      const { slot } = value as EffectRow;
      this.#effectKeys.set(slot, (this.#effectKeys.get(slot) ?? new Set<string>()).add(id));
    }
    if (table !== 'machines') return;
    const { tokenSha256, slot, generation } = value as MachineRow;
    if (tokenSha256 !== undefined) this.#byToken.set(tokenSha256, machineKey(slot, generation));
  }

  #forgetEffect(id: string): void {
    const { slot = '' } = this.effects.get(id) ?? {};
    this.#effectKeys.get(slot)?.delete(id);
    if (this.#effectKeys.get(slot)?.size === 0) this.#effectKeys.delete(slot);
  }

  #forgetToken(id: string): void {
    const { tokenSha256 } = this.#maps.machines.get(id) ?? {};
    if (tokenSha256 !== undefined) this.#byToken.delete(tokenSha256);
  }
}
