/**
 * Moves files into clusters and out of them. It starts a seedbox on first use. That seedbox has no DHT and no
 * trackers, and accepts no connections, so it reaches only the peers that the gateway names.
 */

import { isTorrentPeer, type NodeView } from '@skep/contract';
import type { Host } from '@skep/host';
import { fromBase64 } from '@skep/host/bytes';
import { type Backoff, backoffMs, KeyedQueue, sleep } from '@skep/host/timing';
import type { Liveness } from '../agents/liveness.ts';
import { nodeViews } from '../agents/node-views.ts';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import type { Clusters } from '../clusters/clusters.ts';
import { metainfoOf } from '../decisions/nodes/metainfo-parts.ts';
import { decideChangeTorrent } from '../decisions/requests/torrents.ts';
import { isBehindNat } from '../decisions/state/groups.ts';
import { ProblemError } from '../decisions/state/problem-error.ts';
import type { TorrentRow } from '../decisions/state/rows.ts';
import type { UploadArchive } from '../ports/upload-archive.ts';
import { Seedbox } from './seedbox.ts';
import { type ResolvedSource, readMetainfo } from './sources.ts';

interface Watched {
  readonly clusters: Clusters;
  readonly liveness: Liveness;
}

interface Storage {
  readonly archive?: UploadArchive | undefined;
  /** Whether the clusters' rows can outlive the gateway's directory. An upload then lasts only in the archive. */
  readonly losesDisk?: boolean;
}

const TICK_MS = 1_000;
const archiveRetry: Backoff = { firstMs: TICK_MS, maxMs: 60_000 };
/** Max peers that a copy is fetched from. */
const MAX_SOURCES = 20;
/**
 * An import goes to this many peers, and the swarm does the rest. With only one, a peer could block the import by
 * never taking it, or by claiming to have it.
 */
const IMPORT_COPIES = 2;

export class Gateway {
  readonly #host: Host;
  readonly #directory: string;
  readonly #onError: (message: string) => void;
  readonly #queue = new KeyedQueue();
  readonly #storage: Storage;
  /** The torrents that the archive may have. */
  readonly #archived = new Set<string>();
  /** The torrents whose content is being stored or restored. That can take minutes, so the ticks skip them. */
  readonly #transferring = new Set<string>();
  readonly #end = new AbortController();
  #watched!: Watched;
  #opening: Promise<Seedbox> | undefined;
  #ticking: Promise<void> | undefined;

  constructor(host: Host, directory: string, onError: (message: string) => void, storage: Storage = {}) {
    this.#host = host;
    this.#storage = storage;
    this.#directory = directory;
    this.#onError = onError;
  }

  /** Continues the imports and copies of an earlier process. A failure does not affect the clusters. */
  async start(watched: Watched): Promise<void> {
    this.#watched = watched;
    if (await this.#host.files.stat(this.#directory)) await this.seedbox().catch(this.#report);
    void this.#keepUploads();
  }

  seedbox(): Promise<Seedbox> {
    this.#opening ??= Seedbox.open(this.#host, {
      directory: this.#directory,
      defaultFolder: this.#directory,
      network: { listen: { host: '127.0.0.1', port: 0 }, dht: false, acceptsConnections: false },
      onError: this.#onError,
    }).then(
      (seedbox) => {
        this.#ticking = this.#run(seedbox);
        return seedbox;
      },
      (error) => {
        this.#opening = undefined;
        throw error;
      },
    );
    return this.#opening;
  }

  /** Seeds content to the clusters that have its torrent. It keeps its own copy of an upload. */
  async share(record: ClusterRecord, source: ResolvedSource, isUpload: boolean): Promise<void> {
    const seedbox = await this.seedbox();
    const { archive, losesDisk } = this.#storage;
    const { infoHash, name } = source;
    const folder = this.#folderOf(infoHash);
    const store = async () => {
      // A path with the same content must not take the place of a kept copy, because the user may delete it.
      const copies = isUpload || this.#isKept(infoHash);
      await this.#drop(seedbox, infoHash);
      await seedbox.add(source, { folder, copies });
      if (!copies || (losesDisk && archive === undefined)) return;
      this.#archived.add(infoHash);
      await archive?.save(infoHash, `${folder}/${name}`).catch((error: Error) => {
        const detail = `The bucket did not take ${name} (${error.message}). Share the file again.`;
        throw new ProblemError({ code: 'store-unavailable', detail });
      });
      // The row may come from a magnet link. A restore needs the .torrent file to verify the content.
      const row = record.torrents.get(infoHash);
      if (row && metainfoOf(record, row)) await this.#setKept(record, infoHash, true);
    };
    await this.#queue.run(infoHash, () => this.#transfer(infoHash, store));
  }

  /**
   * Starts to fetch a torrent from the peers, unless the gateway has it already. Resolves with undefined while an
   * upload is being stored or restored.
   */
  async copy(record: ClusterRecord, row: TorrentRow): Promise<Seedbox | undefined> {
    const seedbox = await this.seedbox();
    const { infoHash } = row;
    if (this.#transferring.has(infoHash)) return undefined;
    return this.#queue.run(infoHash, async () => {
      if (seedbox.modeOf(infoHash) === 'download' || isSeeded(seedbox, infoHash)) return seedbox;
      if (this.#isKept(infoHash)) return undefined;
      // If an imported path has changed or gone, the peers still have the original.
      await this.#drop(seedbox, infoHash);
      await seedbox.add(this.#sourceOf(record, row), { folder: this.#folderOf(infoHash) });
      return seedbox;
    });
  }

  async close(): Promise<void> {
    this.#end.abort();
    const seedbox = await this.#opening?.catch(() => undefined);
    await this.#ticking;
    await seedbox?.close();
  }

  /** The last round follows the abort, and deletes the data of clusters that ended during the shutdown. */
  async #run(seedbox: Seedbox): Promise<void> {
    const { signal } = this.#end;
    for (let isLast = false; !isLast; ) {
      await sleep(this.#host.clock, TICK_MS, signal).catch(() => undefined);
      isLast = signal.aborted;
      for (const { infoHash } of seedbox.list())
        if (!this.#transferring.has(infoHash))
          await this.#queue.run(infoHash, () => this.#tend(seedbox, infoHash)).catch(this.#report);
    }
  }

  /** Connects a torrent to the peers that it needs now, or deletes it if no cluster has it. */
  async #tend(seedbox: Seedbox, infoHash: string): Promise<void> {
    const { clusters, liveness } = this.#watched;
    const records = this.#clustersWith(infoHash);
    if (records.length === 0) return this.#drop(seedbox, infoHash);
    const torrent = seedbox.running(infoHash);
    if (torrent === undefined) return;
    const isImport = seedbox.modeOf(infoHash) === 'seed';
    const { state, settings } = seedbox.view(infoHash);
    // A finished copy must not act as an extra seed of the cluster.
    if (!isImport && state === 'seeding')
      return void (await seedbox.set(infoHash, { ...settings, stopped: true }));
    for (const record of records) {
      const nodes = nodeViews(record, liveness, clusters.now());
      const reachable = nodes.filter(({ slot }) => !isBehindNat(record, slot));
      const peers = peersToCall(reachable, infoHash, isImport);
      torrent.addPeers(
        peers.flatMap(({ address }) => address ?? []),
        { isFirstHand: true },
      );
    }
  }

  /** Restores the kept uploads that the disk lacks, and deletes those that no cluster has from the archive. */
  async #keepUploads(): Promise<void> {
    const { signal } = this.#end;
    for (let failedRounds = 0; !signal.aborted; ) {
      for (const { torrents } of this.#watched.clusters.all())
        for (const { infoHash, isKept } of torrents.values()) if (isKept) this.#archived.add(infoHash);
      const errors: Error[] = [];
      for (const infoHash of this.#archived) await this.#keep(infoHash).catch((error) => errors.push(error));
      errors.forEach(this.#report);
      failedRounds = errors.length === 0 ? 0 : failedRounds + 1;
      await sleep(this.#host.clock, backoffMs(archiveRetry, failedRounds), signal).catch(() => undefined);
    }
  }

  async #keep(infoHash: string): Promise<void> {
    const seedbox = await this.seedbox();
    if (this.#transferring.has(infoHash) || this.#end.signal.aborted) return;
    await this.#queue.run(infoHash, async () => {
      if (this.#clustersWith(infoHash).length === 0) {
        await this.#transfer(infoHash, async () => this.#storage.archive?.remove(infoHash));
        this.#archived.delete(infoHash);
      } else if (this.#isKept(infoHash) && !isSeeded(seedbox, infoHash)) {
        await this.#transfer(infoHash, () => this.#restore(seedbox, infoHash));
      }
    });
  }

  /** If the content is missing or damaged in the archive too, the torrent no longer counts as kept. */
  async #restore(seedbox: Seedbox, infoHash: string): Promise<void> {
    const record = this.#clustersWith(infoHash).find(({ torrents }) => torrents.get(infoHash)!.isKept)!;
    const source = this.#sourceOf(record, record.torrents.get(infoHash)!);
    const contentRoot = this.#folderOf(infoHash);
    if (seedbox.modeOf(infoHash) !== undefined) await seedbox.remove(infoHash);
    await this.#storage.archive?.restore(infoHash, `${contentRoot}/${source.name}`);
    await seedbox.add({ ...source, contentRoot }, { folder: contentRoot });
    await seedbox
      .running(infoHash)
      ?.waitFor('seeding')
      .catch(() => undefined);
    if (isSeeded(seedbox, infoHash) || this.#end.signal.aborted) return;
    for (const each of this.#clustersWith(infoHash)) await this.#setKept(each, infoHash, undefined);
    this.#onError(`gateway: The kept copy of ${infoHash} is missing or damaged. Share the file again.`);
  }

  async #transfer(infoHash: string, work: () => Promise<void>): Promise<void> {
    this.#transferring.add(infoHash);
    await work().finally(() => this.#transferring.delete(infoHash));
  }

  async #setKept(record: ClusterRecord, infoHash: string, isKept: true | undefined): Promise<void> {
    await this.#watched.clusters.transact(record, (state) =>
      decideChangeTorrent(state, infoHash, () => ({ isKept })),
    );
  }

  #isKept(infoHash: string): boolean {
    return this.#clustersWith(infoHash).some(({ torrents }) => torrents.get(infoHash)!.isKept);
  }

  #clustersWith(infoHash: string): ClusterRecord[] {
    return this.#watched.clusters.all().filter((record) => record.torrents.has(infoHash));
  }

  #sourceOf(record: ClusterRecord, row: TorrentRow): ResolvedSource {
    const { infoHash, name, lengthBytes } = row;
    const file = metainfoOf(record, row);
    const metainfo = file
      ? { ...readMetainfo(this.#host, fromBase64(file)), trackers: [], nodes: [] }
      : undefined;
    return { infoHash, name, lengthBytes, metainfo, magnet: `magnet:?xt=urn:btih:${infoHash}` };
  }

  /** Deletes only the gateway's own data, never an imported path. */
  async #drop(seedbox: Seedbox, infoHash: string): Promise<void> {
    if (seedbox.modeOf(infoHash) !== undefined) await seedbox.remove(infoHash);
    await this.#host.files.remove(this.#folderOf(infoHash));
  }

  #folderOf(infoHash: string): string {
    return `${this.#directory}/content/${infoHash}`;
  }

  readonly #report = (error: Error) => this.#onError(`gateway: ${error.message}`);
}

/** Whether the seedbox has an import, and has found nothing wrong with its files. */
function isSeeded(seedbox: Seedbox, infoHash: string): boolean {
  return seedbox.modeOf(infoHash) === 'seed' && seedbox.view(infoHash).message === undefined;
}

/** Chooses the peers that get an import from the gateway, or that send it a copy. */
export function peersToCall(nodes: readonly NodeView[], infoHash: string, isImport: boolean): NodeView[] {
  const stateOf = (node: NodeView) => node.torrents.find((held) => held.infoHash === infoHash)?.state;
  const active = nodes
    .filter((node) => isTorrentPeer(node.slot) && node.state === 'serving' && !node.silent)
    .filter((node) => ![undefined, 'stopped', 'error'].includes(stateOf(node)));
  const seeds = active.filter((node) => stateOf(node) === 'seeding');
  const leeches = active.filter((node) => stateOf(node) !== 'seeding');
  return isImport
    ? leeches.slice(0, Math.max(0, IMPORT_COPIES - seeds.length))
    : [...seeds, ...leeches].slice(0, MAX_SOURCES);
}
