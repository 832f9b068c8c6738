/**
 * Joins the runner's record of disks with the clusters in the store. The store may be lost or outdated, so a machine that it
 * does not list may still hold a user's data. Such an unknown machine runs until the user applies a spec, or deletes the cluster.
 */

import {
  type Approved,
  approveDataLoss,
  type Consent,
  currentDisks,
  DataLossRefused,
  type Disk,
  type DiskPlan,
  type DiskSituation,
  deleteDisks,
  describeCandidates,
  inNodeOrder,
  planDisks,
  prefixOf,
  rulesOf,
  UnreadableData,
} from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import type { Clock } from '@skep/host';
import { KeyedQueue, sleep } from '@skep/host/timing';
import { isTracked } from '../decisions/healing/machine-life.ts';
import { decideDiskDeleted } from '../decisions/nodes/disks.ts';
import { hasRunningMembers } from '../decisions/nodes/membership.ts';
import { openRestores } from '../decisions/state/intent.ts';
import { ProblemError } from '../decisions/state/problem-error.ts';
import type { AboutRow } from '../decisions/state/rows.ts';
import type { Launcher, LauncherDisks, MachineRef } from '../ports/launcher.ts';
import type { ClusterRecord } from './cluster-record.ts';
import type { Clusters } from './clusters.ts';

export interface DisksComponents {
  readonly clock: Clock;
  readonly clusters: Clusters;
  readonly launcher: Launcher;
}

/** The store lacks the `stopGracePeriod` of an unknown machine. Its agent knows that time, and usually exits much earlier. */
const UNKNOWN_STOP_MS = 600_000;
/** For this long after the end of its machine, a runner may still list a disk as in use. */
const RELEASE_MS = 60_000;
const POLL_MS = 1_000;

const noDisks: LauncherDisks = {
  list: async () => [],
  delete: async () => undefined,
  setAside: async () => undefined,
};

/** The methods reject with ProblemError `disks-unavailable` if the runner fails, and those that delete with `DataLossRefused`. */
export class Disks {
  readonly #components: DisksComponents;
  readonly #store: LauncherDisks;
  readonly #onError: (message: string) => void;
  /** By cluster name: the stops and deletions for which a launch must wait. */
  readonly #queue = new KeyedQueue();
  /** The disks on unknown machines, in the latest listing. */
  #unknown: readonly Disk[] = [];

  constructor(components: DisksComponents, { onError }: { onError: (message: string) => void }) {
    this.#components = components;
    this.#store = components.launcher.disks ?? noDisks;
    this.#onError = onError;
  }

  /** The number of unknown machines in the latest listing. */
  get unknownCount(): number {
    return this.#unknown.length;
  }

  /** The slots of a cluster that had unknown machines in the latest listing. */
  unlistedSlots(cluster: string): string[] {
    return inNodeOrder(this.#unknown.filter((disk) => disk.cluster === cluster)).map(({ slot }) => slot);
  }

  /** All disks of the deployment, or those of one cluster, in the order of their nodes. */
  async list(cluster?: string): Promise<Disk[]> {
    const { disks } = await asRequest(() => this.#look());
    return inNodeOrder(disks.filter((disk) => disk.cluster === (cluster ?? disk.cluster)));
  }

  /** The machines that have a disk, but that the store does not list. */
  async unknownMachines(cluster?: string): Promise<MachineRef[]> {
    const { unknown } = await asRequest(() => this.#look());
    return [...unknown].flatMap(([disk, machine]) =>
      disk.cluster === (cluster ?? disk.cluster) ? machine : [],
    );
  }

  async #look(): Promise<{ disks: Disk[]; unknown: Map<Disk, MachineRef> }> {
    const { clusters, launcher } = this.#components;
    const listed = await this.#store.list();
    const living = listed.some(({ machine }) => machine) ? await launcher.list() : [];
    const machines = new Map(living.map(({ name, machine }) => [name, machine]));
    const byNode = Map.groupBy(currentDisks(listed), ({ cluster, slot }) => `${cluster}/${slot}`);
    const awaited = new Set(clusters.all().flatMap((record) => openRestores(record).map(({ id }) => id)));
    const unknown = new Map<Disk, MachineRef>();
    const disks = listed.map((disk): Disk => {
      const record = clusters.byName(disk.cluster);
      if (awaited.has(disk.id) && disk.state === 'unused') return { ...disk, state: 'in-use' };
      // Skep has ended the machine of a replaced disk, or the operator has given up on it.
      if (disk.assignment !== undefined) return disk;
      const machine = machines.get(disk.machine ?? '');
      if (machine && !(record?.uid === machine.clusterUid && isTracked(record, machine))) {
        unknown.set(disk, machine);
        return { ...disk, state: 'unknown-machine' };
      }
      // A node also uses its disk between two machines. One with two disks uses neither, until the user has deleted one.
      const isOnly = byNode.get(`${disk.cluster}/${disk.slot}`)?.length === 1;
      const hasNode = record?.slots.has(disk.slot) && record.disks.has(disk.slot);
      return disk.state === 'unused' && isOnly && hasNode ? { ...disk, state: 'in-use' } : disk;
    });
    this.#unknown = [...unknown.keys()];
    return { disks, unknown };
  }

  /**
   * Plans which of the new slots get earlier disks. `all` is the result of `list`. Throws ProblemError `disk-conflict` if one cannot,
   * or if the plan has a risk that `accepts` refuses.
   */
  plan(
    all: readonly Disk[],
    { spec, add, joining, project }: Pick<DiskSituation, 'spec' | 'add' | 'joining' | 'project'>,
    accepts: (parameter: Consent) => boolean,
  ): DiskPlan {
    const { clusters, launcher } = this.#components;
    const record = clusters.byName(spec.name);
    const planned = planDisks({
      spec,
      project,
      add,
      joining,
      inTurn: all
        .map(({ slot }) => slot)
        .filter((slot) => record && hasRunningMembers(record, prefixOf(slot))),
      isNewCluster: record === undefined,
      runningProject: record?.about.project,
      // A slot that is leaving still has its machine, but it returns only after that has ended.
      disks: all
        .filter(({ cluster }) => cluster === spec.name)
        .map((disk) =>
          disk.state === 'in-use' && add.includes(disk.slot) && record?.slots.has(disk.slot)
            ? { ...disk, state: 'unused' }
            : disk,
        ),
      zones: launcher.zones,
      nowMs: clusters.now(),
    });
    if ('refusal' in planned) throw conflict(planned.refusal);
    const risk = planned.risks.find(({ parameter }) => !accepts(parameter));
    if (risk !== undefined) throw conflict(`${risk.text} To accept that, set ${risk.parameter} to true.`);
    return planned;
  }

  /** Call this before a program can write to its disk. */
  async markUsed(cluster: string, slot: string): Promise<void> {
    await asRequest(async () => this.#store.markUsed?.({ cluster, slot }));
  }

  /** Resolves when the stops and deletions that have begun for this cluster's name are over. */
  settled(cluster: string): Promise<void> {
    return this.#queue.run(cluster, async () => undefined);
  }

  /**
   * Stops the unknown machines in the background, so that the cluster's nodes can have their disks. In a group with running
   * members, the scheduler takes them one at a time instead.
   */
  takeBack(cluster: string): void {
    const record = this.#components.clusters.byName(cluster);
    const isDue = (slot: string) => !record || !hasRunningMembers(record, prefixOf(slot));
    this.#inBackground(cluster, () => this.#stopUnknown(cluster, true, isDue));
  }

  /** Resolves when the slot's unknown machine has ended. */
  async takeBackNode(cluster: string, slot: string): Promise<void> {
    await this.#queue.run(cluster, () => this.#stopUnknown(cluster, true, (each) => each === slot));
    await this.list(cluster);
  }

  /** The last step of a cluster's deletion. Call it when the launcher has forgotten the cluster. */
  end(about: AboutRow): Promise<void> {
    const { name, uid, deletesDisksAtMs } = about;
    // A rehearsal deletes only the disks that it has created. With an outdated store, a lasting cluster may have had its name since.
    const requestedAtMs = rulesOf(about).deletesDisks ? -Infinity : deletesDisksAtMs;
    return this.#queue.run(name, () => this.#end(name, uid, requestedAtMs));
  }

  /** Like `end`, in the background, for a name that the store does not list. */
  endUnlisted(cluster: string, deletesDisks: boolean): void {
    const requestedAtMs = deletesDisks ? this.#components.clusters.now() : undefined;
    this.#inBackground(cluster, () => this.#end(cluster, undefined, requestedAtMs));
  }

  /** An outdated store may repeat a deletion. So that spares the disks which other clusters have created after the request. */
  async #end(cluster: string, uid: string | undefined, requestedAtMs: number | undefined): Promise<void> {
    const { clock } = this.#components;
    await this.#stopUnknown(cluster, false);
    if (requestedAtMs === undefined) return;
    for (const endMs = clock.now() + RELEASE_MS; ; await sleep(clock, POLL_MS)) {
      const disks = (await this.#store.list({ cluster })).filter(
        ({ createdBy, createdAtMs }) => createdBy === uid || createdAtMs <= requestedAtMs,
      );
      const free = disks.filter(({ state }) => state !== 'in-use');
      await deleteDisks(this.#store, free, { isRequested: true });
      if (free.length === disks.length) return;
      if (clock.now() >= endMs)
        return this.#onError(`some disks of ${cluster} stay, because they are in use`);
    }
  }

  async #stopUnknown(cluster: string, needsProof: boolean, isDue = (_slot: string) => true): Promise<void> {
    const { clusters, launcher } = this.#components;
    const { due: machines = [], spared = [] } = Object.groupBy(
      await this.unknownMachines(cluster),
      ({ slot }) => (isDue(slot) ? 'due' : 'spared'),
    );
    await Promise.all(
      machines.map((machine) => launcher.stop(machine, { graceMs: UNKNOWN_STOP_MS, needsProof })),
    );
    for (const uid of new Set(machines.map(({ clusterUid }) => clusterUid)))
      if (clusters.byName(cluster)?.uid !== uid && spared.every(({ clusterUid }) => clusterUid !== uid))
        await launcher.forget(uid);
  }

  /** After a failure, the machines stay unknown. The status then shows them, and the user can repeat the request. */
  #inBackground(cluster: string, work: () => Promise<void>): void {
    this.#queue.run(cluster, work).catch((error) => {
      this.#onError(`could not free the disks of ${cluster}: ${messageOf(error)}`);
    });
  }

  /** Deletes the disk that the user has named. Rejects with ProblemError `not-found`. */
  async delete(id: string): Promise<Disk> {
    const { clusters } = this.#components;
    const named = async () => (await this.list()).filter((disk) => disk.id === id);
    const [disk] = await named();
    if (disk === undefined)
      throw new ProblemError({ code: 'not-found', detail: `There is no disk ${id}. See \`skep disks\`.` });
    const { cluster, slot } = disk;
    await this.#queue.run(cluster, async () => {
      // Look again, because a launch may have taken the disk before this had its turn.
      await asRequest(async () => deleteDisks(this.#store, await named(), { isRequested: true }));
      const record = clusters.byName(cluster);
      const hasAnother = currentDisks(await this.list(cluster)).some(
        (each) => each.slot === slot && each.id !== id,
      );
      if (record && !hasAnother) await clusters.transact(record, (state) => decideDiskDeleted(state, slot));
    });
    return { ...disk, state: 'deleting' };
  }

  /** Approves the user's request to give a node an empty disk. Returns the disk that it has now, unless that is lost. */
  async approveEmptying(
    record: ClusterRecord,
    slot: string,
  ): Promise<readonly Approved<Pick<Disk, 'id' | 'slot'>>[]> {
    const disks = currentDisks(await this.list(record.about.name)).filter((disk) => disk.slot === slot);
    if (disks.length > 1) throw conflict(describeCandidates(disks));
    // The node's own machine ends before the deletion.
    const targets = disks.map(({ state, ...disk }) => (state === 'in-use' ? disk : { ...disk, state }));
    return approveDataLoss(targets, { isRequested: true });
  }

  /** Keeps the node's disk, but hides it from the node's next machine. Call it when the node has no machine. */
  async setAside(node: Pick<Disk, 'cluster' | 'slot'>): Promise<void> {
    for (const disk of currentDisks(await this.#store.list(node))) await this.#store.setAside(disk);
  }

  /** Performs the deletion that `approveEmptying` has approved. Call it when the node's machine has ended. */
  async deleteApproved(node: Pick<Disk, 'cluster' | 'slot'>, id: string): Promise<void> {
    const disks = (await this.#store.list(node)).filter((disk) => disk.id === id);
    await deleteDisks(this.#store, disks, { isRequested: true });
  }
}

const conflict = (detail: string) => new ProblemError({ code: 'disk-conflict', detail });

/** Turns a failure of the runner into ProblemError `disks-unavailable`. */
export async function asRequest<T>(call: () => Promise<T>): Promise<T> {
  try {
    return await call();
  } catch (error) {
    if (error instanceof DataLossRefused || error instanceof ProblemError) throw error;
    const detail =
      error instanceof UnreadableData
        ? error.message
        : `The runner has failed with its disks (${messageOf(error)}). Try again.`;
    throw new ProblemError({ code: 'disks-unavailable', detail }, { cause: error });
  }
}
