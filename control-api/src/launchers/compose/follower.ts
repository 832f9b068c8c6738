/**
 * Keeps one cluster in sync with the Compose project that the control API runs in. Creates the cluster once
 * the containers exist, adds and removes nodes when services are scaled, and seeds the content from the first
 * peer.
 */

import { type ApiClient, ApiError, type ClusterView, OTHERS } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import type { Host, Timer } from '@skep/host';
import { toBase64 } from '@skep/host/bytes';
import { createMetainfo, encodeMetainfo } from '@skep/p2p-core/metainfo';
import { type Counts, composeRoles, type Differences, differencesOf, sizeChanges } from './size.ts';

export interface ComposeFollowerComponents {
  readonly host: Host;
  readonly client: ApiClient;
  /** Counts the project's containers for a role, including those that are not nodes yet. */
  readonly count: (role: string) => Promise<number>;
}

export interface ComposeFollowerOptions {
  /** Name of the cluster. */
  readonly cluster: string;
  /** Each file or directory in this directory is seeded as one torrent. */
  readonly contentRoot: string;
  /** The file to seed if `contentRoot` is empty. */
  readonly fallbackContent: string;
  readonly onError: (message: string) => void;
}

const POLL_MS = 1_000;
/** The cluster is created after this many consecutive polls with the same container counts. */
const MIN_STABLE_POLLS = 4;
const SEED_SLOT = 'peer-1';

export class ComposeFollower {
  readonly #components: ComposeFollowerComponents;
  readonly #options: ComposeFollowerOptions;
  #timer: Timer | undefined;
  #stopped = false;
  #differences: Differences = {};
  #seen: Counts | undefined;
  #stablePolls = 0;
  #seeds = false;
  #lastError = '';

  constructor(components: ComposeFollowerComponents, options: ComposeFollowerOptions) {
    this.#components = components;
    this.#options = options;
  }

  start(): void {
    this.#schedule();
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  #schedule(): void {
    if (this.#stopped) return;
    this.#timer = this.#components.host.clock.setTimer(POLL_MS, () => {
      this.#poll()
        .catch((error) => this.#reportError(messageOf(error)))
        .finally(() => this.#schedule());
    });
  }

  /** Reports an error unless it repeats the previous one. */
  #reportError(message: string): void {
    if (message !== this.#lastError) this.#options.onError(message);
    this.#lastError = message;
  }

  async #poll(): Promise<void> {
    const counts = await this.#counts();
    const cluster = await this.#cluster();
    if (cluster === undefined) return this.#create(counts);
    if (cluster.state !== 'active') return;
    await this.#follow(cluster, counts);
    if (!this.#seeds && cluster.nodes.some((node) => node.slot === SEED_SLOT && node.state === 'serving'))
      await this.#seed();
  }

  async #counts(): Promise<Counts> {
    const counts = composeRoles.map(async (role) => [role, await this.#components.count(role)] as const);
    return Object.fromEntries(await Promise.all(counts)) as Counts;
  }

  async #cluster(): Promise<ClusterView | undefined> {
    try {
      return await this.#components.client.getCluster({ params: { cluster: this.#options.cluster } });
    } catch (error) {
      if (error instanceof ApiError && error.status === 404) return undefined;
      throw error;
    }
  }

  async #create(counts: Counts): Promise<void> {
    const isSame = composeRoles.every((role) => counts[role] === this.#seen?.[role]);
    this.#stablePolls = isSame ? this.#stablePolls + 1 : 1;
    this.#seen = counts;
    if (counts.bootstrap === 0 || this.#stablePolls < MIN_STABLE_POLLS) return;
    const { bootstrap, index, peer } = counts;
    await this.#components.client.createCluster({
      query: { owner: 'compose' },
      body: { name: this.#options.cluster, bootstrap, index, peers: peer },
    });
  }

  async #follow({ name, nodes }: ClusterView, counts: Counts): Promise<void> {
    const { client, host } = this.#components;
    const now = host.clock.now();
    this.#differences = differencesOf(this.#differences, counts, nodes, now);
    const { add, remove } = sizeChanges(this.#differences, counts, nodes, now);
    for (const role of add)
      await client.addNode({ params: { cluster: name }, body: { group: role === 'peer' ? OTHERS : role } });
    for (const slot of remove) await client.removeNode({ params: { cluster: name, slot } });
  }

  async #seed(): Promise<void> {
    const { host, client } = this.#components;
    const { cluster, contentRoot, fallbackContent } = this.#options;
    const entries = await host.files.list(contentRoot).catch(() => []);
    const paths =
      entries.length === 0 ? [fallbackContent] : entries.map(({ name }) => `${contentRoot}/${name}`);
    for (const path of paths) {
      const metainfo = await createMetainfo(host, path, { createdBy: 'Skep' });
      try {
        await client.addTorrent({
          params: { cluster },
          body: {
            metainfo: toBase64(encodeMetainfo(metainfo)),
            seeds: [{ slot: SEED_SLOT, contentRoot: path.slice(0, path.lastIndexOf('/')) || '/' }],
            leeches: 'all',
          },
        });
      } catch (error) {
        if (!(error instanceof ApiError && error.problem?.code === 'torrent-exists')) throw error;
      }
    }
    this.#seeds = true;
  }
}
