/**
 * A torrent's pieces on disk: which are there, adding new ones, and noticing when another program changes the files.
 */
import { type Content, type Host, HostError, type PieceBuffer, type Protection } from '../host/host.ts';
import { Bitfield } from './bitfield.ts';
import { lookAtLinks, statFiles } from './disk-look.ts';
import { editedFiles } from './edited-files.ts';
import type { FilePlace } from './file-places.ts';
import {
  type FilesNow,
  FOREIGN,
  type ForeignFile,
  identitiesBeforeEdits,
  inodeOf,
  isReplaced,
  piecesBesideWritten,
  type RecordedFiles,
  recordedFiles,
  sortFiles,
} from './known-pieces.ts';
import { PieceHasher } from './piece-hasher.ts';
import type { ContentChange, LookOptions, PieceStoreOptions, SnapshotExtras } from './piece-store-types.ts';
import type { ResumeFiles } from './resume.ts';
import { contentDiffers, contentExists, diskError, lacksData, stateError, unreadable } from './status.ts';

/** A careful estimate of one processor's rate. */
const HASH_BYTES_PER_MS = 1e6;
const NONE: ReadonlySet<number> = new Set();
/** Recorded in place of the identity of a file that is not there. */
const MISSING = 'missing';

export class PieceStore {
  readonly content: Content;
  readonly #hasher: PieceHasher;
  /** Pieces on disk and verified. `verify` and `look` change it; after `store` the caller sets the bit. */
  readonly have: Bitfield;
  readonly #host: Host;
  readonly #options: PieceStoreOptions;
  readonly #resume: ResumeFiles | undefined;
  readonly #places: readonly FilePlace[];
  /** What the resume state says. */
  #recorded: RecordedFiles | undefined;
  /** Files as they were at the last look, which is before their pieces were hashed. */
  #files: FilesNow;
  /** Pieces that Skep wrote since the last look. */
  #written = new Set<number>();
  /** Pieces of changed files that are being hashed again. They are not served meanwhile. */
  #doubtful = NONE;
  /** The last look, or creation of files: they come one after the other. */
  #last: Promise<unknown> = Promise.resolve();
  /** Pieces that were hashed when the store was opened. */
  readonly #hashed: Set<number>;
  /**
   * Pieces that only the resume state proves. If another program changed a file while Skep wrote to it, the recorded
   * identity does not show it, so they are read once more when the download is complete.
   */
  readonly #trusted: Set<number>;
  /** All pieces were there, and were checked after that. */
  #isChecked = false;
  /** Pieces that this run wrote. */
  readonly #stored = new Set<number>();
  /** Files that are somebody else's, by their place in the torrent. */
  readonly #foreign = new Set<number>();
  /** Files in which `store` may not change everything. */
  readonly #protected = new Set<number>();
  /**
   * Files that changed since the last run, with their recorded identities. If a user wrote to them, that data is kept:
   * `store` replaces only zeros in them. They remain recorded as changed until they are complete.
   */
  readonly #changedBefore = new Map<FilePlace, string>();
  /** Names the folder `contentRoot`, as long as it is the same. */
  readonly #rootInode: string | undefined;
  #isSaved = false;
  #isClosed = false;
  /** After `write`, a piece may be there in part. After `flush`, the disk may lack what the system has in memory. */
  #failed: 'write' | 'flush' | undefined;

  /** See `openPieceStore`. */
  constructor(
    components: { host: Host; content: Content; resume: ResumeFiles | undefined },
    options: PieceStoreOptions,
    found: {
      places: readonly FilePlace[];
      files: FilesNow;
      recorded: RecordedFiles | undefined;
      hashed: Set<number>;
      trusted: Set<number>;
      rootInode: string | undefined;
    },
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
    this.#rootInode = found.rootInode;
    this.have = new Bitfield(options.info.pieceCount);
  }

  /**
   * Hashes pieces on disk and keeps those that are right. `onProgress` receives how many are done.
   *
   * After a failure of the disk, the system can still read data from memory that the disk never took. It is gone after the
   * next start of the machine. So a download counts only what the disk has, and copies its own files if they lack data.
   */
  async verify(
    indices: readonly number[],
    hooks: { onProgress?: (done: number) => void; isCancelled: () => boolean },
  ): Promise<void> {
    let done = 0;
    const rest: number[] = [];
    const mayLack = !this.#options.readOnly;
    const onHashed = (index: number, isRight: boolean): void => {
      if (isRight) this.have.set(index);
      else if (mayLack) rest.push(index);
      hooks.onProgress?.(++done);
    };
    await this.#hasher.hashEach(indices, hooks.isCancelled, onHashed, mayLack ? 'disk' : 'memory');
    if (rest.length > 0) this.#hasher.readError = undefined;
    const onlyInMemory = await this.#hasher.rightOnes(rest, hooks.isCancelled);
    // Some file systems cannot read from the disk itself.
    const mayLackAll = mayLack && this.#recorded?.hasDiskFailed === true;
    if ((onlyInMemory.length === 0 && !mayLackAll) || hooks.isCancelled()) return;
    const isOwn = ({ index }: FilePlace) =>
      this.#options.overwrite || ![undefined, MISSING].includes(this.#recorded?.identities[index]);
    // All that changed: the disk may also lack what leads to the data.
    const files = this.#filesOf(indices).filter(isOwn);
    if (files.length === 0) return;
    await this.content.rewrite(files.map(({ index }) => index));
    const copied = await this.#hasher.rightOnes(onlyInMemory, hooks.isCancelled, 'disk');
    for (const index of copied) this.have.set(index);
    await this.#accept(files);
  }

  /**
   * Existing files that differ from the torrent and are not Skep's own. Files that may be right are protected from now
   * on: `store` rejects with TorrentError content-exists if they turn out to differ. Call it after `verify`. Rejects
   * with TorrentError if a part of a file cannot be read.
   */
  async foreignFiles(): Promise<ForeignFile[]> {
    if (this.#options.overwrite) return [];
    const recorded = this.#recorded && {
      ...this.#recorded,
      identities: identitiesBeforeEdits(this.#places, this.#files, this.#recorded),
    };
    const { foreign, changed } = this.#sortFiles(this.#places, this.#hashed, recorded);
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
    foreign.push(...(await this.#lookAtLinks()).obstacles);
    return foreign;
  }

  #sortFiles(
    places: readonly FilePlace[],
    hashed: ReadonlySet<number>,
    recorded: RecordedFiles | undefined,
  ): { foreign: ForeignFile[]; changed: FilePlace[] } {
    if (this.#options.overwrite) return { foreign: [], changed: [] };
    const pieces = { ...this.#pieces, hashed };
    const { foreign, unproven, changed } = sortFiles(places, this.#files, pieces, recorded);
    const paths = new Set([...foreign, ...unproven].map(({ path }) => path));
    for (const { index, path } of places) {
      if (paths.has(path)) this.#foreign.add(index);
      else this.#foreign.delete(index);
    }
    this.#protect(unproven, 'all');
    return { foreign, changed };
  }

  get #pieces() {
    return { have: this.have, pieceLength: this.#options.info.pieceLength };
  }

  #protect(files: readonly FilePlace[], protection: Protection): void {
    for (const { index } of files) this.#protected.add(index);
    this.content.protect(
      files.map(({ index }) => index),
      protection,
    );
  }

  /**
   * Creates missing files and gives every file its length. The resume state lists the files before anything is written
   * to them. Rejects with TorrentError content-exists if another program's file has come into the way since the last look.
   */
  createFiles(extras: () => SnapshotExtras): Promise<void> {
    return this.#inOrder(() => this.#createFiles(extras));
  }

  async #createFiles(extras: () => SnapshotExtras): Promise<void> {
    const { obstacles } = await this.#lookAtLinks();
    if (obstacles.length > 0 && !this.#options.overwrite) throw contentExists(obstacles);
    for (const { path } of obstacles) await this.#host.files.remove(`${this.#options.contentRoot}/${path}`);
    const before = this.#files;
    const hasLength = ({ index, length }: FilePlace) => before[index]?.sizeBytes === length;
    const except = new Set(this.#foreign);
    for (const file of this.#places) if (hasLength(file) && this.#isComplete(file)) except.add(file.index);
    // A stop in the middle leaves files that the next run must know as its own.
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

  /** Skep changed `files` as a whole. That hides changes by other programs, so their pieces are read once more. */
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

  async #save(extras: SnapshotExtras, have = this.have, isLast = false): Promise<void> {
    const found = {
      identities: this.#identities,
      isClosed: isLast && this.#failed === undefined,
      hasDiskFailed: this.#failed === 'flush',
    };
    this.#recorded = recordedFiles(have, found);
    const isProven = this.have.isFull && (this.#isChecked || this.#stored.size === 0);
    try {
      await this.#resume?.save({ ...extras, ...found, have: have.toBytes(), isProven });
    } catch (error) {
      throw stateError(error as HostError);
    }
  }

  /** What the resume state records of each file. */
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

  /** Whether peers may be given the piece. */
  serves(index: number): boolean {
    return this.have.has(index) && !this.#doubtful.has(index);
  }

  /** Writes a piece if its hash is right. Rejects with HostError (disk-full and the like). The caller keeps the buffer. */
  async store(index: number, buffer: PieceBuffer): Promise<'stored' | 'corrupt'> {
    const offset = index * this.#options.info.pieceLength;
    this.#written.add(index);
    try {
      const outcome = await this.content.storePiece(buffer, offset, 'sha1', this.#hasher.hashOf(index));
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
      // Again, because a look may have come in between.
      this.#written.add(index);
      this.#isSaved = false;
    }
  }

  #filesOf(pieces: readonly number[]): FilePlace[] {
    return this.#places.filter(({ firstPiece, endPiece }) =>
      pieces.some((piece) => piece >= firstPiece && piece < endPiece),
    );
  }

  /** How long it takes to read back what this run wrote, in milliseconds. */
  get rereadMs(): number {
    return (this.#stored.size * this.#options.info.pieceLength) / HASH_BYTES_PER_MS;
  }

  /**
   * Finds files that another program changed, hashes their pieces again, and updates `have`. `seeks` also tries missing
   * pieces: the file may have been restored. Resolves with undefined if nothing had to be read. Otherwise a file may have
   * changed after it was read, which the next look finds.
   *
   * A change does not show in the identity of a file that Skep still wrote to. So `rereads` also hashes all that this run
   * wrote, and `proves` also what was there before.
   */
  look(options: LookOptions): Promise<ContentChange | undefined> {
    return this.#inOrder(() => this.#look(options));
  }

  #inOrder<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#last.then(work);
    this.#last = result.catch(() => undefined);
    return result;
  }

  async #look({ seeks, rereads, proves }: LookOptions): Promise<ContentChange | undefined> {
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
    const suspects = new Set(rereads ? this.#stored : NONE);
    const old = proves ? [this.#trusted, piecesBesideWritten(this.#places, this.have, this.#stored)] : [];
    for (const pieces of old) for (const piece of pieces) suspects.add(piece);
    if (changed.length + suspects.size === 0) {
      this.#isChecked ||= proves === true;
      return undefined;
    }
    this.#isSaved = false;
    for (const { firstPiece, endPiece } of changed)
      for (let piece = firstPiece; piece < endPiece; piece++)
        if (seeks || this.have.has(piece)) suspects.add(piece);
    const had = Bitfield.from(this.have.toBytes(), this.have.size)!;
    this.#hasher.readError = undefined;
    const { lost, restored } = await this.#hashAgain(suspects, proves ? 'disk' : 'memory');
    this.#isChecked ||= proves === true;
    const recorded = { have: had, identities: before.map((file) => file?.identity) };
    const { foreign } = this.#sortFiles(changed, suspects, recorded);
    const touched = changed.length > 0 ? changed : this.#filesOf(lost);
    return {
      files: touched.map(({ path }) => path),
      lost,
      restored,
      foreign,
      readError: this.#hasher.readError,
    };
  }

  /** Rejects with TorrentError if the folder of an unfinished download was replaced: its disk may have been removed. */
  async #requireRoot(): Promise<void> {
    if (this.#options.readOnly || this.have.isFull) return;
    const root = await this.#host.files.stat(this.#options.contentRoot);
    if (root === undefined || inodeOf(root.identity) !== this.#rootInode)
      throw diskError(new HostError('not-found', 'the folder is gone'));
  }

  /** Rejects with TorrentError if `source` is disk, and the disk lacks what the system still has in memory. */
  async #hashAgain(
    suspects: ReadonlySet<number>,
    source: 'memory' | 'disk',
  ): Promise<Pick<ContentChange, 'lost' | 'restored'>> {
    this.#doubtful = suspects;
    const lost: number[] = [];
    const restored: number[] = [];
    const isCancelled = () => this.#isClosed;
    const onHashed = (index: number, isRight: boolean): void => {
      if (isRight !== this.have.has(index)) (isRight ? restored : lost).push(index);
    };
    await this.#hasher.hashEach([...suspects], isCancelled, onHashed, source);
    const [inMemory] = source === 'disk' ? await this.#hasher.rightOnes(lost, isCancelled) : [];
    if (inMemory !== undefined) throw lacksData(this.#filesOf([inMemory])[0]!.path);
    this.#doubtful = NONE;
    for (const index of lost) this.have.clear(index);
    for (const index of restored) this.have.set(index);
    for (const index of suspects) {
      this.#trusted.delete(index);
      this.#hashed.add(index);
    }
    return { lost, restored };
  }

  /** Whether another program removed or replaced a link, or made a file longer or shorter than the torrent says. */
  async lacksSomething(): Promise<boolean> {
    if (this.#places.some(({ index, length }) => this.#files[index]?.sizeBytes !== length)) return true;
    const { missing, obstacles } = await this.#lookAtLinks();
    return missing.length + obstacles.length > 0;
  }

  /**
   * Looks, and saves what the next start continues from. One call at a time. `isLast` saves even if only totals
   * changed.
   */
  async checkpoint(
    extras: () => SnapshotExtras,
    { seeks, isLast }: { readonly seeks: boolean; readonly isLast: boolean },
  ): Promise<ContentChange | undefined> {
    const isChanged = !this.#isSaved;
    // Pieces stored from here on belong to the next call.
    this.#isSaved = true;
    try {
      const have = Bitfield.from(this.have.toBytes(), this.have.size)!;
      const isSynced = !isChanged || this.#options.readOnly || (await this.#sync());
      const change = await this.look({ seeks });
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
   * Makes what was there, and perhaps was never flushed, survive a loss of power. Call it before `createFiles`.
   * Rejects with HostError if the disk fails.
   */
  async flushFound(): Promise<void> {
    const identities = this.#recorded?.identities;
    const changed = this.#places.filter(
      ({ index }) => this.#files[index] !== undefined && identities?.[index] !== this.#files[index].identity,
    );
    const files = changed.map(({ index }) => index);
    if (files.length > 0) await this.#sync(files);
  }

  /** False if a file is gone. Rejects with TorrentError if the disk fails: the store must then be opened again. */
  async #sync(files: readonly number[] = []): Promise<boolean> {
    try {
      await this.content.sync(files);
      return true;
    } catch (error) {
      if (error instanceof HostError && error.code === 'not-found') return false;
      this.#failed = 'flush';
      // The next run will say so if the state cannot be written either.
      await this.#resume?.recordFailure().catch(() => undefined);
      throw diskError(error as HostError);
    }
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return this.content.close();
  }

  #lookAtLinks() {
    return lookAtLinks(this.#host, this.#options.contentRoot, this.#options.info.links);
  }

  #statFiles(): Promise<FilesNow> {
    return statFiles(this.#host, this.#options.contentRoot, this.#places);
  }
}
