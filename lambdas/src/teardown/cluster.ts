/**
 * Tears down clusters or the whole deployment, including instances that the table does not know. Blocks
 * new launches, terminates the instances, then polls until nothing is left.
 */
import type { TeardownAnswer } from '@skep/contract';
import { mapLimit, sleep } from '@skep/host/timing';
import { isEnding, type NetworkInterfaces } from '../ec2/instances.ts';
import type { VersionedRow } from '../launches/agreement.ts';
import { type DiskTeardownComponents, deleteDisks } from './disks.ts';
import { concludeLaunch, endLaunch } from './launch-end.ts';
import { POLL_MS, type TeardownComponents } from './machines.ts';

export interface ClusterTeardownComponents extends TeardownComponents, DiskTeardownComponents {
  readonly interfaces: NetworkInterfaces;
}

const MAX_CONCURRENCY = 16;

export class ClusterTeardown {
  readonly #components: ClusterTeardownComponents;

  constructor(components: ClusterTeardownComponents) {
    this.#components = components;
  }

  /**
   * Ends one cluster, or without `clusterUid` all that exist now. Later clusters can still launch their machines.
   * Waits up to `waitMs` for completion. Idempotent.
   */
  async end(clusterUid: string | undefined, waitMs: number, keepDisks = false): Promise<TeardownAnswer> {
    return this.#endAll(clusterUid === undefined ? await this.#allUids() : [clusterUid], waitMs, keepDisks);
  }

  /** Like `end` for the cluster with this name. Rejects if there is none. */
  async endNamed(name: string, waitMs: number, keepDisks = false): Promise<TeardownAnswer> {
    const clusters = await this.#components.agreements.clusters();
    const found = clusters.find((each) => each.name === name);
    if (found !== undefined) return this.end(found.uid, waitMs, keepDisks);
    const names = clusters.map((each) => each.name).join(', ') || 'none';
    throw new Error(
      `There is no cluster ${name}, so this call deleted nothing. Existing clusters: ${names}.`,
    );
  }

  /** Like `end` for all clusters, but no machine can ever be launched again. */
  endDeployment(waitMs: number, keepDisks = false): Promise<TeardownAnswer> {
    return this.#endAll([undefined], waitMs, keepDisks);
  }

  /** Includes the clusters that an earlier call has closed, if they still have launches, disks or instances. */
  async #allUids(): Promise<string[]> {
    const { agreements, instances } = this.#components;
    const open = (await agreements.openClusters()).map(({ uid }) => uid);
    const keys = [...(await agreements.list()).keys(), ...(await agreements.listDisks()).keys()];
    const withRows = keys.map((key) => key.split('/')[1]!);
    const withInstances = (await instances.list({})).flatMap(({ machine }) => machine?.clusterUid ?? []);
    return [...new Set([...open, ...withRows, ...withInstances])];
  }

  /** Here and below, an undefined uid stands for the whole deployment. */
  async #endAll(
    uids: readonly (string | undefined)[],
    waitMs: number,
    keepDisks: boolean,
  ): Promise<TeardownAnswer> {
    const { clock, agreements } = this.#components;
    const deadlineMs = clock.now() + waitMs;
    for (const uid of uids) await agreements.close(uid, keepDisks);
    for (;;) {
      const left: string[] = [];
      for (const uid of uids) left.push(...(await this.#endOnce(uid)));
      if (left.length === 0) {
        for (const uid of uids) await agreements.remove(await agreements.list(uid));
        return { state: 'gone', left, gone: [], ...(keepDisks && { kept: await this.#describeDisks(uids) }) };
      }
      if (clock.now() + POLL_MS > deadlineMs) return { state: 'ending', left, gone: [] };
      await sleep(clock, POLL_MS);
    }
  }

  /** Runs one teardown pass and returns a description of each remaining resource. */
  async #endOnce(clusterUid: string | undefined): Promise<string[]> {
    const { instances } = this.#components;
    // Block launches before listing. If the list misses a new instance, its launch row makes teardown wait.
    const rows = await this.#endLaunches(clusterUid);
    const living = await instances.list(clusterUid === undefined ? {} : { clusterUid });
    const toEnd = living.filter((instance) => !isEnding(instance)).map(({ instanceId }) => instanceId);
    const errors = toEnd.length === 0 ? [] : await instances.terminate(toEnd);
    const open = await this.#openLaunches(rows);
    const left = [
      ...living.map(
        ({ instanceId, state }) =>
          errors.find((each) => each.startsWith(instanceId)) ?? `${instanceId} is ${state}`,
      ),
      ...open.map((token) => `the launch with token ${token.slice(0, 8)} may still succeed`),
    ];
    if (left.length > 0) return left;
    // Terminating an instance deletes its interface and detaches its volume, so these come last.
    const keepsDisks = await this.#components.agreements.keepsDisks(clusterUid);
    const disks = keepsDisks ? [] : await deleteDisks(this.#components, clusterUid);
    return [...disks, ...(await this.#endInterfaces(clusterUid))];
  }

  async #describeDisks(uids: readonly (string | undefined)[]): Promise<string[]> {
    const found = await Promise.all(uids.map((clusterUid) => this.#components.volumes.list({ clusterUid })));
    return found.flat().map(({ volumeId, slot }) => `${volumeId} (${slot})`);
  }

  async #endLaunches(clusterUid: string | undefined): Promise<ReadonlyMap<string, VersionedRow>> {
    const { agreements } = this.#components;
    const keys = [...(await agreements.list(clusterUid)).keys()];
    const ends = await mapLimit(keys, MAX_CONCURRENCY, (key) => endLaunch(agreements, key));
    return new Map(keys.map((key, index) => [key, ends[index]!]));
  }

  /** Returns the tokens that may still have an instance. */
  async #openLaunches(rows: ReadonlyMap<string, VersionedRow>): Promise<string[]> {
    const open = [...rows].filter(([, { row }]) => row.state === 'ending');
    const tokenOf = (key: string) => key.slice(key.lastIndexOf('/') + 1);
    const found = await this.#components.instances.find(open.map(([key]) => ({ token: tokenOf(key) })));
    const outcomes = await mapLimit(open, MAX_CONCURRENCY, async ([key, current]) => {
      const token = tokenOf(key);
      const own = found.filter(({ machine }) => machine?.token === token);
      return (await concludeLaunch(this.#components, key, current, own)) ? [] : [token];
    });
    return outcomes.flat();
  }

  async #endInterfaces(clusterUid: string | undefined): Promise<string[]> {
    const { interfaces } = this.#components;
    const found = await interfaces.list(clusterUid);
    const left = await mapLimit(found, MAX_CONCURRENCY, ({ networkInterfaceId, inUse }) =>
      inUse ? Promise.resolve(`${networkInterfaceId} is in use`) : interfaces.delete(networkInterfaceId),
    );
    return left.filter((each) => each !== undefined);
  }
}
