/**
 * Moves files into clusters and out of them. It starts a seedbox on first use. That seedbox has no DHT and no
 * trackers, and accepts no connections, so it reaches only the peers that the gateway names.
 */
import { isBehindNat, isTorrentPeer, type NodeView } from '@skep/contract';
import type { Host } from '@skep/host';
import { fromBase64 } from '@skep/host/bytes';
import { KeyedQueue, sleep } from '@skep/host/timing';
import type { Liveness } from '../agents/liveness.ts';
import { nodeViews } from '../agents/node-views.ts';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import type { Clusters } from '../clusters/clusters.ts';
import { metainfoOf } from '../decisions/metainfo-parts.ts';
import type { TorrentRow } from '../decisions/rows.ts';
import { Seedbox } from './seedbox.ts';
import { type ResolvedSource, readMetainfo } from './sources.ts';

interface Watched {
  readonly clusters: Clusters;
  readonly liveness: Liveness;
}

const TICK_MS = 1_000;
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
  readonly #end = new AbortController();
  #watched!: Watched;
  #opening: Promise<Seedbox> | undefined;
  #ticking: Promise<void> | undefined;

  constructor(host: Host, directory: string, onError: (message: string) => void) {
    this.#host = host;
    this.#directory = directory;
    this.#onError = onError;
  }

  /** Continues the imports and copies of an earlier process. A failure does not affect the clusters. */
  async start(watched: Watched): Promise<void> {
    this.#watched = watched;
    if (await this.#host.files.stat(this.#directory)) await this.seedbox().catch(this.#report);
  }

  seedbox(): Promise<Seedbox> {
    this.#opening ??= Seedbox.open(this.#host, {
      directory: this.#directory,
      defaultFolder: this.#directory,
      network: { listen: { host: '127.0.0.1', port: 0 }, dht: false, acceptsConnections: false },
      onError: this.#onError,
    }).then((seedbox) => {
      this.#ticking = this.#run(seedbox);
      return seedbox;
    });
    return this.#opening;
  }

  /** Seeds content to the clusters that have its torrent. With `copies`, it keeps its own copy. */
  async share(source: ResolvedSource, copies: boolean): Promise<void> {
    const seedbox = await this.seedbox();
    const { infoHash } = source;
    await this.#queue.run(infoHash, async () => {
      await this.#drop(seedbox, infoHash);
      await seedbox.add(source, { folder: this.#folderOf(infoHash), copies });
    });
  }

  /** Starts to fetch a torrent from the peers, unless the gateway has it already. */
  async copy(record: ClusterRecord, row: TorrentRow): Promise<Seedbox> {
    const seedbox = await this.seedbox();
    const { infoHash, name, lengthBytes } = row;
    await this.#queue.run(infoHash, async () => {
      const mode = seedbox.modeOf(infoHash);
      if (mode === 'download') return;
      // If an imported path has changed or gone, the peers still have the original.
      if (mode === 'seed' && seedbox.view(infoHash).message === undefined) return;
      await this.#drop(seedbox, infoHash);
      const file = metainfoOf(record, row);
      const metainfo = file
        ? { ...readMetainfo(this.#host, fromBase64(file)), trackers: [], nodes: [] }
        : undefined;
      const source = { infoHash, name, lengthBytes, metainfo, magnet: `magnet:?xt=urn:btih:${infoHash}` };
      await seedbox.add(source, { folder: this.#folderOf(infoHash) });
    });
    return seedbox;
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
        await this.#queue.run(infoHash, () => this.#tend(seedbox, infoHash)).catch(this.#report);
    }
  }

  /** Connects a torrent to the peers that it needs now, or deletes it if no cluster has it. */
  async #tend(seedbox: Seedbox, infoHash: string): Promise<void> {
    const { clusters, liveness } = this.#watched;
    const records = clusters.all().filter((record) => record.torrents.has(infoHash));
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
      const reachable = nodes.filter(({ slot }) => !isBehindNat(record.about.spec, slot));
      const peers = peersToCall(reachable, infoHash, isImport);
      torrent.addPeers(
        peers.flatMap(({ address }) => address ?? []),
        { isFirstHand: true },
      );
    }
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
