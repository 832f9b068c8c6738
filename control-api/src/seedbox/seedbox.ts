/**
 * One BitTorrent node with a saved list of torrents. `skep ui` uses it for the user's downloads, and the
 * gateway uses it to move files into clusters and out of them. Methods throw or reject with ProblemError.
 */

import {
  DownloadSettings,
  type DownloadView,
  encodePieceMap,
  type PieceMap,
  rateLimitsOf,
  SeedboxSettings,
  type TorrentHolding,
} from '@skep/contract';
import { createNode, type Node, type NodeOptions, type Torrent } from '@skep/p2p-core';
import { toHex } from '@skep/p2p-core/bytes';
import type { Host } from '@skep/p2p-core/host';
import {
  encodeMetainfo,
  fitToDisk,
  type Metainfo,
  parseMagnet,
  parseMetainfo,
} from '@skep/p2p-core/metainfo';
import { KeyedQueue, sleep } from '@skep/p2p-core/timing';
import { filterOf, selectFiles } from '@skep/p2p-core/torrent';
import { ProblemError } from '../http/problems.ts';
import { copyContent, type StoredContent } from './content.ts';
import {
  absolutePath,
  describeTorrent,
  MAX_METAINFO_BYTES,
  type ResolvedSource,
  readMetainfo,
  refuseOnFailure,
} from './sources.ts';

export interface SeedboxOptions {
  /** Holds the list of torrents and their resume states. */
  readonly directory: string;
  /** The folder for downloads, until the settings name another. */
  readonly defaultFolder: string;
  readonly network: Pick<
    NodeOptions,
    | 'listen'
    | 'dht'
    | 'localDiscovery'
    | 'peerExchange'
    | 'webSeeds'
    | 'portMapping'
    | 'encryption'
    | 'transport'
    | 'acceptsConnections'
  >;
  readonly onError: (message: string) => void;
}

interface Entry {
  readonly infoHash: string;
  readonly magnet: string;
  readonly contentRoot: string;
  readonly mode: 'seed' | 'download';
  settings: DownloadSettings;
  /** False until a magnet link's metadata has been saved as a .torrent file. */
  hasMetainfo: boolean;
  /** The state when the torrent was added or last stopped. */
  last: { readonly holding: TorrentHolding; readonly pieces: PieceMap };
}

interface Saved {
  settings: SeedboxSettings;
  readonly entries: Record<string, Entry>;
  /** The version of each watched file that was tried, by path. It keeps removed torrents from returning. */
  readonly watched: Record<string, string>;
}

const TICK_MS = 1_000;
const MAX_SAVED_BYTES = 100_000_000;
const idle = { downloadRate: 0, uploadRate: 0, peers: 0 };

export class Seedbox {
  readonly #host: Host;
  readonly #node: Node;
  readonly #options: SeedboxOptions;
  readonly #saved: Saved;
  /** Orders the changes of each torrent, and the writes of the list. */
  readonly #queue = new KeyedQueue();
  readonly #lastReceived = new WeakMap<Torrent, { bytes: number; atMs: number }>();
  readonly #end = new AbortController();
  /** The versions of the watched files at the previous tick. */
  #seen = new Map<string, string>();
  #ticking: Promise<void> | undefined;

  /** Continues the saved torrents. Rejects with HostError, for example if the port is taken. */
  static async open(host: Host, options: SeedboxOptions): Promise<Seedbox> {
    const path = `${options.directory}/list.json`;
    const saved: Saved = (await host.files.stat(path))
      ? JSON.parse(new TextDecoder().decode(await host.files.read(path, MAX_SAVED_BYTES)))
      : { settings: SeedboxSettings.parse({ folder: options.defaultFolder }), entries: {}, watched: {} };
    const node = await createNode(
      { host },
      { ...options.network, ...rateLimitsOf(saved.settings), dataDirectory: options.directory },
    );
    const seedbox = new Seedbox(host, node, options, saved);
    for (const entry of Object.values(saved.entries)) await seedbox.#apply(entry).catch(seedbox.#report);
    seedbox.#ticking = seedbox.#run();
    return seedbox;
  }

  private constructor(host: Host, node: Node, options: SeedboxOptions, saved: Saved) {
    this.#host = host;
    this.#node = node;
    this.#options = options;
    this.#saved = saved;
  }

  get settings(): SeedboxSettings {
    return this.#saved.settings;
  }

  /** Creates the folders if needed. Existing torrents stay where they are. */
  async configure(settings: SeedboxSettings): Promise<SeedboxSettings> {
    const folder = absolutePath(settings.folder);
    const watchFolder = settings.watchFolder && absolutePath(settings.watchFolder);
    for (const path of [folder, watchFolder ?? folder])
      await refuseOnFailure(() => this.#host.files.makeDirectory(path));
    this.#saved.settings = { ...settings, folder, watchFolder };
    this.#node.setLimits(rateLimitsOf(settings));
    await this.#save();
    return this.settings;
  }

  /** Oldest first. */
  list(): DownloadView[] {
    return Object.keys(this.#saved.entries).map((infoHash) => this.view(infoHash));
  }

  /** Returns undefined for an unknown torrent. */
  modeOf(infoHash: string): Entry['mode'] | undefined {
    return this.#saved.entries[infoHash]?.mode;
  }

  /** Returns undefined for a stopped or unknown torrent. */
  running(infoHash: string): Torrent | undefined {
    return this.#node.torrents.get(infoHash);
  }

  view(infoHash: string): DownloadView {
    const { magnet, contentRoot, settings, last } = this.#entry(infoHash);
    const torrent = this.running(infoHash);
    const holding = torrent ? holdingOf(torrent) : last.holding;
    const isWaiting = holding.state === 'metadata' || holding.state === 'downloading';
    const received = isWaiting && torrent && this.#lastReceived.get(torrent);
    return {
      ...holding,
      magnet,
      path: holding.lengthBytes === 0 ? contentRoot : `${contentRoot}/${holding.name}`,
      settings,
      ...(received && { stalledMs: Math.round(this.#host.clock.now() - received.atMs) }),
    };
  }

  pieces(infoHash: string): PieceMap {
    const torrent = this.running(infoHash);
    return torrent ? piecesOf(torrent) : this.#entry(infoHash).last.pieces;
  }

  /** Resolves with undefined unless the seedbox has all selected files. */
  async content(infoHash: string): Promise<StoredContent | undefined> {
    const { contentRoot, magnet } = this.#entry(infoHash);
    const { state, haveBytes, lengthBytes } = this.view(infoHash);
    if ((state !== 'seeding' && state !== 'stopped') || haveBytes < (lengthBytes || 1)) return undefined;
    const info =
      this.running(infoHash)?.info ??
      (await fitToDisk(this.#host, contentRoot, (await this.#metainfo(infoHash)).info));
    return { contentRoot, info: selectFiles(info, filterOf(parseMagnet(magnet).selection)).info };
  }

  /** `folder` receives a download. With `copies`, it also receives a copy of a single file to share. */
  add(source: ResolvedSource, { folder = this.settings.folder, copies = false } = {}): Promise<DownloadView> {
    const { infoHash, name, magnet, lengthBytes, metainfo } = source;
    const add = async () => {
      if (this.modeOf(infoHash) !== undefined) {
        throw new ProblemError({ code: 'torrent-exists', detail: `The seedbox already has ${name}.` });
      }
      let contentRoot = source.contentRoot ?? folder;
      if (copies) {
        const isTaken = await this.#host.files.stat(`${folder}/${name}`);
        const target = isTaken ? `${folder}/upload-${this.#host.clock.wallTime().toFixed()}` : folder;
        await copyContent(this.#host, { contentRoot, info: metainfo!.info }, target);
        contentRoot = target;
      }
      if (metainfo)
        await this.#host.files.writeAtomic(this.#metainfoPath(infoHash), encodeMetainfo(metainfo));
      const totals = { haveBytes: 0, downloadedBytes: 0, uploadedBytes: 0, wastedBytes: 0 };
      const entry: Entry = {
        infoHash,
        magnet,
        contentRoot,
        mode: source.contentRoot === undefined ? 'download' : 'seed',
        settings: DownloadSettings.parse({}),
        hasMetainfo: metainfo !== undefined,
        last: {
          holding: { infoHash, name, lengthBytes, state: 'stopped', ...totals, ...idle },
          pieces: encodePieceMap(metainfo?.info.pieceCount ?? 0, () => false),
        },
      };
      await this.#apply(entry);
      this.#saved.entries[infoHash] = entry;
      await this.#save();
      return this.view(infoHash);
    };
    return this.#queue.run(infoHash, () => refuseOnFailure(add));
  }

  /** Also retries a torrent that has failed. */
  set(infoHash: string, settings: DownloadSettings): Promise<DownloadView> {
    return this.#queue.run(infoHash, async () => {
      const entry = this.#entry(infoHash);
      // A torrent that is resumed beyond its ratio would stop again at once, so it loses that limit.
      const isBeyond =
        entry.settings.stopped && !settings.stopped && this.#hasReached(entry.last.holding, settings);
      entry.settings = isBeyond ? { ...settings, ratio: 0 } : settings;
      await refuseOnFailure(() => this.#apply(entry));
      await this.#save();
      return this.view(infoHash);
    });
  }

  /** The content stays on disk. */
  remove(infoHash: string): Promise<void> {
    return this.#queue.run(infoHash, async () => {
      this.#entry(infoHash);
      delete this.#saved.entries[infoHash];
      await this.#save();
      const torrent = this.running(infoHash);
      if (torrent !== undefined) await this.#node.remove(torrent);
      await this.#host.files.remove(this.#stateDirectory(infoHash));
    });
  }

  async close(): Promise<void> {
    this.#end.abort();
    await this.#ticking;
    await this.#node.close();
  }

  #entry(infoHash: string): Entry {
    const entry = this.#saved.entries[infoHash];
    if (entry !== undefined) return entry;
    throw new ProblemError({ code: 'not-found', detail: `The seedbox has no torrent ${infoHash}.` });
  }

  /** Starts, stops or limits the torrent to match its settings. */
  async #apply(entry: Entry): Promise<void> {
    const { infoHash, magnet, contentRoot, mode, settings } = entry;
    const torrent = this.running(infoHash);
    if (torrent === undefined) {
      if (settings.stopped) return;
      const { peers, selection } = parseMagnet(magnet);
      const metainfo = entry.hasMetainfo ? await this.#metainfo(infoHash) : undefined;
      // A .torrent file has no selection, and names a hybrid torrent by its v1 infohash.
      const isSame = metainfo && selection === undefined && toHex(metainfo.info.infoHash) === infoHash;
      const source = isSame ? { metainfo, peers } : { magnet };
      await this.#node.add({
        ...source,
        contentRoot,
        mode,
        stateDirectory: this.#stateDirectory(infoHash),
        ...rateLimitsOf(settings),
      });
    } else if (settings.stopped) {
      // An interrupted check has not counted all pieces, so the previous figures are better.
      const isChecking = torrent.status().state === 'checking';
      await torrent.stop();
      if (!isChecking)
        entry.last = {
          holding: { ...holdingOf(torrent), ...idle, state: 'stopped' },
          pieces: piecesOf(torrent),
        };
      await this.#saveMetainfo(entry, torrent).finally(() => this.#node.remove(torrent, { keepState: true }));
    } else {
      torrent.setLimits(rateLimitsOf(settings));
      torrent.resume();
    }
  }

  async #run(): Promise<void> {
    const { signal } = this.#end;
    while (!signal.aborted) {
      for (const torrent of [...this.#node.torrents.values()]) this.#check(torrent);
      await this.#watch().catch(this.#report);
      await sleep(this.#host.clock, TICK_MS, signal).catch(() => undefined);
    }
  }

  /** Notes a torrent's progress, and stops it at its ratio. */
  #check(torrent: Torrent): void {
    const holding = holdingOf(torrent);
    const { infoHash, downloadedBytes: bytes } = holding;
    if (this.#lastReceived.get(torrent)?.bytes !== bytes || holding.state === 'checking')
      this.#lastReceived.set(torrent, { bytes, atMs: this.#host.clock.now() });
    const entry = this.#saved.entries[infoHash];
    if (
      entry?.settings.stopped === false &&
      holding.state === 'seeding' &&
      this.#hasReached(holding, entry.settings)
    )
      this.set(infoHash, { ...entry.settings, stopped: true }).catch(this.#report);
  }

  #hasReached(
    { haveBytes, lengthBytes, uploadedBytes }: TorrentHolding,
    settings: DownloadSettings,
  ): boolean {
    const limit = (settings.ratio ?? this.settings.ratio) * lengthBytes;
    return limit > 0 && haveBytes === lengthBytes && uploadedBytes >= limit;
  }

  /** Tries each version of a .torrent file once, after it has stayed the same for one tick. */
  async #watch(): Promise<void> {
    const { files } = this.#host;
    const { watchFolder } = this.settings;
    const before = this.#seen;
    this.#seen = new Map();
    for (const { name } of watchFolder ? await files.list(watchFolder).catch(() => []) : []) {
      const path = `${watchFolder}/${name}`;
      const stat = /\.torrent$/i.test(name) ? await files.stat(path).catch(() => undefined) : undefined;
      if (stat?.kind !== 'file') continue;
      const version = `${stat.sizeBytes} ${stat.modifiedMs}`;
      this.#seen.set(path, version);
      if (before.get(path) !== version || this.#saved.watched[path] === version) continue;
      try {
        const metainfo = readMetainfo(this.#host, await files.read(path, MAX_METAINFO_BYTES));
        await this.add({ ...describeTorrent(metainfo), metainfo });
      } catch (error) {
        this.#options.onError(`Skipped ${path}: ${(error as Error).message}`);
      }
      this.#saved.watched[path] = version;
      await this.#save();
    }
  }

  /** A stopped torrent needs its metadata to list its files. A running one has it in its resume state. */
  async #saveMetainfo(entry: Entry, { info }: Torrent): Promise<void> {
    if (entry.hasMetainfo || info === undefined) return;
    const { trackers, webSeeds } = parseMagnet(entry.magnet);
    await this.#host.files.writeAtomic(
      this.#metainfoPath(entry.infoHash),
      encodeMetainfo({ info, trackers: trackers.map((url) => [url]), webSeeds, nodes: [] }),
    );
    entry.hasMetainfo = true;
  }

  async #metainfo(infoHash: string): Promise<Metainfo> {
    return parseMetainfo(
      this.#host.compute,
      await this.#host.files.read(this.#metainfoPath(infoHash), MAX_SAVED_BYTES),
    );
  }

  #metainfoPath(infoHash: string): string {
    return `${this.#stateDirectory(infoHash)}/saved.torrent`;
  }

  #stateDirectory(infoHash: string): string {
    return `${this.#options.directory}/torrents/${infoHash}`;
  }

  #save(): Promise<void> {
    return this.#queue.run('list', () =>
      this.#host.files.writeAtomic(
        `${this.#options.directory}/list.json`,
        new TextEncoder().encode(JSON.stringify(this.#saved)),
      ),
    );
  }

  readonly #report = (error: Error) => this.#options.onError(`seedbox: ${error.message}`);
}

function holdingOf(torrent: Torrent): TorrentHolding {
  const status = torrent.status();
  return {
    infoHash: status.infoHash,
    name: status.name?.slice(0, 1_000),
    state: status.state,
    message: status.error?.message,
    lengthBytes: status.bytes.total,
    haveBytes: status.bytes.have,
    downloadRate: status.downloadBytesPerSecond,
    uploadRate: status.uploadBytesPerSecond,
    downloadedBytes: status.downloadedBytes,
    uploadedBytes: status.uploadedBytes,
    wastedBytes: status.wastedBytes,
    peers: status.peers.connected,
  };
}

function piecesOf({ info, detail }: Torrent): PieceMap {
  return encodePieceMap(info?.pieceCount ?? 0, (index) => detail.hasPiece(index));
}
