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
 */
import { type MachineToken, Revision, tableKeys } from '@skep/contract';
import type { Json, Store, Write } from '@skep/control-api';
import * as z from 'zod';

/** Launch parameters fixed at the first call. EC2 rejects a retry that has different parameters. */
export const FrozenParameters = z.object({
  launchTemplateId: z.string(),
  launchTemplateVersion: z.string(),
  revision: Revision,
  /** The places for the instance, best first. A machine with a given address has exactly one. */
  pools: z.array(z.object({ subnetId: z.string(), instanceType: z.string().optional() })).min(1),
  /** Whether a machine without a given address is a Spot instance. For the others, the launch template decides that. */
  isSpot: z.boolean().optional(),
  /** Set if RunInstances launches a machine without a given address, because the account denies EC2 Fleet. */
  withoutFleet: z.literal(true).optional(),
  expiresAt: z.string().optional(),
  stack: z.string().optional(),
  /** Hex digest. The user data itself contains secrets and is not stored. */
  userDataSha256: z.string(),
});
export type FrozenParameters = z.infer<typeof FrozenParameters>;

/** Deadline of all permitted launch calls, in milliseconds since the epoch. */
const untilMs = z.number();
const instanceId = z.string();

export const LaunchRow = z.discriminatedUnion('state', [
  z.object({ state: z.literal('launching'), untilMs, frozen: FrozenParameters }),
  z.object({ state: z.literal('launched'), untilMs, instanceId, revision: Revision }),
  /** EC2 rejected every call and none is in flight, so a retry may use new parameters. */
  z.object({ state: z.literal('not-made') }),
  /** EC2 Fleet would repeat its refusal for this token forever, so only a new attempt can succeed. */
  z.object({ state: z.literal('refused'), message: z.string() }),
  z.object({ state: z.literal('called-off') }),
  z.object({ state: z.literal('ending'), untilMs, instanceId: instanceId.optional() }),
  z.object({ state: z.literal('gone'), instanceId: instanceId.optional() }),
]);
export type LaunchRow = z.infer<typeof LaunchRow>;

const NameRow = z.object({ uid: z.string() });

/** A launch row and its version, for compare-and-set. */
export interface VersionedRow {
  readonly row: LaunchRow;
  readonly version: number;
}

/** Safety margin for EC2's listing delay, clock skew and aborted calls that still take effect. */
export const MARGIN_MS = 30_000;

/** Reads and writes launch rows. Methods throw `StoreError`, or `ZodError` for a malformed row. */
export class LaunchAgreements {
  readonly #store: Store;

  constructor({ store }: { store: Store }) {
    this.#store = store;
  }

  /** `key` is `tableKeys.launch(machine)`. */
  async read(key: string): Promise<VersionedRow | undefined> {
    const row = await this.#store.get(key);
    return row && { row: LaunchRow.parse(row.value), version: row.version };
  }

  /** Returns the rows of one cluster, or of the whole deployment, by key. */
  async list(clusterUid?: string): Promise<ReadonlyMap<string, VersionedRow>> {
    const rows = await this.#store.list(tableKeys.launches(clusterUid));
    return new Map(rows.map(({ key, value, version }) => [key, { row: LaunchRow.parse(value), version }]));
  }

  /** Returns false on a version conflict. */
  change(key: string, version: number, row: LaunchRow): Promise<boolean> {
    return this.#store.commit([put(key, version, row)]);
  }

  /**
   * Permits launch calls until `row.untilMs`. Returns false on a version conflict, or if the cluster or
   * deployment is closed. The check and the write are one commit, so teardown cannot miss a launch.
   */
  allow(machine: MachineToken, version: number, row: LaunchRow & { state: 'launching' }): Promise<boolean> {
    return this.#store.commit([
      put(tableKeys.launch(machine), version, row),
      { key: tableKeys.closed(machine.clusterUid), expectedVersion: 0 },
      { key: tableKeys.closed(), expectedVersion: 0 },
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

  /** Blocks new launches for good, in one cluster, or in the whole deployment. */
  async close(clusterUid?: string): Promise<void> {
    const key = tableKeys.closed(clusterUid);
    // A conflict means that it is already closed.
    await this.#store.commit([{ key, expectedVersion: 0, put: { closed: true } }]);
  }

  /** The control API's clusters. A closed one stays in the list until the control API has deleted it. */
  async clusters(): Promise<{ name: string; uid: string }[]> {
    const rows = await this.#store.list(tableKeys.names);
    return rows.map(({ key, value }) => ({
      name: key.slice(tableKeys.names.length),
      ...NameRow.parse(value),
    }));
  }

  /** The control API's clusters, without the closed ones. */
  async openClusters(): Promise<{ name: string; uid: string }[]> {
    const open = [];
    for (const cluster of await this.clusters()) {
      if (!(await this.isClosed(cluster.uid))) open.push(cluster);
    }
    return open;
  }

  /** Deletes rows after a teardown. Keeps rows that have changed since they were read. */
  async remove(rows: ReadonlyMap<string, VersionedRow>): Promise<void> {
    for (const [key, { version }] of rows) {
      await this.#store.commit([{ key, expectedVersion: version, remove: true }]);
    }
  }
}

function put(key: string, expectedVersion: number, row: LaunchRow): Write {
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
    case 'called-off':
      return { state: 'called-off' };
    case 'launching':
      return { state: 'ending', untilMs: row.untilMs };
    case 'launched':
      return { state: 'ending', untilMs: row.untilMs, instanceId: row.instanceId };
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
