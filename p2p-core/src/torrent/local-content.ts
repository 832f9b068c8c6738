/** A torrent's local data: its metadata, its pieces on disk, and the resume state of earlier runs. */

import { toHex } from '../bytes.ts';
import { type Address, type FileLock, type Host, HostError } from '../host/host.ts';
import { fitToDisk, parseInfo, pieceLengthAt, type TorrentInfo } from '../metainfo/index.ts';
import { openPieceStore } from './open-piece-store.ts';
import type { PieceStore } from './piece-store.ts';
import type { ContentChange, SnapshotExtras } from './piece-store-types.ts';
import { limitRechecks } from './rechecks.ts';
import { ResumeFiles } from './resume.ts';
import {
  contentExists,
  contentIncomplete,
  contentKeepsChanging,
  layoutWarning,
  TorrentError,
} from './status.ts';
import type { TorrentOptions } from './torrent-options.ts';

export interface OpenHooks {
  /** Receives the peers from the resume state. */
  onPeers(peers: readonly Address[]): void;
  /** Called after each checked piece. */
  onProgress(): void;
  isCancelled(): boolean;
  /** Totals and peers for the resume state. */
  extras(): SnapshotExtras;
}

export class LocalContent {
  readonly #host: Host;
  readonly #options: TorrentOptions;
  readonly #resume: ResumeFiles | undefined;
  #info: TorrentInfo | undefined;
  #store: PieceStore | undefined;
  readonly #locks = new Map<string, FileLock>();
  #warning: string | undefined;
  #checked = { done: 0, total: 0 };
  #earlier = { uploadedBytes: 0, downloadedBytes: 0 };

  constructor(host: Host, options: TorrentOptions) {
    const { stateDirectory: directory, infoHash } = options;
    this.#host = host;
    this.#options = options;
    this.#info = options.info;
    this.#resume = directory === undefined ? undefined : new ResumeFiles(host, { directory, infoHash });
  }

  /** Undefined until a magnet's metadata arrives. */
  get info(): TorrentInfo | undefined {
    return this.#info;
  }

  /** Undefined until `open` has opened the files. */
  get store(): PieceStore | undefined {
    return this.#store;
  }

  /** See `TorrentStatus.warning`. */
  get warning(): string | undefined {
    return this.#warning;
  }

  /** Payload totals of earlier runs. */
  get earlier(): { readonly uploadedBytes: number; readonly downloadedBytes: number } {
    return this.#earlier;
  }

  /** Progress of the hash check in `open`, in [0, 1]. */
  get checkProgress(): number {
    return this.#checked.done / Math.max(1, this.#checked.total);
  }

  get haveBytes(): number {
    const info = this.#info;
    const have = this.#store?.have;
    if (info === undefined || have === undefined || have.count === 0) return 0;
    const last = info.pieceCount - 1;
    const shortfall = have.has(last) ? info.pieceLength - pieceLengthAt(info, last) : 0;
    return have.count * info.pieceLength - shortfall;
  }

  /** Parses an info dictionary whose hash is already verified. Throws if it is invalid. */
  setInfo(infoBytes: Uint8Array): TorrentInfo {
    this.#info = parseInfo(this.#host.compute, infoBytes);
    return this.#info;
  }

  /**
   * Locks a name in the content folder against other downloads. A download locks its infohash first, and its
   * content name once that is known. Seeds write nothing and need no lock. Rejects with TorrentError
   * `locked`.
   */
  async lock(name = toHex(this.#options.infoHash)): Promise<void> {
    const { contentRoot, mode } = this.#options;
    if (mode === 'seed' || this.#locks.has(name)) return;
    // The lock identifies the folder on disk, so the folder must exist.
    await this.#host.files.makeDirectory(contentRoot);
    try {
      this.#locks.set(name, await this.#host.files.lock(`${contentRoot}/${name}`));
    } catch (error) {
      if (!(error instanceof HostError && error.code === 'locked')) throw error;
      throw new TorrentError(
        'locked',
        `Another download of the same name into ${contentRoot} is under way. Wait until it ends, or choose another folder.`,
      );
    }
  }

  /** Loads the info dictionary from an earlier run, if one was saved. */
  async loadInfo(): Promise<void> {
    const infoBytes = await this.#resume?.loadInfo();
    if (infoBytes !== undefined) this.setInfo(infoBytes);
  }

  async loadPeers(): Promise<readonly Address[]> {
    const loaded = await this.#resume?.load();
    return loaded?.peers ?? [];
  }

  /**
   * Opens the files and hashes the pieces that the resume state does not cover. Resolves with undefined if
   * cancelled. Rejects with TorrentError if a seed is incomplete or foreign files exist, and with HostError
   * if the disk fails.
   */
  async open(found: TorrentInfo, hooks: OpenHooks): Promise<PieceStore | undefined> {
    const { contentRoot, mode, overwrite } = this.#options;
    const info = await fitToDisk(this.#host, contentRoot, found);
    this.#info = info;
    await this.lock(info.name);
    const { store, unverified, snapshot } = await openPieceStore(
      { host: this.#host, resume: this.#resume },
      { info, contentRoot, readOnly: mode === 'seed', overwrite },
    );
    if (hooks.isCancelled()) {
      await store.close();
      return undefined;
    }
    // A failed earlier attempt may have left its store open.
    await this.#store?.close();
    this.#store = store;
    if (snapshot !== undefined) {
      this.#earlier = { uploadedBytes: snapshot.uploadedBytes, downloadedBytes: snapshot.downloadedBytes };
      hooks.onPeers(snapshot.peers);
    }
    this.#checked = { done: 0, total: unverified.length };
    await store.verify(unverified, {
      onProgress: (done) => {
        this.#checked.done = done;
        hooks.onProgress();
      },
      isCancelled: hooks.isCancelled,
    });
    if (hooks.isCancelled()) return undefined;
    await this.#prepare(info, store, hooks);
    return store;
  }

  /** Prepares the files for the transfer. Starts over if another program changes one in the meantime. */
  async #prepare(info: TorrentInfo, store: PieceStore, { extras, isCancelled }: OpenHooks): Promise<void> {
    const { contentRoot, mode } = this.#options;
    const mayRecheck = limitRechecks(this.#host.clock);
    const hasChanged = async (): Promise<boolean> => {
      // Scan only if there are valid pieces. Otherwise a change has nothing to invalidate.
      if (store.have.count === 0 || isCancelled()) return false;
      const change = await store.scan({ checkMissing: true });
      if (change === undefined) return false;
      if (mayRecheck()) return true;
      // A seed can start, because it keeps watching its files.
      if (mode === 'seed') return false;
      throw contentKeepsChanging(change.files);
    };
    do {
      while (await hasChanged());
      if (isCancelled()) return;
      if (mode === 'seed') {
        if (!store.have.isFull) throw contentIncomplete(store.incompleteFiles, store.have, contentRoot);
        break;
      }
      const foreign = await store.foreignFiles();
      if (foreign.length > 0) throw contentExists(foreign);
      await this.#host.files.makeDirectory(contentRoot);
      await store.flushExisting();
      await store.createFiles(extras);
    } while (await hasChanged());
    await this.#resume?.saveInfo(info.infoBytes);
  }

  /** Saves the resume state. Resolves with any changes that other programs made to the files. */
  async checkpoint(
    extras: () => SnapshotExtras,
    options: { readonly checkMissing: boolean; readonly isLast: boolean },
  ): Promise<ContentChange | undefined> {
    const store = this.#store;
    const change = await store?.checkpoint(extras, options);
    // A link that cannot be checked must not stop the seed.
    const paths =
      options.checkMissing && store?.have.isFull ? await store.pathsToRepair().catch(() => []) : [];
    this.#warning = paths.length === 0 ? undefined : layoutWarning(paths);
    return change;
  }

  async close(): Promise<void> {
    await this.#store?.close();
    for (const lock of this.#locks.values()) await lock.release();
    this.#locks.clear();
  }

  /** Deletes the resume state and keeps the content. */
  async forget(): Promise<void> {
    await this.#resume?.remove();
  }
}
