/**
 * Tracks and writes a torrent's pieces on disk, and detects when another program changes the files.
 *
 * A download calls `open`, `verify`, `foreignFiles`, `flushExisting` and `createFiles` in this order. Then it calls
 * `store` for each piece, and `checkpoint` or `scan` from time to time. Each file has one state, which only
 * `transition` changes. file-state.ts has the rules.
 */
import {
  type Content,
  type FileStat,
  type Host,
  HostError,
  type PieceBuffer,
  type Protection,
} from '@skep/host';
import { SerialQueue } from '@skep/host/timing';
import { pieceHashAt } from '../../metainfo/index.ts';
import type { Bitfield } from '../bitfield.ts';
import {
  contentDiffers,
  contentExists,
  diskError,
  type ForeignFile,
  lacksData,
  unreadable,
} from '../status.ts';
import { checkLinks, removeObstacle, statFiles } from './disk-scan.ts';
import { editedFiles } from './edited-files.ts';
import { type FilePlace, isComplete, matchingBytesOf, piecesOf, placeFiles } from './file-places.ts';
import {
  type FileEvent,
  type FileRecord,
  type FileState,
  hasIdentity,
  inodeOf,
  isReplaced,
  nextState,
  own,
  recordedInode,
  recordOf,
  recordToSave,
} from './file-state.ts';
import { classifyFiles, knownPieces, recordBeforeEdits, wantedPieces } from './known-pieces.ts';
import { PieceHasher } from './piece-hasher.ts';
import { PieceHistory } from './piece-history.ts';
import type { ContentChange, PieceStoreOptions, ScanOptions, SnapshotExtras } from './piece-store-types.ts';
import type { ResumeFiles, ResumeSnapshot } from './resume.ts';
import { ResumeJournal } from './resume-journal.ts';
import { selectFiles } from './selection.ts';
import { StoredPieces } from './stored-pieces.ts';

const noPieces: ReadonlySet<number> = new Set();

interface TrackedFile extends FilePlace {
  state: FileState;
  /** From the last scan, taken before it hashed any pieces. Undefined if the file is missing. */
  stat: FileStat | undefined;
  /** Whether `Content.protect` covers the file. */
  isProtected: boolean;
}

function transition(file: TrackedFile, event: FileEvent): void {
  file.state = nextState(file.state, event);
}

const hasLength = ({ stat, length }: TrackedFile): boolean => stat?.sizeBytes === length;

interface Components {
  readonly host: Host;
  readonly content: Content;
  readonly have: StoredPieces;
  readonly files: readonly TrackedFile[];
  readonly history: PieceHistory;
  readonly journal: ResumeJournal;
}

/** `rootInode` is the inode of `contentRoot` at startup, to detect a replaced folder. */
type Options = PieceStoreOptions & { readonly rootInode: string | undefined };

export class PieceStore {
  readonly content: Content;
  /** Verified pieces on disk. `verify` and `scan` update it; after `store`, the caller sets the bit. */
  readonly have: StoredPieces;
  readonly #host: Host;
  readonly #options: Options;
  readonly #files: readonly TrackedFile[];
  readonly #hasher: PieceHasher;
  readonly #history: PieceHistory;
  readonly #journal: ResumeJournal;
  /** Runs `scan` and `createFiles` one at a time. */
  readonly #queue = new SerialQueue();
  /** Pieces that are being hashed again. They are not served in the meantime. */
  #rehashing = noPieces;
  #isClosed = false;

  /**
   * Opens a store with the pieces that can be trusted without hashing. The `unverified` pieces may also be on
   * disk; pass them to `verify`. Rejects with TorrentError if no file is selected.
   */
  static async open(
    { host, resume }: { host: Host; resume: ResumeFiles | undefined },
    options: PieceStoreOptions,
  ): Promise<{ store: PieceStore; unverified: number[]; snapshot: ResumeSnapshot | undefined }> {
    const { contentRoot: root, readOnly } = options;
    const { info, files: selected, wanted } = selectFiles(options.info, options.select);
    const snapshot = await resume?.load();
    const places = placeFiles(info);
    const journal = new ResumeJournal(resume, snapshot, { places, pieceCount: info.pieceCount });
    const content = await host.payload.openContent({ root, files: info.files, links: info.links, readOnly });
    const stats = await statFiles(host, root, places);
    const files = places.map((place) => ({
      ...place,
      stat: stats[place.index],
      state: own,
      isProtected: false,
    }));
    const trusted = options.recheck ? undefined : journal.saved;
    const { known, unverified } = wantedPieces(knownPieces(files, info, trusted), wanted, snapshot);
    const have = new StoredPieces({ ...info, files: selected }, wanted);
    for (const index of known) have.set(index);
    const history = new PieceHistory(known, unverified);
    const rootInode = recordedInode(recordOf(await host.files.stat(root)));
    const store = new PieceStore(
      { host, content, have, files, history, journal },
      { ...options, info, rootInode },
    );
    return { store, unverified, snapshot };
  }

  private constructor(components: Components, options: Options) {
    this.content = components.content;
    this.have = components.have;
    this.#host = components.host;
    this.#files = components.files;
    this.#history = components.history;
    this.#journal = components.journal;
    this.#options = options;
    this.#hasher = new PieceHasher(components, options.info, (piece) =>
      this.#filesOf([piece]).every(hasLength),
    );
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
    const { saved } = this.#journal;
    const mayLackAll = mayLack && saved?.hasDiskFailed === true;
    if ((onlyInMemory.length === 0 && !mayLackAll) || hooks.isCancelled()) return;
    const savedInode = ({ path }: FilePlace) => recordedInode(saved?.files.get(path));
    // Rewrite all changed files, because the disk may also have lost file system metadata.
    const files = this.#filesOf(indices).filter(
      (file) => this.#options.overwrite || savedInode(file) !== undefined,
    );
    if (files.length === 0) return;
    const originals = new Map(files.map((file) => [file, recordedInode(recordOf(file.stat))]));
    await this.content.rewrite(files.map(({ index }) => index));
    const copied = await this.#hasher.validPieces(onlyInMemory, hooks.isCancelled, 'disk');
    for (const index of copied) this.have.set(index);
    await this.#accept(files);
    // Skep must still recognize the copies. Their records are stale, because an original may hold a user's edits.
    for (const [file, original] of originals) {
      const inode = file.stat && inodeOf(file.stat.identity);
      if (inode && original && inode !== original && savedInode(file) === original)
        saved?.files.set(file.path, { kind: 'stale', inode });
    }
  }

  /**
   * Returns existing files that differ from the torrent and do not belong to Skep. Call it after `verify`.
   * Also protects files that cannot be verified yet: if they turn out to differ, `store` rejects with
   * TorrentError `content-exists`. Rejects with TorrentError if a file cannot be read.
   */
  async foreignFiles(): Promise<ForeignFile[]> {
    if (this.#options.overwrite) return [];
    const { saved } = this.#journal;
    const savedRecord = (file: TrackedFile) => recordBeforeEdits(file, saved);
    const { foreign, changed } = this.#classify(this.#files, this.#history.judged, savedRecord);
    const pieces = { ...this.#pieces, isClosed: saved?.isClosed === true };
    foreign.push(...(await editedFiles(this.#hasher, this.#files, changed, pieces)));
    for (const file of changed) transition(file, { kind: 'resumed', record: savedRecord(file)! });
    this.#protect(changed, 'data');
    if (foreign.length > 0 && this.#hasher.readError !== undefined) throw unreadable(this.#hasher.readError);
    return [...this.#describe(foreign), ...(await this.#checkLinks()).obstacles];
  }

  /** Updates the states of `files` with the results of `classifyFiles`. */
  #classify(
    files: readonly TrackedFile[],
    hashed: ReadonlySet<number>,
    earlierRecord: (file: TrackedFile) => FileRecord | undefined,
  ): { foreign: TrackedFile[]; changed: TrackedFile[] } {
    if (this.#options.overwrite) return { foreign: [], changed: [] };
    const { foreign, unverified, changed } = classifyFiles(files, { ...this.#pieces, hashed }, earlierRecord);
    const differing = new Set([...foreign, ...unverified]);
    for (const file of files) transition(file, { kind: differing.has(file) ? 'differs' : 'cleared' });
    this.#protect(unverified, 'all');
    return { foreign, changed };
  }

  get #pieces() {
    return { have: this.have, pieceLength: this.#options.info.pieceLength };
  }

  #describe(files: readonly TrackedFile[]): ForeignFile[] {
    return files.map((file) => ({
      path: file.path,
      length: file.length,
      sizeBytes: file.stat?.sizeBytes ?? 0,
      matchingBytes: matchingBytesOf(file, this.have, this.#options.info.pieceLength),
    }));
  }

  #protect(files: readonly TrackedFile[], protection: Protection): void {
    for (const file of files) file.isProtected = true;
    const indices = files.map(({ index }) => index);
    this.content.protect(indices, protection);
  }

  /**
   * Creates missing files and sets all file lengths. Records the files in the resume state before writing to
   * them. Rejects with TorrentError `content-exists` if a foreign file has appeared since the last scan.
   */
  createFiles(extras: () => SnapshotExtras): Promise<void> {
    return this.#queue.run(() => this.#createFiles(extras));
  }

  async #createFiles(extras: () => SnapshotExtras): Promise<void> {
    const { obstacles } = await this.#checkLinks();
    if (obstacles.length > 0 && !this.#options.overwrite) throw contentExists(obstacles);
    for (const { path } of obstacles) await removeObstacle(this.#host, this.#options.contentRoot, path);
    const resized = this.#files.filter((file) => !hasLength(file));
    const untouched = this.#files.filter(
      (file) => file.state.kind === 'foreign' || (hasLength(file) && isComplete(file, this.have)),
    );
    // Save first, so that the next run recognizes the new files if this one is interrupted.
    if (this.#journal.saved === undefined) await this.#save(extras());
    const onCreated = async (created: ReadonlySet<number>): Promise<void> => {
      const now = await this.#statFiles();
      const others = this.#files.filter(
        ({ index, stat }) =>
          !created.has(index) &&
          isReplaced(stat, now[index]) &&
          (stat === undefined || now[index]?.sizeBytes !== 0),
      );
      if (others.length > 0 && !this.#options.overwrite) throw contentDiffers(others);
      for (const file of this.#files) if (created.has(file.index)) file.stat = now[file.index];
      await this.#save(extras());
    };
    await this.content.createFiles({ except: new Set(untouched.map(({ index }) => index)), onCreated });
    await this.#accept(resized);
  }

  /**
   * Updates the stats of files that Skep resized or rewrote. That may hide edits by other programs, so the
   * final check hashes their pieces again. Reopens replaced files, because later scans would not notice them.
   */
  async #accept(files: readonly TrackedFile[]): Promise<void> {
    const now = await this.#statFiles();
    for (const file of files) {
      if (isReplaced(file.stat, now[file.index])) this.content.reopen([file.index]);
      file.stat = now[file.index];
      for (const piece of piecesOf(file)) if (this.have.has(piece)) this.#history.noteUnchecked(piece);
    }
  }

  #save(extras: SnapshotExtras, have: Bitfield = this.have, isLast = false): Promise<void> {
    const files = new Map<string, FileRecord>();
    for (const file of this.#files) {
      const record = recordToSave(file.state, file.stat, isComplete(file, this.have));
      if (record !== undefined) files.set(file.path, record);
    }
    const isVerified = this.have.isComplete && !this.#history.needsFinalCheck;
    return this.#journal.save({ ...extras, have, files, isVerified }, isLast);
  }

  /** Paths of the files that lack a piece. */
  get incompleteFiles(): string[] {
    return this.#files.filter((file) => !isComplete(file, this.have)).map(({ path }) => path);
  }

  /** Whether the piece may be uploaded. */
  serves(index: number): boolean {
    return this.have.has(index) && !this.#rehashing.has(index);
  }

  /** Writes a piece if its hash matches. Disk errors reject with HostError. The caller owns the buffer. */
  async store(index: number, buffer: PieceBuffer, isUnwanted = false): Promise<'stored' | 'corrupt'> {
    const offset = index * this.#options.info.pieceLength;
    const { algorithm, digest } = pieceHashAt(this.#options.info, index);
    this.#history.noteWriting(index);
    try {
      const outcome = await this.content.storePiece(buffer, offset, algorithm, digest, isUnwanted);
      if (outcome === 'stored') this.#history.stored.add(index);
      return outcome;
    } catch (error) {
      if (!(error instanceof HostError && error.code === 'exists')) {
        this.#journal.noteFailedWrite();
        throw error;
      }
      const others = this.#filesOf([index]).filter((file) => file.isProtected);
      for (const file of others) transition(file, { kind: 'differs' });
      throw contentDiffers(others);
    } finally {
      // Note the piece again, because a scan may have reset the set during the write.
      this.#history.noteWriting(index);
      this.#journal.isDirty = true;
    }
  }

  #filesOf(pieces: readonly number[]): TrackedFile[] {
    return this.#files.filter(({ firstPiece, endPiece }) =>
      pieces.some((piece) => piece >= firstPiece && piece < endPiece),
    );
  }

  /** Estimated time to read and hash all pieces that this run wrote. */
  get rereadMs(): number {
    return this.#hasher.diskMsPerPiece * this.#history.stored.size;
  }

  /**
   * Finds files that another program changed, hashes their pieces again, and updates `have`. Resolves with
   * undefined if there was nothing to check. The next scan detects changes that happen during hashing.
   * Skep's own writes hide other edits to the same file; `writtenShare` and `checkExisting` find those.
   */
  scan(options: ScanOptions): Promise<ContentChange | undefined> {
    return this.#queue.run(() => this.#scan(options));
  }

  async #scan({
    checkMissing,
    writtenShare = 0,
    checkExisting,
  }: ScanOptions): Promise<ContentChange | undefined> {
    const before = await this.#findChanges();
    const changed = [...before.keys()];
    const suspects = new Set([
      ...this.#history.oldestStored(writtenShare),
      ...(checkExisting ? this.#history.olderPieces(this.#files, this.have) : []),
      ...changed.flatMap(piecesOf).filter((piece) => checkMissing || this.have.has(piece)),
    ]);
    if (changed.length + suspects.size === 0) {
      if (checkExisting) this.#history.notePassedFinalCheck();
      return undefined;
    }
    this.#journal.isDirty = true;
    this.#hasher.readError = undefined;
    const { lost, restored } = await this.#hashAgain(suspects, checkExisting ? 'disk' : 'memory');
    if (checkExisting) this.#history.notePassedFinalCheck();
    const { foreign } = this.#classify(changed, suspects, (file) => before.get(file));
    const files = (changed.length > 0 ? changed : this.#filesOf(lost)).map(({ path }) => path);
    return { files, lost, restored, foreign: this.#describe(foreign), readError: this.#hasher.readError };
  }

  /** Renews all stats. Returns the files that another program has changed, each with a record if it existed before. */
  async #findChanges(): Promise<Map<TrackedFile, FileRecord | undefined>> {
    const isWritten = this.#history.startScan();
    const now = await this.#statFiles();
    const before = new Map(this.#files.map((file) => [file, file.stat]));
    for (const file of this.#files) file.stat = now[file.index];
    const replaced = this.#files.filter((file) => isReplaced(before.get(file), file.stat));
    if (replaced.length > 0) await this.#requireRoot();
    this.content.reopen(replaced.map(({ index }) => index));
    const changes = new Map<TrackedFile, FileRecord | undefined>();
    for (const [file, old] of before) {
      if (file.stat?.identity === old?.identity) continue;
      const isOwnWrite = hasLength(file) && !isReplaced(old, file.stat) && piecesOf(file).some(isWritten);
      if (isOwnWrite) continue;
      const record = old && recordOf(old);
      if (file.stat === undefined) transition(file, { kind: 'removed' });
      else if (record !== undefined) transition(file, { kind: 'modified', record });
      changes.set(file, record);
    }
    return changes;
  }

  /** Rejects with TorrentError if an unfinished download's folder is gone, replaced or unmounted. */
  async #requireRoot(): Promise<void> {
    if (this.#options.readOnly || this.have.isComplete) return;
    const root = await this.#host.files.stat(this.#options.contentRoot);
    if (root === undefined || inodeOf(root.identity) !== this.#options.rootInode)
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
    this.#rehashing = noPieces;
    for (const index of lost) this.have.clear(index);
    for (const index of restored) this.have.set(index);
    for (const index of suspects) this.#history.noteHashed(index);
    return { lost, restored };
  }

  /** Paths of missing or replaced links, and of files with the wrong length. */
  async pathsToRepair(): Promise<string[]> {
    const resized = this.#files.filter((file) => !hasLength(file));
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
    const isChanged = this.#journal.isDirty;
    // Clear this first: a piece that is stored during this call sets it, and the next call saves again.
    this.#journal.isDirty = false;
    try {
      const have = this.have.clone();
      const isSynced = !isChanged || this.#options.readOnly || (await this.#sync());
      const change = await this.scan({ checkMissing });
      if (!isSynced) {
        this.#journal.isDirty = true;
        return change;
      }
      if (!(isChanged || isLast || change !== undefined)) return change;
      for (const index of change?.lost ?? []) have.clear(index);
      await this.#save(extras(), have, isLast);
      return change;
    } catch (error) {
      this.#journal.isDirty = true;
      throw error;
    }
  }

  /**
   * Flushes existing files that the resume state does not cover, so that they survive a power loss. Call it
   * before `createFiles`. Rejects with TorrentError if the disk fails.
   */
  async flushExisting(): Promise<void> {
    const records = this.#journal.saved?.files;
    const changed = this.#files.filter(
      ({ path, stat }) => stat !== undefined && !hasIdentity(records?.get(path), stat),
    );
    if (changed.length > 0) await this.#sync(changed.map(({ index }) => index));
  }

  /** Returns false if a file is gone. Rejects with TorrentError if the disk fails; reopen the store then. */
  async #sync(files: readonly number[] = []): Promise<boolean> {
    try {
      await this.content.sync(files);
      return true;
    } catch (error) {
      if (error instanceof HostError && error.code === 'not-found') return false;
      if (error instanceof HostError && error.code === 'unsafe-path') throw diskError(error);
      await this.#journal.noteFailedFlush();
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

  #statFiles() {
    return statFiles(this.#host, this.#options.contentRoot, this.#files, this.#options.readOnly);
  }
}
