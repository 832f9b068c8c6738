/** Gives nodes other disks. decisions/restore.ts has the steps. */

import type { Disk, DiskPreparation, NewRestore, RestorePlan, RestoreSource } from '@skep/contract';
import { defined, messageOf } from '@skep/contract/unknown-values';
import type { Liveness } from '../agents/liveness.ts';
import { judgedNodes } from '../agents/node-views.ts';
import { allocate } from '../clusters/allocate.ts';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import type { Clusters } from '../clusters/clusters.ts';
import { asRequest, type Disks } from '../clusters/disks.ts';
import type { Secrets } from '../clusters/secrets.ts';
import { decideWaiting } from '../decisions/healing/machine-life.ts';
import { withCurrentSpec } from '../decisions/nodes/differences.ts';
import {
  assignmentOf,
  decideRestore,
  decideRestored,
  slotsToStop,
  stoppedRestore,
} from '../decisions/requests/restore.ts';
import { planRestore } from '../decisions/requests/restore-plan.ts';
import { policyOf, templateOf } from '../decisions/state/groups.ts';
import { ProblemError } from '../decisions/state/problem-error.ts';
import type { PendingRestore } from '../decisions/state/rows.ts';
import type { Launcher, SlotPlace } from '../ports/launcher.ts';
import type { Healing } from './healing.ts';

export interface RestoresComponents {
  readonly clusters: Clusters;
  readonly disks: Disks;
  readonly launcher: Launcher;
  readonly healing: Healing;
  readonly liveness: Liveness;
  readonly secrets: Secrets;
}

type PlannedNode = RestorePlan['nodes'][number];

export class Restores {
  readonly #components: RestoresComponents;

  constructor(components: RestoresComponents) {
    this.#components = components;
  }

  /** The snapshots of the deployment or of one cluster, oldest first. Rejects with ProblemError `disks-unavailable`. */
  async snapshots(cluster?: string): Promise<RestoreSource[]> {
    const found = await asRequest(
      async () => (await this.#components.launcher.restorer?.snapshots?.()) ?? [],
    );
    return found
      .filter((snapshot) => snapshot.cluster === (cluster ?? snapshot.cluster))
      .sort((one, other) => one.takenAtMs! - other.takenAtMs!);
  }

  /** Resolves when each node has its new generation. Rejects with ProblemError, and all nodes are then as they were. */
  async request(record: ClusterRecord, request: NewRestore, isDryRun: boolean): Promise<RestorePlan> {
    const { clusters, disks, secrets } = this.#components;
    const all = await disks.list();
    const plan = await this.#plan(record, request, all);
    const slots = plan.nodes.map(({ slot }) => withCurrentSpec(record, record.slots.get(slot)!));
    const templates = new Map(slots.map((slot) => [slot.group, { template: templateOf(record, slot) }]));
    await secrets.check(
      record.about.name,
      templates,
      () => slots.map(({ slot }) => slot),
      async () => undefined,
    );
    if (isDryRun) return plan;

    const bySlot = new Map<string, Omit<PendingRestore, 'batch'>>();
    const places = new Map<string, SlotPlace>();
    for (const node of plan.nodes) places.set(node.slot, await this.#placeOf(record, node, all));
    const nodes = await this.#withDisks(record, plan.nodes, places);
    for (const { slot, source, disk, replaces, leavesZone } of nodes) {
      const isForced = request.force ?? false;
      // Only a disk that Skep has set aside itself can be known as empty. A copy may have the tags of its original.
      const isUnused = all.some(
        ({ id, assignment, mayHaveData }) => id === disk && assignment && !mayHaveData,
      );
      const isEmpty = source === undefined || isUnused;
      const stops = isEmpty && !request.start ? undefined : !request.start;
      bySlot.set(slot, {
        id: disk!,
        isEmpty,
        replaces,
        addresses: places.get(slot)!,
        isForced,
        ...defined({ leavesZone, isStopped: stops }),
      });
    }
    await clusters.transact(record, (state) => decideRestore(state, bySlot));
    await this.#stopNodes(record);
    return { ...plan, nodes };
  }

  async #plan(record: ClusterRecord, request: NewRestore, disks: readonly Disk[]): Promise<RestorePlan> {
    const { clusters, launcher, liveness } = this.#components;
    const { restorer, zones } = launcher;
    if (restorer === undefined) {
      const detail =
        'Only AWS and Kubernetes can give a node another disk. Here, restore its files with `skep cp --replace`.';
      throw new ProblemError({ code: 'bad-request', detail });
    }
    const sources = await asRequest(() => restorer.sources(request.nodes.flatMap(({ from }) => from ?? [])));
    const zoneOf = (host: string | undefined) => (host === undefined ? undefined : launcher.zoneOf?.(host));
    const judged = judgedNodes(record, liveness, clusters.now());
    const plan = planRestore(record, { request, judged, sources, disks, zones, zoneOf });
    if ('refusal' in plan) throw new ProblemError(plan.refusal);
    return plan;
  }

  async #placeOf(
    record: ClusterRecord,
    { slot, disk, zone }: PlannedNode,
    all: readonly Disk[],
  ): Promise<SlotPlace> {
    const { role, group, addresses } = record.slots.get(slot)!;
    if (zone === undefined || zone === this.#components.launcher.zoneOf!(addresses.listen.host!))
      return addresses;
    // A node that returns to an earlier disk gets the address that it had there.
    const { address } = all.find(({ id }) => id === disk) ?? {};
    const wish = { role, group, groupHosts: [], disk: defined({ zone, address }) };
    const [place] = await allocate(this.#components, [wish], record.about, record.uid, all);
    return place!;
  }

  /** Creates the disks that do not exist yet. */
  async #withDisks(
    record: ClusterRecord,
    nodes: readonly PlannedNode[],
    places: ReadonlyMap<string, SlotPlace>,
  ): Promise<PlannedNode[]> {
    const orders = nodes
      .filter(({ disk }) => disk === undefined)
      .map(({ slot, source, zone }): DiskPreparation => {
        const sizeGiB = Math.max(source?.sizeGiB ?? 0, policyOf(record, record.slots.get(slot)!).diskGiB);
        const { host } = places.get(slot)!.listen;
        return defined({
          clusterUid: record.uid,
          cluster: record.about.name,
          slot,
          host,
          snapshot: source?.id,
          zone,
          sizeGiB,
        });
      });
    const ids = (await asRequest(() => this.#components.launcher.restorer!.prepare(orders))).values();
    return nodes.map((node) => ({ ...node, disk: node.disk ?? ids.next().value! }));
  }

  async #stopNodes(record: ClusterRecord): Promise<void> {
    for (const slot of slotsToStop(record)) await this.#components.healing.stopForRestore(record, slot);
  }

  /** Whether `advance` has something to do. */
  hasWork(record: ClusterRecord): boolean {
    return slotsToStop(record).length + stoppedRestore(record).length > 0;
  }

  /** Performs the steps that are due. If the runner fails, it shows that on the nodes, and rejects. */
  async advance(record: ClusterRecord): Promise<void> {
    const { clusters, launcher } = this.#components;
    await this.#stopNodes(record);
    const rows = stoppedRestore(record);
    if (rows.length === 0) return;
    try {
      await launcher.restorer!.assign(rows.map((row) => assignmentOf(record, row)));
    } catch (error) {
      const reason = `The runner has not recorded the new disks yet. ${messageOf(error)}`;
      for (const { slot } of rows)
        await clusters.transact(record, (state) => decideWaiting(state, slot, reason));
      throw error;
    }
    await clusters.transact(record, (state, now) => decideRestored(state, rows, now));
  }
}
