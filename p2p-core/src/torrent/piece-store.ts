/** Tracks and writes a torrent's pieces on disk, and detects when another program changes the files. */
import { type Content, type Host, HostError, type PieceBuffer, type Protection } from '../host/host.ts';
import { pieceHashAt } from '../metainfo/index.ts';
import { Bitfield } from './bitfield.ts';
import { checkLinks, removeObstacle, statFiles } from './disk-scan.ts';
import { editedFiles } from './edited-files.ts';
import type { FilePlace } from './file-places.ts';
import {
  classifyFiles,
  type FileStats,
  FOREIGN,
  type ForeignFile,
  followCopies,
  identitiesBeforeEdits,
  inodeOf,
  isReplaced,
  piecesBesideWritten,
  type RecordedFiles,
  recordedFiles,
} from './known-pieces.ts';
import { PieceHasher } from './piece-hasher.ts';
import type {
  ContentChange,
  FoundPieces,
  PieceStoreOptions,
  ScanOptions,
  SnapshotExtras,
} from './piece-store-types.ts';
import type { ResumeFiles } from './resume.ts';
import { contentDiffers, contentExists, diskError, lacksData, stateError, unreadable } from './status.ts';
import type { StoredPieces } from './stored-pieces.ts';

const NONE: ReadonlySet<number> = new Set();
/** Recorded as the identity of a missing file. */
const MISSING = 'missing';

export class PieceStore {
  readonly content: Content;
  readonly #hasher: PieceHasher;
  /** Verified pieces on disk. `verify` and `scan` update it; after `store`, the caller sets the bit. */
  readonly have: StoredPieces;
  readonly #host: Host;
  readonly #options: PieceStoreOptions;
  readonly #resume: ResumeFiles | undefined;
  readonly #places: readonly FilePlace[];
  #recorded: RecordedFiles | undefined;
  /** File stats from the last scan, taken before it hashed any pieces. */
  #files: FileStats;
  /** Pieces that Skep wrote since the last scan. */
  #written = new Set<number>();
  /** Pieces that are being hashed again. They are not served in the meantime. */
  #rehashing = NONE;
  /** Tail of the queue that runs `scan` and `createFiles` one at a time. */
  #last: Promise<unknown> = Promise.resolve();
  /** Pieces whose validity is known, from hashing or from the resume state. */
  readonly #hashed: Set<number>;
  /**
   * Pieces that are assumed to be valid. A file's identity does not reveal edits that were made while Skep
   * was writing to it, so these pieces are hashed when the download completes.
   */
  readonly #trusted: Set<number>;
  /** The final check of the completed download has run. */
  #isChecked = false;
  /** Pieces that this run wrote. */
  readonly #stored = new Set<number>();
  /** Indices of files that belong to another program. */
  readonly #foreign = new Set<number>();
  /** Indices of files that are protected with `Content.protect`. */
  readonly #protected = new Set<number>();
  /**
   * Files that may contain user edits, with their earlier identities. The resume state keeps that identity
   * until the file is complete, so the next run sees a change and overwrites only zeros.
   */
  readonly #changedBefore = new Map<FilePlace, string>();
  readonly #found: Pick<FoundPieces, 'rootInode' | 'toRecord'>;
  #isSaved = false;
  #isClosed = false;
  /** A failed write may leave a partial piece. A failed flush may leave data only in the page cache. */
  #failed: 'write' | 'flush' | undefined;

  /** See `openPieceStore`. */
  constructor(
    components: { host: Host; content: Content; resume: ResumeFiles | undefined },
    options: PieceStoreOptions,
    found: FoundPieces,
  ) {
    this.#host = components.host;
    this.content = components.content;
    this.#resume = components.resume;
    this.#options = options;
    this.#hasher = new PieceHasher(components, options.info, (piece) =>
      this.#filesOf([piece]).every((file) => this.#files[file.index]?.sizeBytes === file.length),
    );
    this.#places = found.places;
    this.#files = found.files;
    this.#recorded = found.recorded;
    this.#hashed = found.hashed;
    this.#trusted = found.trusted;
    this.#found = { rootInode: found.rootInode, toRecord: found.toRecord };
    this.have = found.have;
  }

  /**
   * Hashes pieces and adds the valid ones to `have`. `onProgress` receives the number hashed so far.
   *
   * After a disk failure, the page cache can hold data that never reached the disk and that a reboot would
   * lose. A download therefore bypasses the cache, and rewrites its own files if the disk lacks data.
   */
  async verify(
    indices: readonly number[],
    hooks: { onProgress?: (done: number) => void; isCancelled: () => boolean },
  ): Promise<void> {
    let done = 0;
    const rest: number[] = [];
    const mayLack = !this.#options.readOnly;
    const onHashed = (index: number, isValid: boolean): void => {
      if (isValid) this.have.set(index);
      else if (mayLack) rest.push(index);
      hooks.onProgress?.(++done);
    };
    await this.#hasher.hashEach(indices, hooks.isCancelled, onHashed, mayLack ? 'disk' : 'memory');
    if (rest.length > 0) this.#hasher.readError = undefined;
    const onlyInMemory = await this.#hasher.validPieces(rest, hooks.isCancelled);
    // Some file systems cannot bypass the cache, so always rewrite after a known failure.
    const mayLackAll = mayLack && this.#recorded?.hasDiskFailed === true;
    if ((onlyInMemory.length === 0 && !mayLackAll) || hooks.isCancelled()) return;
    const isOwn = ({ index }: FilePlace) =>
      this.#options.overwrite || ![undefined, MISSING].includes(this.#recorded?.identities[index]);
    // Rewrite all changed files, because the disk may also have lost file system metadata.
    const files = this.#filesOf(indices).filter(isOwn);
    if (files.length === 0) return;
    await this.content.rewrite(files.map(({ index }) => index));
    const copied = await this.#hasher.validPieces(onlyInMemory, hooks.isCancelled, 'disk');
    for (const index of copied) this.have.set(index);
    const originals = this.#files;
    await this.#accept(files);
    this.#recorded &&= followCopies(this.#recorded, originals, this.#files);
  }

  /**
   * Returns existing files that differ from the torrent and do not belong to Skep. Call it after `verify`.
   * Also protects files that cannot be verified yet: if they turn out to differ, `store` rejects with
   * TorrentError `content-exists`. Rejects with TorrentError if a file cannot be read.
   */
  async foreignFiles(): Promise<ForeignFile[]> {
    if (this.#options.overwrite) return [];
    const recorded = this.#recorded && {
      ...this.#recorded,
      identities: identitiesBeforeEdits(this.#places, this.#files, this.#recorded),
    };
    const { foreign, changed } = this.#classifyFiles(this.#places, this.#hashed, recorded);
    const isClosed = recorded?.isClosed === true;
    foreign.push(
      ...(await editedFiles(this.#hasher, { places: this.#places, changed }, this.#files, {
        ...this.#pieces,
        isClosed,
      })),
    );
    for (const file of changed) {
      const identity = recorded?.identities[file.index];
      if (identity !== undefined) this.#changedBefore.set(file, identity);
    }
    this.#protect(changed, 'data');
    if (foreign.length > 0 && this.#hasher.readError !== undefined) throw unreadable(this.#hasher.readError);
    foreign.push(...(await this.#checkLinks()).obstacles);
    return foreign;
  }

  #classifyFiles(
    places: readonly FilePlace[],
    hashed: ReadonlySet<number>,
    recorded: RecordedFiles | undefined,
  ): { foreign: ForeignFile[]; changed: FilePlace[] } {
    if (this.#options.overwrite) return { foreign: [], changed: [] };
    const pieces = { ...this.#pieces, hashed };
    const { foreign, unverified, changed } = classifyFiles(places, this.#files, pieces, recorded);
    const paths = new Set([...foreign, ...unverified].map(({ path }) => path));
    for (const { index, path } of places) {
      if (paths.has(path)) this.#foreign.add(index);
      else this.#foreign.delete(index);
    }
    this.#protect(unverified, 'all');
    return { foreign, changed };
  }

  get #pieces() {
    return { have: this.have, pieceLength: this.#options.info.pieceLength };
  }

  #protect(files: readonly FilePlace[], protection: Protection): void {
    const indices = files.map(({ index }) => index);
    for (const index of indices) this.#protected.add(index);
    this.content.protect(indices, protection);
  }

  /**
   * Creates missing files and sets all file lengths. Records the files in the resume state before writing to
   * them. Rejects with TorrentError `content-exists` if a foreign file has appeared since the last scan.
   */
  createFiles(extras: () => SnapshotExtras): Promise<void> {
    return this.#inOrder(() => this.#createFiles(extras));
  }

  async #createFiles(extras: () => SnapshotExtras): Promise<void> {
    const { obstacles } = await this.#checkLinks();
    if (obstacles.length > 0 && !this.#options.overwrite) throw contentExists(obstacles);
    for (const { path } of obstacles) await removeObstacle(this.#host, this.#options.contentRoot, path);
    const before = this.#files;
    const hasLength = ({ index, length }: FilePlace) => before[index]?.sizeBytes === length;
    const except = new Set(this.#foreign);
    for (const file of this.#places) if (hasLength(file) && this.#isComplete(file)) except.add(file.index);
    // Save first, so that the next run recognizes the new files if this one is interrupted.
    if (this.#recorded === undefined) await this.#save(extras());
    const onCreated = async (created: ReadonlySet<number>): Promise<void> => {
      const files = await this.#statFiles();
      const others = this.#places.filter(
        ({ index }) =>
          !created.has(index) &&
          isReplaced(before[index], files[index]) &&
          (before[index] === undefined || files[index]?.sizeBytes !== 0),
      );
      if (others.length > 0 && !this.#options.overwrite) throw contentDiffers(others);
      this.#files = files.map((file, index) => (created.has(index) ? file : before[index]));
      await this.#save(extras());
    };
    await this.content.createFiles({ except, onCreated });
    await this.#accept(this.#places.filter((file) => !hasLength(file)));
  }

  /**
   * Updates the stats of files that Skep resized or rewrote. That may hide edits by other programs, so the
   * final check hashes their pieces again.
   */
  async #accept(files: readonly FilePlace[]): Promise<void> {
    const now = await this.#statFiles();
    const accepted = [...this.#files];
    for (const { index, firstPiece, endPiece } of files) {
      accepted[index] = now[index];
      for (let piece = firstPiece; piece < endPiece; piece++)
        if (this.have.has(piece)) this.#trusted.add(piece);
    }
    this.#files = accepted;
  }

  async #save(extras: SnapshotExtras, have: Bitfield = this.have, isLast = false): Promise<void> {
    const found = {
      ...this.#found.toRecord(this.#identities),
      isClosed: isLast && this.#failed === undefined,
      hasDiskFailed: this.#failed === 'flush',
    };
    this.#recorded = recordedFiles(have, found);
    const isVerified = this.have.isComplete && (this.#isChecked || this.#stored.size === 0);
    try {
      await this.#resume?.save({ ...extras, ...found, have: have.toBytes(), isVerified });
    } catch (error) {
      throw stateError(error as HostError);
    }
  }

  /** The file identities to save in the resume state. */
  get #identities(): string[] {
    const identities = this.#options.info.files.map((_, index) =>
      this.#foreign.has(index) ? FOREIGN : (this.#files[index]?.identity ?? MISSING),
    );
    for (const [file, identity] of this.#changedBefore)
      if (!this.#foreign.has(file.index) && !this.#isComplete(file)) identities[file.index] = identity;
    return identities;
  }

  #isComplete({ firstPiece, endPiece }: FilePlace): boolean {
    for (let piece = firstPiece; piece < endPiece; piece++) if (!this.have.has(piece)) return false;
    return true;
  }

  /** Paths of the files that lack a piece. */
  get incompleteFiles(): string[] {
    return this.#places.filter((file) => !this.#isComplete(file)).map(({ path }) => path);
  }

  /** Whether the piece may be uploaded. */
  serves(index: number): boolean {
    return this.have.has(index) && !this.#rehashing.has(index);
  }

  /** Writes a piece if its hash matches. Disk errors reject with HostError. The caller owns the buffer. */
  async store(index: number, buffer: PieceBuffer): Promise<'stored' | 'corrupt'> {
    const offset = index * this.#options.info.pieceLength;
    const { algorithm, digest } = pieceHashAt(this.#options.info, index);
    this.#written.add(index);
    try {
      const outcome = await this.content.storePiece(buffer, offset, algorithm, digest);
      if (outcome === 'stored') this.#stored.add(index);
      return outcome;
    } catch (error) {
      const isOther = error instanceof HostError && error.code === 'exists';
      if (!isOther) this.#failed ??= 'write';
      if (!isOther) throw error;
      const others = this.#filesOf([index]).filter((file) => this.#protected.has(file.index));
      for (const file of others) this.#foreign.add(file.index);
      throw contentDiffers(others);
    } finally {
      // Add the piece again, because a scan may have reset the set during the write.
      this.#written.add(index);
      this.#isSaved = false;
    }
  }

  #filesOf(pieces: readonly number[]): FilePlace[] {
    return this.#places.filter(({ firstPiece, endPiece }) =>
      pieces.some((piece) => piece >= firstPiece && piece < endPiece),
    );
  }

  /** Estimated time to read and hash all pieces that this run wrote. */
  get rereadMs(): number {
    return this.#hasher.diskMsPerPiece * this.#stored.size;
  }

  /**
   * Finds files that another program changed, hashes their pieces again, and updates `have`. Resolves with
   * undefined if there was nothing to check. The next scan detects changes that happen during hashing.
   * Skep's own writes hide other edits to the same file; `checkWritten` and `checkExisting` find those.
   */
  scan(options: ScanOptions): Promise<ContentChange | undefined> {
    return this.#inOrder(() => this.#scan(options));
  }

  #inOrder<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#last.then(work);
    this.#last = result.catch(() => undefined);
    return result;
  }

  async #scan({
    checkMissing,
    checkWritten,
    checkExisting,
  }: ScanOptions): Promise<ContentChange | undefined> {
    const written = this.#written;
    this.#written = new Set();
    const before = this.#files;
    const files = await this.#statFiles();
    this.#files = files;
    const replaced = this.#places.filter(({ index }) => isReplaced(before[index], files[index]));
    if (replaced.length > 0) await this.#requireRoot();
    this.content.reopen(replaced.map(({ index }) => index));
    const changed = this.#places.filter(({ index, length, firstPiece, endPiece }) => {
      const [old, now] = [before[index], files[index]];
      if (now?.identity === old?.identity) return false;
      if (now?.sizeBytes !== length || isReplaced(old, now)) return true;
      for (let piece = firstPiece; piece < endPiece; piece++)
        if (written.has(piece) || this.#written.has(piece)) return false;
      return true;
    });
    for (const file of changed) {
      const old = this.#changedBefore.get(file) ?? before[file.index]?.identity;
      if (old === undefined || files[file.index] === undefined) this.#changedBefore.delete(file);
      else this.#changedBefore.set(file, old);
    }
    const suspects = new Set(checkWritten ? this.#stored : NONE);
    const old = checkExisting
      ? [this.#trusted, piecesBesideWritten(this.#places, this.have, this.#stored)]
      : [];
    for (const pieces of old) for (const piece of pieces) suspects.add(piece);
    if (changed.length + suspects.size === 0) {
      this.#isChecked ||= checkExisting === true;
      return undefined;
    }
    this.#isSaved = false;
    for (const { firstPiece, endPiece } of changed)
      for (let piece = firstPiece; piece < endPiece; piece++)
        if (checkMissing || this.have.has(piece)) suspects.add(piece);
    const had = Bitfield.from(this.have.toBytes(), this.have.size)!;
    this.#hasher.readError = undefined;
    const { lost, restored } = await this.#hashAgain(suspects, checkExisting ? 'disk' : 'memory');
    this.#isChecked ||= checkExisting === true;
    const recorded = { have: had, identities: before.map((file) => file?.identity) };
    const { foreign } = this.#classifyFiles(changed, suspects, recorded);
    const touched = changed.length > 0 ? changed : this.#filesOf(lost);
    return {
      files: touched.map(({ path }) => path),
      lost,
      restored,
      foreign,
      readError: this.#hasher.readError,
    };
  }

  /** Rejects with TorrentError if an unfinished download's folder is gone, replaced or unmounted. */
  async #requireRoot(): Promise<void> {
    if (this.#options.readOnly || this.have.isComplete) return;
    const root = await this.#host.files.stat(this.#options.contentRoot);
    if (root === undefined || inodeOf(root.identity) !== this.#found.rootInode)
      throw diskError(new HostError('not-found', 'the folder is gone'));
  }

  /** Rejects with TorrentError if `source` is `disk` and a piece is valid only in the page cache. */
  async #hashAgain(
    suspects: ReadonlySet<number>,
    source: 'memory' | 'disk',
  ): Promise<Pick<ContentChange, 'lost' | 'restored'>> {
    this.#rehashing = suspects;
    const lost: number[] = [];
    const restored: number[] = [];
    const isCancelled = () => this.#isClosed;
    const onHashed = (index: number, isValid: boolean): void => {
      if (isValid !== this.have.has(index)) (isValid ? restored : lost).push(index);
    };
    await this.#hasher.hashEach([...suspects], isCancelled, onHashed, source);
    const [inMemory] = source === 'disk' ? await this.#hasher.validPieces(lost, isCancelled) : [];
    if (inMemory !== undefined) throw lacksData(this.#filesOf([inMemory])[0]!.path);
    this.#rehashing = NONE;
    for (const index of lost) this.have.clear(index);
    for (const index of restored) this.have.set(index);
    for (const index of suspects) {
      this.#trusted.delete(index);
      this.#hashed.add(index);
    }
    return { lost, restored };
  }

  /** Paths of missing or replaced links, and of files with the wrong length. */
  async pathsToRepair(): Promise<string[]> {
    const resized = this.#places.filter(({ index, length }) => this.#files[index]?.sizeBytes !== length);
    const { missing, obstacles } = await this.#checkLinks();
    return [...resized, ...obstacles].map(({ path }) => path).concat(missing);
  }

  /**
   * Flushes and scans the files, then saves the resume state. Calls must not overlap. `isLast` forces a save
   * even if no piece has changed.
   */
  async checkpoint(
    extras: () => SnapshotExtras,
    { checkMissing, isLast }: { readonly checkMissing: boolean; readonly isLast: boolean },
  ): Promise<ContentChange | undefined> {
    const isChanged = !this.#isSaved;
    // Set this first: a piece that is stored during this call clears it, and the next call saves again.
    this.#isSaved = true;
    try {
      const have = Bitfield.from(this.have.toBytes(), this.have.size)!;
      const isSynced = !isChanged || this.#options.readOnly || (await this.#sync());
      const change = await this.scan({ checkMissing });
      if (!isSynced) {
        this.#isSaved = false;
        return change;
      }
      if (this.#resume === undefined || !(isChanged || isLast || change !== undefined)) return change;
      for (const index of change?.lost ?? []) have.clear(index);
      await this.#save(extras(), have, isLast);
      return change;
    } catch (error) {
      this.#isSaved = false;
      throw error;
    }
  }

  /**
   * Flushes existing files that the resume state does not cover, so that they survive a power loss. Call it
   * before `createFiles`. Rejects with TorrentError if the disk fails.
   */
  async flushExisting(): Promise<void> {
    const identities = this.#recorded?.identities;
    const changed = this.#places.filter(
      ({ index }) => this.#files[index] !== undefined && identities?.[index] !== this.#files[index].identity,
    );
    const files = changed.map(({ index }) => index);
    if (files.length > 0) await this.#sync(files);
  }

  /** Returns false if a file is gone. Rejects with TorrentError if the disk fails; reopen the store then. */
  async #sync(files: readonly number[] = []): Promise<boolean> {
    try {
      await this.content.sync(files);
      return true;
    } catch (error) {
      if (error instanceof HostError && error.code === 'not-found') return false;
      if (error instanceof HostError && error.code === 'unsafe-path') throw diskError(error);
      this.#failed = 'flush';
      // Ignore errors here. If the resume state is not writable, the next run reports that.
      await this.#resume?.recordFailure().catch(() => undefined);
      throw diskError(error as HostError);
    }
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return this.content.close();
  }

  #checkLinks() {
    return checkLinks(this.#host, this.#options.contentRoot, this.#options.info.links);
  }

  #statFiles(): Promise<FileStats> {
    return statFiles(this.#host, this.#options.contentRoot, this.#places, this.#options.readOnly);
  }
}
