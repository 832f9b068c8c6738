/**
 * Coordinates deploy and teardown through one table row per machine token, updated by compare-and-set.
 * Deploy asks EC2 for an instance only after writing `launching`. Teardown writes `gone` only when no such call can
 * still create an instance. Both can therefore run concurrently, be killed at any point and be retried.
 *
 *   (none) ──▶ launching ──▶ launched          deploy
 *     │           │  ▲  │        │
 *     │           │  └──┴▶ not-made            deploy: EC2 rejected every call
 *     │           │         │    │
 *     │           ▼         │    ▼
 *     └──▶ called-off ◀─────┘  ending ──▶ gone teardown
 *
 * Deploy writes `refused` instead of `not-made` if a person must act. Like `called-off`, that state is final.
 *
 * The volume of a slot has a row with the same rule. Deploy asks for it only after writing `creating`, and teardown waits for such calls.
 * That row only prevents a second volume while EBS does not list the first. The volume's tags say whose disk it is.
 */

import { MachineToken, Revision, readStored, tableKeys } from '@skep/contract';
import { type Json, listNameRows, readNameRow, type Store, type Write } from '@skep/control-api';
import * as z from 'zod';

/** Launch parameters fixed at the first call. EC2 rejects a retry that has different parameters. */
export const FrozenParameters = z.object({
  launchTemplateId: z.string(),
  launchTemplateVersion: z.string(),
  revision: Revision,
  /** The places for the instance, best first. A machine with a given address has exactly one. */
  pools: z.array(z.object({ subnetId: z.string(), instanceType: z.string().optional() })).min(1),
  isSpot: z.boolean().optional(),
  /** Set if RunInstances launches a machine without a given address, because it has `securityGroupIds` or the account denies EC2 Fleet. */
  withoutFleet: z.literal(true).optional(),
  /** These security groups replace that of the launch template. */
  securityGroupIds: z.array(z.string()).optional(),
  expiresAt: z.string().optional(),
  stack: z.string().optional(),
  /** Hex digest. The user data itself contains secrets and is not stored. */
  userDataSha256: z.string(),
});
export type FrozenParameters = z.infer<typeof FrozenParameters>;

/** Deadline of all permitted launch calls, in milliseconds since the epoch. */
const untilMs = z.number();
const instanceId = z.string();
/** Teardown adds this to a final row, so that `discard` can delete it one day. */
const end = z.object({ machine: MachineToken, atMs: z.number() }).optional();

export const LaunchRow = z.discriminatedUnion('state', [
  z.object({ state: z.literal('launching'), untilMs, frozen: FrozenParameters }),
  z.object({ state: z.literal('launched'), untilMs, instanceId, revision: Revision }),
  /** EC2 rejected every call and none is in flight, so a retry may use new parameters. */
  z.object({ state: z.literal('not-made') }),
  /** EC2 Fleet would repeat its refusal for this token forever, so only a new attempt can succeed. */
  z.object({ state: z.literal('refused'), message: z.string(), end }),
  z.object({ state: z.literal('called-off'), end }),
  z.object({ state: z.literal('ending'), untilMs, instanceId: instanceId.optional() }),
  z.object({ state: z.literal('gone'), instanceId: instanceId.optional(), end }),
]);
export type LaunchRow = z.infer<typeof LaunchRow>;

export const DiskRow = z.discriminatedUnion('state', [
  /** All calls use this token, so they create at most one volume. */
  z.object({ state: z.literal('creating'), generation: z.int(), token: z.string(), untilMs }),
  /** The row stays, so that its version never repeats. */
  z.object({ state: z.literal('none') }),
]);
export type DiskRow = z.infer<typeof DiskRow>;

const ClosedRow = z.object({ atMs: z.number() });

/** A launch row and its version, for compare-and-set. */
export interface VersionedRow<Row = LaunchRow> {
  readonly row: Row;
  readonly version: number;
}

/** Safety margin for EC2's listing delay, clock skew and aborted calls that still take effect. */
export const MARGIN_MS = 30_000;

/** A final row blocks the late calls for its token. Lambda ends every call within 15 minutes. */
const MIN_ENDED_MS = 3_600_000;

/** The row's machine, if no call for it can still run. */
function longEnded(row: LaunchRow, nowMs: number): MachineToken | undefined {
  return 'end' in row && row.end && nowMs - row.end.atMs >= MIN_ENDED_MS ? row.end.machine : undefined;
}

function readRow<T>(schema: z.ZodType<T>, key: string, value: Json): T {
  return readStored({ schema, remedy: 'Restore the table from a backup.' }, value, `The table's row ${key}`);
}

/** Reads and writes launch rows. Methods throw `StoreError`, or `UnreadableData`. */
export class LaunchAgreements {
  readonly #store: Store;

  constructor({ store }: { store: Store }) {
    this.#store = store;
  }

  /** `key` is `tableKeys.launch(machine)`. */
  async read(key: string): Promise<VersionedRow | undefined> {
    const row = await this.#store.get(key);
    return row && { row: readRow(LaunchRow, key, row.value), version: row.version };
  }

  /** Returns the rows of one cluster, or of the whole deployment, by key. */
  async list(clusterUid?: string): Promise<ReadonlyMap<string, VersionedRow>> {
    const rows = await this.#store.list(tableKeys.launches(clusterUid));
    return new Map(
      rows.map(({ key, value, version }) => [key, { row: readRow(LaunchRow, key, value), version }]),
    );
  }

  /** Returns false on a version conflict. */
  change(key: string, version: number, row: LaunchRow | DiskRow): Promise<boolean> {
    return this.#store.commit([put(key, version, row)]);
  }

  /**
   * Permits launch calls until `row.untilMs`. Returns false on a version conflict, or if the cluster or
   * deployment is closed. The check and the write are one commit, so teardown cannot miss a launch.
   */
  allow(machine: MachineToken, version: number, row: LaunchRow & { state: 'launching' }): Promise<boolean> {
    return this.#store.commit([put(tableKeys.launch(machine), version, row), ...whileOpen(machine)]);
  }

  /** `key` is `tableKeys.disk(slot)`. A missing row reads as `none`. */
  async readDisk(key: string): Promise<VersionedRow<DiskRow>> {
    const { value = { state: 'none' }, version = 0 } = (await this.#store.get(key)) ?? {};
    return { row: readRow(DiskRow, key, value), version };
  }

  /** Like `list`, for the rows of disks. */
  async listDisks(clusterUid?: string): Promise<ReadonlyMap<string, VersionedRow<DiskRow>>> {
    const rows = await this.#store.list(tableKeys.disks(clusterUid));
    return new Map(
      rows.map(({ key, value, version }) => [key, { row: readRow(DiskRow, key, value), version }]),
    );
  }

  /**
   * Like `allow`, for the calls that create the volume of the machine's slot. Also returns false if the machine's launch row has
   * changed, so that a machine which has been torn down creates nothing.
   */
  allowDisk(
    machine: MachineToken,
    versions: { disk: number; launch: number },
    row: DiskRow & { state: 'creating' },
  ): Promise<boolean> {
    return this.#store.commit([
      put(tableKeys.disk(machine), versions.disk, row),
      { key: tableKeys.launch(machine), expectedVersion: versions.launch },
      ...whileOpen(machine),
    ]);
  }

  /** Whether the launches of this cluster, or of the whole deployment, are blocked. */
  async isClosed(clusterUid?: string): Promise<boolean> {
    const closed = await Promise.all([
      this.#store.get(tableKeys.closed(clusterUid)),
      this.#store.get(tableKeys.closed()),
    ]);
    return closed.some((row) => row !== undefined);
  }

  /** Blocks new launches for good, in one cluster, or in the whole deployment. Returns the time of the first such call. */
  async close(clusterUid: string | undefined, nowMs: number): Promise<number> {
    const key = tableKeys.closed(clusterUid);
    if (await this.#store.commit([{ key, expectedVersion: 0, put: { atMs: nowMs } }])) return nowMs;
    return ClosedRow.safeParse((await this.#store.get(key))?.value).data?.atMs ?? nowMs;
  }

  /** The control API's clusters. A closed one stays in the list until the control API has deleted it. */
  async clusters(): Promise<{ name: string; uid: string; format: number }[]> {
    const rows = await listNameRows(this.#store);
    return rows.map((row) => ({ name: row.key.slice(tableKeys.names.length), ...readNameRow(row) }));
  }

  /** The control API's clusters, without the closed ones. */
  async openClusters(): Promise<{ name: string; uid: string; format: number }[]> {
    const open = [];
    for (const cluster of await this.clusters()) {
      if (!(await this.isClosed(cluster.uid))) open.push(cluster);
    }
    return open;
  }

  /** Writes the machine and the time into its final row. */
  async noteEnd(machine: MachineToken, atMs: number): Promise<void> {
    const key = tableKeys.launch(machine);
    const { row, version = 0 } = (await this.read(key)) ?? {};
    const isFinal = row?.state === 'gone' || row?.state === 'called-off' || row?.state === 'refused';
    if (isFinal && row.end === undefined) await this.change(key, version, { ...row, end: { machine, atMs } });
  }

  /** The machines whose rows `discard` would delete. */
  async ended(clusterUid: string, nowMs: number): Promise<MachineToken[]> {
    return [...(await this.list(clusterUid)).values()].flatMap(({ row }) => longEnded(row, nowMs) ?? []);
  }

  /** Deletes the row of a machine that the control API has forgotten, unless a call for it may still run. */
  async discard(machine: MachineToken, nowMs: number): Promise<void> {
    const key = tableKeys.launch(machine);
    const current = await this.read(key);
    if (current && longEnded(current.row, nowMs)) await this.remove(new Map([[key, current]]));
  }

  /** Deletes rows after a teardown. Keeps rows that have changed since they were read. */
  async remove(rows: ReadonlyMap<string, VersionedRow<unknown>>): Promise<void> {
    for (const [key, { version }] of rows) {
      await this.#store.commit([{ key, expectedVersion: version, remove: true }]);
    }
  }
}

/** Whether a call of this row may create a volume that EBS does not list yet. Read the time before the listing. */
export function mayStillAppear(
  row: DiskRow,
  listed: readonly { readonly token: string }[],
  nowMs: number,
): boolean {
  if (row.state === 'none' || listed.some(({ token }) => token === row.token)) return false;
  return nowMs < row.untilMs + MARGIN_MS;
}

/** The conditions of a commit that the machine's cluster and the deployment are not closed. */
function whileOpen({ clusterUid }: MachineToken): Write[] {
  return [tableKeys.closed(clusterUid), tableKeys.closed()].map((key) => ({ key, expectedVersion: 0 }));
}

function put(key: string, expectedVersion: number, row: LaunchRow | DiskRow): Write {
  return { key, expectedVersion, put: row as Json };
}

/**
 * Returns the row that teardown writes to block new calls. It keeps `untilMs`, because a call in flight may
 * create an instance until then.
 */
export function ended(row: LaunchRow | undefined): LaunchRow {
  switch (row?.state) {
    case undefined:
    case 'not-made':
      return { state: 'called-off' };
    case 'launching':
      return { state: 'ending', untilMs: row.untilMs };
    case 'launched':
      return { state: 'ending', untilMs: row.untilMs, instanceId: row.instanceId };
    case 'called-off':
    case 'refused':
    case 'ending':
    case 'gone':
      return row;
  }
}

/**
 * Whether a token has no live instance and can never get one. List its instances (`seen`) after reading the
 * row. EC2 guarantees at most one instance per token.
 */
export function isProvenGone(
  row: LaunchRow,
  seen: readonly { readonly terminated: boolean }[],
  nowMs: number,
): boolean {
  if (seen.length > 0) return seen.every(({ terminated }) => terminated);
  if (row.state === 'called-off' || row.state === 'refused' || row.state === 'gone') return true;
  // An empty list is proof only after all calls have finished and EC2's listings have caught up.
  return row.state === 'ending' && nowMs >= row.untilMs + MARGIN_MS;
}
