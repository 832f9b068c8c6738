/** Decides what a torrent does when its disk fails, or when another program changes its files. */
import type { Host, HostError } from '@skep/host';
import type { Transfer } from '../peers/transfer.ts';
import {
  contentChanged,
  contentExists,
  contentLost,
  diskError,
  readFailure,
  TorrentError,
  type TorrentState,
} from '../status.ts';
import type { ContentChange, SnapshotExtras } from './piece-store-types.ts';

/** The torrent, as `DiskProblems` sees it. */
export interface DiskProblemsOwner {
  readonly host: Host;
  readonly contentRoot: string;
  state(): TorrentState;
  isStopping(): boolean;
  hasError(): boolean;
  transfer(): Transfer | undefined;
  extras(): SnapshotExtras;
  /** Shows or clears a problem that does not stop the torrent. */
  warn(error: TorrentError | undefined): void;
  /** Enters the `error` state, and keeps the transfer. */
  fail(error: TorrentError): void;
  /** Enters the `error` state, and ends the transfer. `resume` then checks the files again. */
  abort(error: TorrentError): void;
  disconnectAll(reason: string): void;
}

export class DiskProblems {
  readonly #torrent: DiskProblemsOwner;

  constructor(torrent: DiskProblemsOwner) {
    this.#torrent = torrent;
  }

  /** Handles edits by other programs. A download fetches lost pieces again; a seed serves the rest. */
  onChange(change: ContentChange | undefined): void {
    const torrent = this.#torrent;
    if (change === undefined || torrent.state() === 'error') return;
    const { files, lost, restored, foreign, readError } = change;
    if (lost.length + restored.length + foreign.length === 0) return;
    if (torrent.state() === 'seeding') {
      const { have } = torrent.transfer()!.store;
      // The protocol cannot withdraw a `have`. Peers get the new bitfield when they connect again.
      torrent.disconnectAll('Some of the content changed.');
      torrent.warn(have.isComplete ? undefined : contentLost(files, have));
    } else if (torrent.isStopping()) {
      return;
    } else if (foreign.length > 0) {
      torrent.abort(contentExists(foreign));
    } else if (readError !== undefined) {
      torrent.abort(readFailure(readError));
    } else if (lost.length > 0) {
      torrent.transfer()!.refetch(lost);
      torrent.warn(contentChanged(files, lost.length));
    }
  }

  /** Handles a failed read for an upload. Either the disk failed, or the data is missing, perhaps briefly. */
  async onReadError(error: HostError): Promise<void> {
    const torrent = this.#torrent;
    this.onChange(await torrent.transfer()!.store.scan({}));
    // Ignore the error if lost pieces are already reported: the read may have been for one of them.
    if (!torrent.hasError() && !torrent.isStopping() && error.code !== 'not-found') throw readFailure(error);
  }

  /** Pauses downloads after a failed write. Recreates removed files if the content folder still exists. */
  async onStoreError(error: HostError | TorrentError): Promise<void> {
    const { host, contentRoot } = this.#torrent;
    const transfer = this.#torrent.transfer();
    if (transfer === undefined) return;
    transfer.downloads.pause();
    if (error instanceof TorrentError) return this.#torrent.abort(error);
    if (error.code !== 'not-found' || (await host.files.stat(contentRoot)) === undefined)
      return this.#onDiskError(error);
    this.onChange(await transfer.store.scan({}));
    if (this.#torrent.state() === 'downloading') await this.createFiles();
  }

  onCheckpointError(error: unknown): void {
    if (error instanceof TorrentError) this.#torrent.abort(error);
    else if (!this.#torrent.isStopping()) this.#onDiskError(error as HostError);
  }

  /** Recreates removed files and links, and restores file lengths that another program changed. */
  async createFiles(): Promise<void> {
    const { downloads, store } = this.#torrent.transfer()!;
    downloads.pause();
    try {
      await store.createFiles(this.#torrent.extras);
      if (this.#torrent.state() === 'downloading') downloads.resume();
    } catch (error) {
      if (!(error instanceof TorrentError)) throw error;
      this.#torrent.abort(error);
    }
  }

  #onDiskError(error: HostError): void {
    this.#torrent.transfer()?.downloads.pause();
    this.#torrent.fail(diskError(error));
  }
}
