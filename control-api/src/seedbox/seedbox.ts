/**
 * One BitTorrent node with a saved list of torrents. `skep ui` uses it for the user's downloads, and the
 * gateway uses it to move files into clusters and out of them. Methods throw or reject with ProblemError.
 */
import {
  type DownloadDetail,
  type DownloadRetry,
  DownloadSettings,
  type DownloadView,
  encodePieceMap,
  type PieceMap,
  rateLimitsOf,
  type SeedboxSettings,
  type TorrentHolding,
} from '@skep/contract';
import type { Host } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { forEachLimit, KeyedQueue, sleep } from '@skep/host/timing';
import { createNode, type Node, type NodeOptions, type Torrent } from '@skep/p2p-core';
import { fitToDisk, formatMagnet, parseMagnet, type TorrentInfo } from '@skep/p2p-core/metainfo';
import { filterOf, rangesOf, selectFiles } from '@skep/p2p-core/torrent';
import { ProblemError } from '../decisions/state/problem-error.ts';
import { copyContent, type StoredContent } from './content.ts';
import { type Entry, SavedList } from './saved-list.ts';
import {
  absolutePath,
  contentRootAt,
  describeTorrent,
  MAX_METAINFO_BYTES,
  mergeSources,
  type ResolvedSource,
  readMetainfo,
  refuseOnFailure,
} from './sources.ts';
import * as views from './views.ts';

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

/** Facts about a running torrent, as of the last tick. */
interface Observed {
  received: { readonly bytes: number; readonly atMs: number };
  sent: { readonly bytes: number; readonly atMs: number };
  logged: readonly string[];
  /** The `FileStat.identity` of the content's file or folder when its check began. */
  identity: string | undefined;
}

const TICK_MS = 1_000;
/** Number of ticks between attempts to continue the torrents that wait for files or for a lock. */
const RETRY_TICKS = 5;
const PARALLEL_STARTS = 4;

export class Seedbox {
  readonly #host: Host;
  readonly #node: Node;
  readonly #options: SeedboxOptions;
  readonly #saved: SavedList;
  /** Orders the changes of each torrent. */
  readonly #queue = new KeyedQueue();
  readonly #observed = new WeakMap<Torrent, Observed>();
  /** The reasons why saved torrents could not start. */
  readonly #failures = new WeakMap<Entry, string>();
  readonly #end = new AbortController();
  /** The versions of the watched files at the previous tick. */
  #seen = new Map<string, string>();
  #background: Promise<unknown> | undefined;

  /** Starts the saved torrents in the background. Rejects with HostError, for example if the port is taken. */
  static async open(host: Host, options: SeedboxOptions): Promise<Seedbox> {
    const saved = new SavedList(host, options.directory, options.defaultFolder);
    await saved.load();
    const node = await createNode(
      { host },
      { ...options.network, ...rateLimitsOf(saved.settings), dataDirectory: options.directory },
    );
    const seedbox = new Seedbox(host, node, options, saved);
    seedbox.#background = Promise.all([seedbox.#startAll(), seedbox.#run()]);
    return seedbox;
  }

  private constructor(host: Host, node: Node, options: SeedboxOptions, saved: SavedList) {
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
    await this.#saved.saveSettings();
    return this.settings;
  }

  /** Oldest first. */
  list(): DownloadView[] {
    return [...this.#saved.entries.keys()].map((infoHash) => this.view(infoHash));
  }

  /** Returns undefined for an unknown torrent. */
  modeOf(infoHash: string): Entry['mode'] | undefined {
    return this.#saved.entries.get(infoHash)?.mode;
  }

  /** Returns undefined for a torrent that is unknown, stopped or not yet started. */
  running(infoHash: string): Torrent | undefined {
    return this.#node.torrents.get(infoHash);
  }

  view(infoHash: string): DownloadView {
    const entry = this.#entry(infoHash);
    const { magnet, settings, last } = entry;
    const torrent = this.running(infoHash);
    const status = torrent?.status();
    const holding = status ? views.holdingOf(status) : last.holding;
    const view = { ...holding, magnet, path: views.pathOf(entry, holding), settings };
    if (status === undefined) {
      const message = this.#failures.get(entry);
      return settings.stopped ? view : { ...view, state: message ? 'error' : 'checking', message };
    }
    const { received, sent } = this.#observed.get(torrent!) ?? {};
    const quietMs = (seen: typeof sent, bytes: number) =>
      seen?.bytes === bytes ? this.#host.clock.now() - seen.atMs : 0;
    const stalledMs = Math.round(quietMs(received, holding.downloadedBytes));
    const warnings = views.warningsOf(status);
    return {
      ...view,
      ...views.problemOf(entry, status),
      ...(warnings.length > 0 && { warnings }),
      ...((holding.state === 'metadata' || holding.state === 'downloading') && { stalledMs }),
      ...((stalledMs > views.QUIET_MS || holding.state === 'seeding') && { downloadRate: 0 }),
      ...(quietMs(sent, holding.uploadedBytes) > views.QUIET_MS && { uploadRate: 0 }),
    };
  }

  async detail(infoHash: string): Promise<DownloadDetail> {
    // A torrent whose metadata is unusable has no files to show, and its view has the reason.
    const info = await this.#infoOnDisk(this.#entry(infoHash)).catch(() => undefined);
    const torrent = this.running(infoHash);
    const { trackers = [], webSeeds = [] } = torrent?.status() ?? {};
    return {
      files: info ? views.filesOf(info, torrent ?? this.pieces(infoHash)) : [],
      peers: torrent ? views.peersOf(torrent) : [],
      trackers: [...trackers],
      webSeeds: [...webSeeds],
    };
  }

  pieces(infoHash: string): PieceMap {
    const torrent = this.running(infoHash);
    return torrent ? views.piecesOf(torrent) : this.#entry(infoHash).last.pieces;
  }

  /** Resolves with undefined unless the seedbox has all selected files. */
  async content(infoHash: string): Promise<StoredContent | undefined> {
    const entry = this.#entry(infoHash);
    const { state, haveBytes, lengthBytes } = this.view(infoHash);
    if ((state !== 'seeding' && state !== 'stopped') || haveBytes < (lengthBytes || 1)) return undefined;
    const info = await this.#infoOnDisk(entry);
    return info && { contentRoot: entry.contentRoot, info };
  }

  /**
   * `folder` receives a download. With `copies`, it also receives a copy of a single file to share. A known torrent
   * gains what is new in `source`: metadata, trackers, web seeds, peers, selected files, or the content that it lacks.
   */
  add(source: ResolvedSource, { folder = this.settings.folder, copies = false } = {}): Promise<DownloadView> {
    const { infoHash, name } = source;
    const add = async () => {
      const known = this.#saved.entries.get(infoHash);
      const old = known && { ...known, metainfo: await this.#saved.metainfo(known).catch(() => undefined) };
      const { magnet, metainfo, hasNews, hasMoreFiles } = mergeSources(old, source);
      let contentRoot = known && (await this.content(infoHash)) ? undefined : source.contentRoot;
      if (known && !hasNews && contentRoot === undefined) return this.view(infoHash);
      if (copies && contentRoot !== undefined) {
        const isTaken = await this.#host.files.stat(`${folder}/${name}`);
        const target = isTaken ? `${folder}/upload-${this.#host.clock.wallTime().toFixed()}` : folder;
        await copyContent(this.#host, { contentRoot, info: metainfo!.info }, target);
        contentRoot = target;
      }
      const entry = known ?? this.#newEntry(source, folder);
      await this.#stop(entry);
      if (metainfo) await this.#saved.saveMetainfo(entry, metainfo);
      entry.magnet = hasMoreFiles ? await this.#withoutMovedFiles(entry, magnet, source.magnet) : magnet;
      entry.contentRoot = contentRoot ?? entry.contentRoot;
      entry.isFinished = contentRoot !== undefined || (entry.isFinished && !hasMoreFiles);
      return this.#commit(entry);
    };
    return this.#queue.run(infoHash, () => refuseOnFailure(add));
  }

  /** Also retries a torrent that has failed. */
  set(infoHash: string, settings: DownloadSettings): Promise<DownloadView> {
    return this.#change(infoHash, (entry) => {
      // A torrent that is resumed beyond its ratio would stop again at once, so it loses that limit.
      const isBeyond =
        entry.settings.stopped && !settings.stopped && this.#hasReached(entry.last.holding, settings);
      entry.settings = isBeyond ? { ...settings, ratio: 0 } : settings;
      return this.#commit(entry);
    });
  }

  /** Starts a torrent again. The permission to overwrite ends when the torrent next stops. */
  retry(infoHash: string, { folder, allow }: DownloadRetry): Promise<DownloadView> {
    return this.#change(infoHash, async (entry) => {
      const info = await this.#infoOnDisk(entry).catch(() => undefined);
      const contentRoot = folder
        ? await contentRootAt(this.#host, absolutePath(folder), info)
        : entry.contentRoot;
      await this.#stop(entry);
      entry.contentRoot = contentRoot;
      entry.isFinished &&= allow === undefined;
      entry.settings = { ...entry.settings, stopped: false };
      return this.#commit(entry, allow === 'overwrite');
    });
  }

  /** The content stays on disk. */
  remove(infoHash: string): Promise<void> {
    return this.#change(infoHash, async () => {
      await this.#saved.delete(infoHash);
      const torrent = this.running(infoHash);
      if (torrent !== undefined) await this.#node.remove(torrent);
      await this.#host.files.remove(this.#saved.folderOf(infoHash));
    });
  }

  async close(): Promise<void> {
    this.#end.abort();
    await this.#background;
    // A download may have finished since the last tick.
    await this.#checkAll(false);
    await this.#node.close();
  }

  #entry(infoHash: string): Entry {
    const entry = this.#saved.entries.get(infoHash);
    if (entry !== undefined) return entry;
    throw new ProblemError({ code: 'not-found', detail: `The seedbox has no torrent ${infoHash}.` });
  }

  #newEntry(source: ResolvedSource, folder: string): Entry {
    const { infoHash, name, magnet, lengthBytes, metainfo, contentRoot } = source;
    const totals = { haveBytes: 0, downloadedBytes: 0, uploadedBytes: 0, wastedBytes: 0 };
    return {
      infoHash,
      position: this.#saved.nextPosition++,
      magnet,
      contentRoot: folder,
      mode: contentRoot === undefined ? 'download' : 'seed',
      isFinished: false,
      settings: DownloadSettings.parse({}),
      hasMetainfo: false,
      last: {
        holding: { infoHash, name, lengthBytes, state: 'stopped', ...totals, ...views.idle },
        pieces: encodePieceMap(metainfo?.info.pieceCount ?? 0, () => false),
      },
    };
  }

  /** Runs `work` after the earlier changes of the torrent. */
  #change<T>(infoHash: string, work: (entry: Entry) => Promise<T>): Promise<T> {
    return this.#queue.run(infoHash, () => refuseOnFailure(() => work(this.#entry(infoHash))));
  }

  /** Starts, stops or limits the torrent to match its entry, and saves the entry. */
  async #commit(entry: Entry, overwrite = false): Promise<DownloadView> {
    const torrent = this.running(entry.infoHash);
    if (entry.settings.stopped) await this.#stop(entry);
    else if (torrent === undefined) await this.#start(entry, overwrite);
    else {
      torrent.setLimits(rateLimitsOf(entry.settings));
      torrent.resume();
    }
    await this.#saved.save(entry);
    return this.view(entry.infoHash);
  }

  async #start(entry: Entry, overwrite = false): Promise<Torrent> {
    const { infoHash, magnet, contentRoot } = entry;
    try {
      const { peers, selection } = parseMagnet(magnet);
      const metainfo = await this.#saved.metainfo(entry);
      const identity = await this.#identityOf(entry);
      // A .torrent file has no selection, and names a hybrid torrent by its v1 infohash.
      const isSame = metainfo && selection === undefined && toHex(metainfo.info.infoHash) === infoHash;
      const torrent = await this.#node.add({
        ...(isSame ? { metainfo, peers } : { magnet }),
        contentRoot,
        mode: entry.isFinished ? 'seed' : 'download',
        overwrite,
        stateDirectory: this.#saved.folderOf(infoHash),
        ...rateLimitsOf(entry.settings),
      });
      const none = { bytes: 0, atMs: this.#host.clock.now() };
      this.#observed.set(torrent, { received: none, sent: none, logged: [], identity });
      this.#failures.delete(entry);
      return torrent;
    } catch (error) {
      const { message } = error as Error;
      this.#failures.set(entry, `Skep cannot start it: ${message}. Add its .torrent file again.`);
      throw error;
    }
  }

  async #stop(entry: Entry): Promise<void> {
    const torrent = this.running(entry.infoHash);
    if (torrent === undefined) return;
    const { state } = torrent.status();
    await torrent.stop();
    entry.isFinished ||= state === 'seeding';
    // An interrupted check has not counted all pieces, so the previous figures are better.
    if (state !== 'checking') await this.#remember(entry, torrent).catch(this.#report);
    await this.#node.remove(torrent, { keepState: true });
  }

  /** Keeps the figures and the metadata that describe the torrent while it does not run. */
  async #remember(entry: Entry, torrent: Torrent): Promise<void> {
    const { info } = torrent;
    const holding = { ...views.holdingOf(torrent.status()), ...views.idle, state: 'stopped' as const };
    entry.last = { holding, pieces: views.piecesOf(torrent) };
    if (entry.hasMetainfo || info === undefined) return;
    const { trackers, webSeeds } = parseMagnet(entry.magnet);
    const tiers = trackers.map((url) => [url]);
    await this.#saved.saveMetainfo(entry, { info, trackers: tiers, webSeeds, nodes: [] });
  }

  /** Starts a few torrents at a time, so that the API stays responsive. Unfinished downloads come first. */
  async #startAll(): Promise<void> {
    const entries = [...this.#saved.entries.values()].sort((a, b) => +a.isFinished - +b.isFinished);
    await forEachLimit(entries, PARALLEL_STARTS, async (entry) => {
      const { infoHash } = entry;
      const torrent = await this.#queue.run(infoHash, () => {
        const isWanted = this.#saved.entries.get(infoHash) === entry && !entry.settings.stopped;
        if (!isWanted || this.#end.signal.aborted || this.running(infoHash)) return undefined;
        return this.#start(entry).catch(this.#report);
      });
      if (!torrent) return;
      // A long hash check must not hold up the other torrents.
      const late = Promise.withResolvers<void>();
      const timer = this.#host.clock.setTimer(TICK_MS, late.resolve);
      const checked = torrent.waitFor(({ state }) => state !== 'checking');
      await Promise.race([checked, late.promise]).catch(() => undefined);
      timer.cancel();
    });
  }

  async #run(): Promise<void> {
    const { signal } = this.#end;
    for (let tick = 1; !signal.aborted; tick++) {
      await this.#checkAll(tick % RETRY_TICKS === 0);
      await this.#watch().catch(this.#report);
      await sleep(this.#host.clock, TICK_MS, signal).catch(() => undefined);
    }
  }

  async #checkAll(mayRetry: boolean): Promise<void> {
    for (const entry of this.#saved.entries.values()) await this.#check(entry, mayRetry).catch(this.#report);
  }

  /** Notes a torrent's progress, logs its new problems, continues it if it waits, and stops it at its ratio. */
  async #check(entry: Entry, mayRetry: boolean): Promise<void> {
    const { infoHash } = entry;
    const torrent = this.running(infoHash);
    const seen = torrent && this.#observed.get(torrent);
    if (torrent === undefined || seen === undefined) return;
    const status = torrent.status();
    const { state, error, downloadedBytes, uploadedBytes } = status;
    const atMs = this.#host.clock.now();
    if (seen.received.bytes !== downloadedBytes || state === 'checking')
      seen.received = { bytes: downloadedBytes, atMs };
    if (seen.sent.bytes !== uploadedBytes) seen.sent = { bytes: uploadedBytes, atMs };
    if (state === 'checking') return;

    const problems = [views.problemOf(entry, status).message ?? [], views.warningsOf(status)].flat();
    // Torrents and trackers choose parts of the text, which must not start a new line of the log.
    for (const text of problems.filter((each) => !seen.logged.includes(each)))
      this.#options.onError(`${status.name ?? infoHash}: ${text}`.replace(/\p{Cc}/gu, ' '));
    seen.logged = problems;

    if (state === 'seeding' && !entry.isFinished)
      await this.#queue.run(infoHash, async () => {
        if (this.running(infoHash) !== torrent) return;
        entry.isFinished = true;
        await this.#remember(entry, torrent);
        await this.#saved.save(entry);
      });
    if (
      state === 'seeding' &&
      !entry.settings.stopped &&
      this.#hasReached(views.holdingOf(status), entry.settings)
    )
      this.set(infoHash, { ...entry.settings, stopped: true }).catch(this.#report);
    if (!mayRetry || state !== 'error') return;
    if (error?.code === 'locked') return torrent.resume();
    // A check may hash all files, so it is repeated only if they have come back or changed.
    const identity = error?.code === 'content-incomplete' ? await this.#identityOf(entry) : seen.identity;
    if (identity !== seen.identity) torrent.resume();
    seen.identity = identity;
  }

  async #identityOf(entry: Entry): Promise<string | undefined> {
    return (await this.#host.files.stat(views.pathOf(entry, entry.last.holding)).catch(() => undefined))
      ?.identity;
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
    let hasTried = false;
    for (const { name } of watchFolder ? await files.list(watchFolder).catch(() => []) : []) {
      if (this.#end.signal.aborted) break;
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
      hasTried = true;
    }
    if (hasTried) await this.#saved.saveSettings();
  }

  /** Unselects the finished files of a stopped torrent that are gone, unless the link `added` asks for them. */
  async #withoutMovedFiles(entry: Entry, magnet: string, added: string): Promise<string> {
    const isAsked = filterOf(parseMagnet(added).selection);
    const saved = await this.#saved.metainfo(entry);
    const before = await this.#infoOnDisk(entry).catch(() => undefined);
    if (!isAsked || !saved || !before) return magnet;
    const finished = entry.isFinished
      ? before.files.filter((file) => !file.isPadding)
      : views.filesOf(before, entry.last.pieces).filter((file) => file.haveBytes === file.lengthBytes);
    const moved = new Set<string>();
    for (const { path } of finished)
      if (!(await this.#host.files.stat(`${entry.contentRoot}/${path}`))) moved.add(path);
    if (moved.size === 0) return magnet;
    const link = parseMagnet(magnet);
    const isSelected = filterOf(link.selection)!;
    const info = await fitToDisk(this.#host, entry.contentRoot, saved.info);
    const selection = rangesOf(info, (path, index) => (moved.has(path) ? isAsked : isSelected)(path, index));
    return selection.length === 0 ? added : formatMagnet({ ...link, selection });
  }

  /** The selected files, under their names on disk. Resolves with undefined while the metadata is unknown. */
  async #infoOnDisk(entry: Entry): Promise<TorrentInfo | undefined> {
    const running = this.running(entry.infoHash)?.info;
    const saved = running ? undefined : await this.#saved.metainfo(entry);
    const info = saved ? await fitToDisk(this.#host, entry.contentRoot, saved.info) : running;
    return info && selectFiles(info, filterOf(parseMagnet(entry.magnet).selection)).info;
  }

  readonly #report = (error: Error) => this.#options.onError(`seedbox: ${error.message}`);
}
