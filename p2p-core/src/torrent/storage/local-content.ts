/** A torrent's local data: its metadata, its pieces on disk, and the resume state of earlier runs. */

import type { Address, FileLock, Host } from '@skep/host';
import { equalBytes, toHex } from '@skep/host/bytes';
import { fitToDisk, parseInfo, sizeOf, type TorrentInfo } from '../../metainfo/index.ts';
import { wireHashOf } from '../../metainfo/info.ts';
import { missingLayers, pieceLayersOf, withPieceLayers } from '../../metainfo/piece-hashes.ts';
import { type BencodeValue, decodeBencode, encodeBencode } from '../../wire/bencode.ts';
import { checkV2Hashes } from '../hashes/hybrid-check.ts';
import {
  contentExists,
  contentIncomplete,
  contentKeepsChanging,
  layoutWarning,
  TorrentError,
} from '../status.ts';
import type { TorrentOptions } from '../torrent-options.ts';
import { PieceStore } from './piece-store.ts';
import type { ContentChange, SnapshotExtras } from './piece-store-types.ts';
import { limitRechecks } from './rechecks.ts';
import { MAX_STATE_BYTES, ResumeFiles } from './resume.ts';
import { partsFolderOf } from './selection.ts';
import { lockName, type WriteLocks } from './write-locks.ts';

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
  /** `#info` with the names that this disk can store. */
  #fitted: TorrentInfo | undefined;
  #sizeBytes: number | undefined;
  #store: PieceStore | undefined;
  readonly #writeLocks: WriteLocks;
  #lock: FileLock | undefined;
  #filesLock: FileLock | undefined;
  #warning: string | undefined;
  #checked = { done: 0, total: 0 };
  #earlier = { uploadedBytes: 0, downloadedBytes: 0 };

  constructor({ host, writeLocks }: { host: Host; writeLocks: WriteLocks }, options: TorrentOptions) {
    const { stateDirectory: directory, infoHash } = options;
    this.#host = host;
    this.#writeLocks = writeLocks;
    this.#options = options;
    this.#info = options.info;
    this.#resume = directory === undefined ? undefined : new ResumeFiles(host, { directory, infoHash });
  }

  /** Undefined until a magnet's metadata arrives. */
  get info(): TorrentInfo | undefined {
    return this.#fitted ?? this.#info;
  }

  /** Like `info`, but with the torrent's own file names. */
  get originalInfo(): TorrentInfo | undefined {
    return this.#info;
  }

  /** The torrent's names on the wire. A hybrid torrent has two, and the one that all clients know comes first. */
  get infoHashes(): readonly Uint8Array[] {
    const info = this.#info;
    if (info === undefined) return [this.#options.infoHash];
    return info.format === 'hybrid' ? [info.infoHash, wireHashOf(info.v2!.infoHash)] : [info.infoHash];
  }

  /** The size of all files without padding, selected or not. Undefined until the metadata is known. */
  get sizeBytes(): number | undefined {
    this.#sizeBytes ??= this.#info && sizeOf(this.#info);
    return this.#sizeBytes;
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

  /** Parses an info dictionary that matches the 20-byte infohash. Throws if it is invalid. */
  setInfo(infoBytes: Uint8Array): void {
    const info = parseInfo(this.#host.compute, infoBytes);
    const { infoHash, infoHashV2 } = this.#options;
    const names = [info.infoHash, ...(info.v2 ? [wireHashOf(info.v2.infoHash)] : [])];
    const isOther = infoHashV2 !== undefined && !(info.v2 && equalBytes(infoHashV2, info.v2.infoHash));
    if (isOther || !names.some((name) => equalBytes(name, infoHash)))
      throw new TorrentError(
        'wrong-infohash',
        'The magnet link has a wrong infohash. Ask its author for a new link.',
      );
    this.#info = info;
  }

  /** Adds a `piece layers` dictionary to `info`. Throws MetainfoError if a layer is wrong. */
  addLayers(layers: BencodeValue): void {
    this.#info = withPieceLayers(this.#host.compute, this.#info!, layers);
  }

  /**
   * Locks the infohash in the content folder, because two downloads of one torrent would share their resume state.
   * Seeds write nothing and need no lock. Rejects with TorrentError `locked`.
   */
  async lock(): Promise<void> {
    const { contentRoot, mode, infoHash } = this.#options;
    if (mode === 'download') this.#lock ??= await lockName(this.#host, contentRoot, toHex(infoHash));
  }

  async #lockFiles(store: PieceStore): Promise<void> {
    const { contentRoot, mode } = this.#options;
    if (mode === 'download' && !store.have.isComplete)
      this.#filesLock ??= await this.#writeLocks.acquire(this.#host, contentRoot, this.info!.name, store);
  }

  /** Lets other downloads write to the files. `open` locks them again. */
  async unlockFiles(): Promise<void> {
    const lock = this.#filesLock;
    this.#filesLock = undefined;
    await lock?.release();
  }

  /** Loads missing metadata from an earlier run. Returns whether the metadata is complete now. */
  async loadInfo(): Promise<boolean> {
    const infoBytes = this.#info ? undefined : await this.#resume?.loadInfo();
    if (infoBytes !== undefined) this.setInfo(infoBytes);
    const isComplete = () => this.#info !== undefined && missingLayers(this.#info).length === 0;
    if (this.#info !== undefined && !isComplete()) await this.#loadLayers();
    if (isComplete() || this.#options.mode === 'download') return isComplete();
    throw new TorrentError(
      'no-piece-layers',
      `The torrent lacks its ${this.#info ? "'piece layers'" : 'metadata'}, so Skep cannot check the files. Download it instead.`,
    );
  }

  /** Returns whether an earlier run has saved valid piece layers. */
  async #loadLayers(): Promise<boolean> {
    const layers = await this.#resume?.loadLayers();
    try {
      if (layers !== undefined) this.addLayers(decodeBencode(layers, { maxBytes: MAX_STATE_BYTES }).value);
      return layers !== undefined;
    } catch {
      return false;
    }
  }

  /**
   * Checks a hybrid torrent's complete download against its v2 hashes too, if the magnet link names those. This
   * also yields the piece layers that other peers ask for. Rejects with MetainfoError or HostError.
   */
  async confirmHybrid(isCancelled: () => boolean): Promise<void> {
    if (this.#options.infoHashV2 === undefined || this.#info!.format !== 'hybrid') return;
    if (await this.#loadLayers()) return;
    const layers = await checkV2Hashes(this.#host.compute, this.#info!, this.#store!, isCancelled);
    this.addLayers(layers);
    if (this.#store!.have.isFull) await this.#resume?.saveLayers(encodeBencode(layers));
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
  async open(hooks: OpenHooks): Promise<PieceStore | undefined> {
    const { contentRoot, mode, overwrite, recheck, select, approve } = this.#options;
    const info = await fitToDisk(this.#host, contentRoot, this.#info!);
    this.#fitted = info;
    approve?.(info);
    const { store, unverified, snapshot } = await PieceStore.open(
      { host: this.#host, resume: this.#resume },
      { info, contentRoot, readOnly: mode === 'seed', overwrite, recheck, select },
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
    // With `overwrite`, even the check may rewrite the files of another download.
    if (overwrite) await this.#lockFiles(store);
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
    if (store.have.isComplete && !hooks.isCancelled()) await this.confirmHybrid(hooks.isCancelled);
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
        if (!store.have.isComplete) throw contentIncomplete(store.incompleteFiles, store.have, contentRoot);
        break;
      }
      await this.#lockFiles(store);
      const foreign = await store.foreignFiles();
      if (foreign.length > 0) throw contentExists(foreign);
      await this.#host.files.makeDirectory(contentRoot);
      await store.flushExisting();
      await store.createFiles(extras);
    } while (await hasChanged());
    if (info.format === 'v2') await this.#resume?.saveLayers(encodeBencode(pieceLayersOf(info)!));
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
      options.checkMissing && store?.have.isComplete ? await store.pathsToRepair().catch(() => []) : [];
    this.#warning = paths.length === 0 ? undefined : layoutWarning(paths);
    return change;
  }

  async close(): Promise<void> {
    await this.#store?.close();
    await this.unlockFiles();
    await this.#lock?.release();
    this.#lock = undefined;
  }

  /** Deletes the resume state and the part files of a selection. Keeps the content. */
  async forget(): Promise<void> {
    const { contentRoot, mode, select } = this.#options;
    // Without a store, another download may hold the lock and still need the parts.
    if ((mode === 'download' || select !== undefined) && this.#store !== undefined)
      await this.#host.files.remove(`${contentRoot}/${partsFolderOf(this.#info!)}`);
    await this.#resume?.remove();
  }
}
