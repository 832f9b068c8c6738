/**
 * What of a torrent is on this machine: what the content is, once that is known, its pieces on disk, and what
 * earlier sessions left for this one.
 */

import { toHex } from '../bytes.ts';
import { type Address, type FileLock, type Host, HostError } from '../host/host.ts';
import { fitToDisk, parseInfo, pieceLengthAt, type TorrentInfo } from '../metainfo/index.ts';
import { openPieceStore } from './open-piece-store.ts';
import type { PieceStore } from './piece-store.ts';
import type { ContentChange, SnapshotExtras } from './piece-store-types.ts';
import { ResumeFiles } from './resume.ts';
import { contentExists, contentIncomplete, TorrentError } from './status.ts';
import type { TorrentOptions } from './torrent-options.ts';

export interface OpenHooks {
  /** Peers of an earlier session. */
  onPeers(peers: readonly Address[]): void;
  /** One more piece was checked. */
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
  #checked = { done: 0, total: 0 };
  #earlier = { uploadedBytes: 0, downloadedBytes: 0 };

  constructor(host: Host, options: TorrentOptions) {
    const { stateDirectory: directory, infoHash } = options;
    this.#host = host;
    this.#options = options;
    this.#info = options.info;
    this.#resume = directory === undefined ? undefined : new ResumeFiles(host, { directory, infoHash });
  }

  /** Undefined of a magnet whose metadata has not come. */
  get info(): TorrentInfo | undefined {
    return this.#info;
  }

  /** Undefined until the files were opened. */
  get store(): PieceStore | undefined {
    return this.#store;
  }

  /** Payload of the sessions before this one. */
  get earlier(): { readonly uploadedBytes: number; readonly downloadedBytes: number } {
    return this.#earlier;
  }

  /** How far `open` has come, in [0, 1]. */
  get checkedPart(): number {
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

  /** Takes a proven info dictionary. Throws if it describes no content that can be stored. */
  learn(infoBytes: Uint8Array): TorrentInfo {
    this.#info = parseInfo(this.#host.compute, infoBytes);
    return this.#info;
  }

  /**
   * Locks a name in the content's folder against other downloads: that of the torrent, and once it is known, that of its
   * files. A seed needs no lock, since it writes nothing. Rejects with TorrentError locked.
   */
  async lock(name = toHex(this.#options.infoHash)): Promise<void> {
    const { contentRoot, mode } = this.#options;
    if (mode === 'seed' || this.#locks.has(name)) return;
    // The lock names the folder by what is on the disk.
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

  /** Loads the info dictionary that an earlier session fetched, if it was saved. */
  async recallInfo(): Promise<void> {
    const infoBytes = await this.#resume?.loadInfo();
    if (infoBytes !== undefined) this.learn(infoBytes);
  }

  async recallPeers(): Promise<readonly Address[]> {
    const loaded = await this.#resume?.load();
    return loaded?.peers ?? [];
  }

  /**
   * Opens the files and checks what the resume state does not vouch for. Resolves with undefined if that was
   * cancelled. Rejects with TorrentError where a seed lacks something, with HostError where the disk fails.
   */
  async open(found: TorrentInfo, hooks: OpenHooks): Promise<PieceStore | undefined> {
    const { contentRoot, mode, overwrite } = this.#options;
    const info = await fitToDisk(this.#host, contentRoot, found);
    this.#info = info;
    await this.lock(info.name);
    const { store, unproven, snapshot } = await openPieceStore(
      { host: this.#host, resume: this.#resume },
      { info, contentRoot, readOnly: mode === 'seed', overwrite },
    );
    if (hooks.isCancelled()) {
      await store.close();
      return undefined;
    }
    // After an error that came before the transfer there is one from the last try.
    await this.#store?.close();
    this.#store = store;
    if (snapshot !== undefined) {
      this.#earlier = { uploadedBytes: snapshot.uploadedBytes, downloadedBytes: snapshot.downloadedBytes };
      hooks.onPeers(snapshot.peers);
    }
    this.#checked = { done: 0, total: unproven.length };
    await store.verify(unproven, {
      onProgress: (done) => {
        this.#checked.done = done;
        hooks.onProgress();
      },
      isCancelled: hooks.isCancelled,
    });
    if (hooks.isCancelled()) return undefined;
    await this.#prepare(info, store, hooks.extras);
    return store;
  }

  /** Repeats itself if another program changes a file meanwhile: a file counts only as it was when it was read. */
  async #prepare(info: TorrentInfo, store: PieceStore, extras: () => SnapshotExtras): Promise<void> {
    const { contentRoot, mode } = this.#options;
    // Where nothing is right yet, nothing can have become wrong.
    const hasChanged = async () => store.have.count > 0 && (await store.look({ seeks: true })) !== undefined;
    do {
      while (await hasChanged());
      if (mode === 'seed') {
        if (!store.have.isFull) throw contentIncomplete(store.incompleteFiles, store.have, contentRoot);
        break;
      }
      const foreign = await store.foreignFiles();
      if (foreign.length > 0) throw contentExists(foreign);
      await this.#host.files.makeDirectory(contentRoot);
      await store.flushFound();
      await store.createFiles(extras);
    } while (await hasChanged());
    await this.#resume?.saveInfo(info.infoBytes);
  }

  /** Saves what the next session continues from. Resolves with what other programs changed. */
  async checkpoint(
    extras: () => SnapshotExtras,
    options: { readonly seeks: boolean; readonly isLast: boolean },
  ): Promise<ContentChange | undefined> {
    return this.#store?.checkpoint(extras, options);
  }

  async close(): Promise<void> {
    await this.#store?.close();
    for (const lock of this.#locks.values()) await lock.release();
    this.#locks.clear();
  }

  /** Nothing is remembered any more; content stays. */
  async forget(): Promise<void> {
    await this.#resume?.remove();
  }
}
