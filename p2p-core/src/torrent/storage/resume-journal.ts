/** Saves a piece store's resume state, and remembers what it saved last. */
import type { HostError } from '@skep/host';
import { Bitfield } from '../bitfield.ts';
import { stateError } from '../status.ts';
import type { FilePlace } from './file-places.ts';
import { type FileRecord, recordedInode } from './file-state.ts';
import type { ResumeFiles, ResumeSnapshot } from './resume.ts';

/** The part of a snapshot that describes the files. */
export interface SavedFiles extends Pick<ResumeSnapshot, 'isClosed' | 'hasDiskFailed'> {
  readonly have: Bitfield;
  /** By path. */
  readonly files: Map<string, FileRecord>;
}

export class ResumeJournal {
  /** The last snapshot of this run or an earlier one. */
  saved: SavedFiles | undefined;
  /** Whether the pieces may have changed since the last save. */
  isDirty = true;
  /** A failed write may leave a partial piece. A failed flush may leave data only in the page cache. */
  #failed: 'write' | 'flush' | undefined;
  readonly #resume: ResumeFiles | undefined;
  /** Files that only an earlier run selected. A later run must still know them as Skep's own. */
  readonly #unselected = new Map<string, FileRecord>();

  /** Without `resume`, snapshots stay in memory. */
  constructor(
    resume: ResumeFiles | undefined,
    snapshot: ResumeSnapshot | undefined,
    { places, pieceCount }: { readonly places: readonly FilePlace[]; readonly pieceCount: number },
  ) {
    this.#resume = resume;
    const have = snapshot && Bitfield.from(snapshot.have, pieceCount);
    this.saved = have && { ...snapshot, have, files: new Map(snapshot.files) };
    const selected = new Set(places.map(({ path }) => path));
    for (const [path, record] of snapshot?.files ?? []) {
      const inode = recordedInode(record);
      // The record becomes stale, because this run does not save the file's pieces.
      if (inode !== undefined && !selected.has(path)) this.#unselected.set(path, { kind: 'stale', inode });
    }
  }

  /** `isLast` says that Skep will write nothing after this snapshot. Rejects with TorrentError. */
  async save(
    snapshot: Omit<ResumeSnapshot, keyof SavedFiles> & Pick<SavedFiles, 'have' | 'files'>,
    isLast: boolean,
  ): Promise<void> {
    const have = snapshot.have.clone();
    const files = new Map([...snapshot.files, ...this.#unselected]);
    const flags = { isClosed: isLast && this.#failed === undefined, hasDiskFailed: this.#failed === 'flush' };
    this.saved = { have, files, ...flags };
    try {
      await this.#resume?.save({ ...snapshot, ...flags, files, have: have.toBytes() });
    } catch (error) {
      throw stateError(error as HostError);
    }
  }

  noteFailedWrite(): void {
    this.#failed ??= 'write';
  }

  /** Also marks the saved snapshot, so that the next run distrusts it. */
  async noteFailedFlush(): Promise<void> {
    this.#failed = 'flush';
    // Ignore errors here. If the resume state is not writable, the next run reports that.
    await this.#resume?.recordFailure().catch(() => undefined);
  }
}
