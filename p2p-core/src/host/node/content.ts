/**
 * Content stored in files. Node's thread pool reads blocks; our worker threads do the hashing and writing.
 */
import { createHash } from 'node:crypto';
import { close, fchmod, fdatasync, fstatSync, ftruncate } from 'node:fs';
import { resolve as resolvePath } from 'node:path';
import { promisify } from 'node:util';
import { forEachLimit } from '../for-each-limit.ts';
import type {
  Content,
  ContentLayout,
  CreateOptions,
  HashAlgorithm,
  PieceBuffer,
  Protection,
} from '../host.ts';
import { DIGEST_BYTES, HostError } from '../host.ts';
import { SharedPiece } from './buffers.ts';
import { checkDistinct } from './distinct-files.ts';
import { hostErrorFrom } from './errors.ts';
import { fileId } from './file-id.ts';
import {
  type LayoutFile,
  layOutFiles,
  type Mode,
  NO_FILE,
  partsOf,
  type Span,
  spansOf,
} from './file-layout.ts';
import { readFully, splitViews } from './file-reads.ts';
import * as fs from './fs.ts';
import type { OpenFile, OpenFiles } from './open-files.ts';
import { type CheckedFolders, linkBelow, type OpenMode, openBelow } from './paths.ts';
import { type Checksum, type FileRange, type JobFailure, PADDING_FD } from './payload-worker.ts';
import type { Semaphore } from './semaphore.ts';
import { syncDirectories } from './sync-directories.ts';
import { removeStaleCopies, replaceByCopy } from './temporary-copies.ts';
import type { WorkerPool } from './worker-pool.ts';

const closeNow = promisify(close);
const truncate = promisify(ftruncate);
const changeMode = promisify(fchmod);
const syncData = promisify(fdatasync);

/** State shared by all Content objects of a Host. */
export interface ContentContext {
  readonly openFiles: OpenFiles;
  readonly workers: WorkerPool;
  readonly contents: Set<NodeContent>;
  /** Limits concurrent file tasks to `FILE_TASKS`. */
  readonly semaphore: Semaphore;
}

/** A piece can span thousands of tiny files, so tasks are split to stay within the descriptor limit. */
const MAX_FILES_PER_TASK = 16;
/** Maximum number of concurrent tasks that open files. */
export const FILE_TASKS = 16;
/** Maximum bytes that one task reads when a hash is split into parts. */
const READ_BYTES = 2 ** 20;

const PADDING: OpenFile = { fd: PADDING_FD };

let nextContentId = 0;

export class NodeContent implements Content {
  readonly length: number;
  readonly #context: ContentContext;
  readonly #root: string;
  readonly #readOnly: boolean;
  readonly #files: readonly LayoutFile[];
  readonly #links: NonNullable<ContentLayout['links']>;
  /** Files changed since the last sync. */
  #unsynced = new Set<LayoutFile>();
  #pending = new Set<Promise<unknown>>();
  #closed = false;
  readonly #checkedFolders: CheckedFolders = new Map();

  /** Throws `unsafe-path` for duplicate paths and paths that could escape the root. */
  constructor(context: ContentContext, layout: ContentLayout) {
    this.#context = context;
    this.#root = resolvePath(layout.root);
    this.#readOnly = layout.readOnly ?? false;
    const { files, length } = layOutFiles(layout, nextContentId++);
    this.#files = files;
    this.#links = layout.links ?? [];
    this.length = length;
    context.contents.add(this);
  }

  /** Throws RangeError unless the range lies inside the content. */
  checkRange(offset: number, length: number): void {
    const fits = Number.isSafeInteger(offset) && Number.isSafeInteger(length) && offset >= 0 && length >= 0;
    if (!fits || offset + length > this.length)
      throw new RangeError(`${length} bytes at ${offset} are outside the content (${this.length} bytes)`);
  }

  /** Fills `views`, whose sizes must add up to `length`. Calls `done` asynchronously. */
  readInto(views: Uint8Array[], offset: number, length: number, done: (error?: unknown) => void): void {
    const span = spansOf(this.#files, offset, length);
    const open = span.length === 1 && !this.#closed ? this.#acquireOpen(span[0]!.file, 'read') : undefined;
    const action = this.#action('reading', span);
    if (open !== undefined) {
      readFully(open, views, span[0]!.position, length, action, (error) => {
        this.#release([open]);
        done(error);
      });
      return;
    }
    this.#run(() => this.#readSpans(span, views, action)).then(() => done(), done);
  }

  read(offset: number, length: number): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      this.checkRange(offset, length);
      const bytes = new Uint8Array(length);
      this.readInto([bytes], offset, length, (error) => (error ? reject(error) : resolve(bytes)));
    });
  }

  storePiece(
    piece: PieceBuffer,
    offset: number,
    algorithm: HashAlgorithm,
    digest: Uint8Array,
  ): Promise<'stored' | 'corrupt'> {
    return this.#run(async () => {
      this.#checkWritable();
      if (!(piece instanceof SharedPiece) || piece.released)
        throw new TypeError('the piece was released, or belongs to another Host');
      if (digest.length !== DIGEST_BYTES[algorithm]) throw new RangeError(`not a ${algorithm} digest`);
      this.checkRange(offset, piece.length);
      const spans = spansOf(this.#files, offset, piece.length);
      piece.pin();
      try {
        return await this.#store(piece, spans, { algorithm, digest });
      } catch (error) {
        throw hostErrorFrom(error, this.#action('writing', spans));
      } finally {
        piece.unpin();
      }
    });
  }

  async #hashInParts(
    spans: readonly Span[],
    algorithm: HashAlgorithm,
    isFromDisk: boolean,
  ): Promise<Uint8Array> {
    const digest = createHash(algorithm);
    for (const part of partsOf(spans, MAX_FILES_PER_TASK, READ_BYTES)) {
      const read = (reads: FileRange[]) => this.#context.workers.run({ kind: 'read', reads, isFromDisk });
      const bytes = await this.#withFiles(part, 'read', read).catch((error) => {
        throw hostErrorFrom(error, this.#action('reading', part, error));
      });
      digest.update(bytes as Uint8Array);
    }
    return new Uint8Array(digest.digest());
  }

  reopen(files: readonly number[]): void {
    for (const index of files) this.#closeFile(this.#files[index]!);
  }

  protect(files: readonly number[], protection: Protection): void {
    for (const index of files) this.#files[index]!.protection = protection;
  }

  hashRange(
    offset: number,
    length: number,
    algorithm: HashAlgorithm,
    source: 'memory' | 'disk' = 'memory',
  ): Promise<Uint8Array> {
    const isFromDisk = source === 'disk';
    return this.#run(async () => {
      this.checkRange(offset, length);
      const spans = spansOf(this.#files, offset, length);
      try {
        if (spans.length > MAX_FILES_PER_TASK) return await this.#hashInParts(spans, algorithm, isFromDisk);
        return await this.#withFiles(
          spans,
          'read',
          async (reads) =>
            (await this.#context.workers.run({ kind: 'hash', algorithm, reads, isFromDisk })) as Uint8Array,
        );
      } catch (error) {
        throw hostErrorFrom(error, this.#action('reading', spans, error));
      }
    });
  }

  createFiles({ except, onCreated }: CreateOptions = {}): Promise<void> {
    return this.#run(async () => {
      this.#checkWritable();
      await removeStaleCopies(this.#root, this.#files);
      const created = new Set<number>();
      const unfinished: LayoutFile[] = [];
      await forEachLimit(this.#files.entries(), FILE_TASKS, async ([index, file]) => {
        if (file.isPadding) return;
        const mayChange = except?.has(index) !== true;
        const claim = () => this.#claim(file, mayChange);
        const { wasMissing, isReady } = await this.#context.semaphore.run(claim).catch((error) => {
          throw hostErrorFrom(error, this.#action('creating', [{ file, position: 0, length: 0 }]));
        });
        if (wasMissing) created.add(index);
        if (!isReady && mayChange) unfinished.push(file);
      });
      await checkDistinct(this.#root, this.#files, except);
      await onCreated?.(created);
      await forEachLimit(unfinished, FILE_TASKS, (file) =>
        this.#finishFile(file).catch(async (error: HostError) => {
          // Recreate the file if it was removed meanwhile. If it was replaced, leave it and fail.
          if (error.code !== 'not-found' || !(await this.#claim(file, true)).wasMissing) throw error;
          await this.#finishFile(file);
        }),
      );
      for (const link of this.#links) await linkBelow(this.#root, link);
    });
  }

  /**
   * Creates a missing file if `mayCreate` is set, and records its ID for later writes. `isReady` means that
   * its length and mode are correct, so a complete read-only file need not be opened for writing.
   */
  async #claim(file: LayoutFile, mayCreate: boolean): Promise<{ wasMissing: boolean; isReady: boolean }> {
    this.#closeFile(file);
    const open = (mode: OpenMode) => openBelow(this.#root, file.path, mode, this.#checkedFolders);
    const unless = (code: HostError['code']) => (error: HostError) => {
      if (error.code !== code) throw error;
      return undefined;
    };
    const make = file.isExecutable ? 'create-executable' : 'create';
    const created = mayCreate ? await open(make).catch(unless('exists')) : undefined;
    const wasMissing = created !== undefined;
    const fd = created ?? (await open('read').catch(unless('not-found')));
    if (fd === undefined) {
      file.expectedId = NO_FILE;
      return { wasMissing, isReady: false };
    }
    try {
      const stat = fs.exactFstat(fd);
      file.expectedId = await fileId(stat, this.#root);
      file.hasOneName = stat.nlink === 1n;
      const mode = Number(stat.mode);
      const hasMode = !file.isExecutable || executable(mode) === mode;
      return { wasMissing, isReady: Number(stat.size) === file.length && hasMode };
    } finally {
      await closeNow(fd);
    }
  }

  #finishFile(file: LayoutFile): Promise<void> {
    return this.#withFiles([{ file, position: 0, length: file.length }], 'write', async ([range]) => {
      const { size, mode } = fstatSync(range!.fd);
      if (size !== file.length)
        await truncate(range!.fd, file.length).catch((error: unknown) => {
          throw hostErrorFrom(error, `making room for ${file.path}`);
        });
      // Ignore errors: we own the file, so they mean that the file system has no executable bit.
      if (file.isExecutable) await changeMode(range!.fd, executable(mode) & 0o7777).catch(() => undefined);
      // Other files are marked for sync when a piece is written to them.
      if (file.length === 0 || file.isExecutable) this.#unsynced.add(file);
    });
  }

  sync(others: readonly number[] = []): Promise<void> {
    return this.#run(async () => {
      const written = this.#unsynced;
      this.#unsynced = new Set();
      // Use read mode for files that we did not write, which may be read-only. Windows needs write mode to
      // flush.
      const modeOf = (file: LayoutFile): Mode =>
        written.has(file) || process.platform === 'win32' ? 'write' : 'read';
      const files = new Set([...written, ...others.map((index) => this.#files[index]!)]);
      try {
        await forEachLimit(files, FILE_TASKS, async (file) => {
          // Skip the remaining files so that `close` does not wait for them.
          if (this.#closed) return;
          const span = { file, position: 0, length: file.length };
          await this.#withFiles([span], modeOf(file), ([range]) => syncData(range!.fd));
          // Some file systems report write errors only when the file is closed.
          if (written.has(file)) await this.#context.openFiles.closed(file.keys.write);
        });
        await syncDirectories(this.#root, files);
      } catch (error) {
        for (const file of written) this.#unsynced.add(file);
        throw hostErrorFrom(error, `making ${this.#root} durable`);
      }
    });
  }

  rewrite(files: readonly number[]): Promise<void> {
    return this.#run(async () => {
      await removeStaleCopies(this.#root, this.#files);
      const copied: LayoutFile[] = [];
      for (const index of files) {
        const file = this.#files[index]!;
        this.#closeFile(file);
        try {
          await replaceByCopy(this.#root, file.path, syncData);
          copied.push(file);
        } catch (error) {
          if ((error as HostError).code !== 'not-found') throw error;
        }
        file.expectedId = undefined;
      }
      await syncDirectories(this.#root, copied);
    });
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#context.contents.delete(this);
    await Promise.allSettled(this.#pending);
    for (const file of this.#files) this.#closeFile(file);
    await this.#context.openFiles.settled();
  }

  #closeFile({ keys }: LayoutFile): void {
    this.#context.openFiles.forget(keys.read);
    this.#context.openFiles.forget(keys.write);
  }

  /** In write mode, rejects with `not-found` if the file was replaced after `createFiles`. */
  async #open(file: LayoutFile, mode: Mode): Promise<number> {
    // Do not silently recreate a removed file: the caller still counts its pieces as stored.
    const openMode = mode === 'write' && file.expectedId !== undefined ? 'update' : mode;
    const fd = await openBelow(this.#root, file.path, openMode, this.#checkedFolders, this.#readOnly);
    const stat = fs.exactFstat(fd);
    const isOther = file.expectedId !== undefined && (await fileId(stat, this.#root)) !== file.expectedId;
    if (mode === 'read' || (!isOther && stat.nlink < 2n)) return fd;
    await closeNow(fd);
    if (isOther)
      throw new HostError(
        'not-found',
        `another file has taken the place of ${file.path} in ${this.#root}; remove it, or choose another folder`,
      );
    // Break the hard link, so that writes do not change the file under its other names.
    await replaceByCopy(this.#root, file.path);
    const own = await openBelow(this.#root, file.path, mode, this.#checkedFolders);
    file.expectedId = await fileId(fs.exactFstat(own), this.#root);
    return own;
  }

  /** Runs `work` and tracks it so that `close` can wait for it. */
  #run<T>(work: () => Promise<T>): Promise<T> {
    if (this.#closed)
      return Promise.reject(new HostError('closed', `the content of ${this.#root} was closed`));
    const promise = work();
    this.#pending.add(promise);
    const untrack = (): void => void this.#pending.delete(promise);
    promise.then(untrack, untrack);
    return promise;
  }

  /** Describes the operation for an error message. Names the exact file if `error` identifies it. */
  #action(verb: string, spans: readonly Span[], error?: unknown): string {
    const { range } = (error ?? {}) as Partial<JobFailure>;
    const others = spans.length > 1 && range === undefined ? ' or a file after it' : '';
    return `${verb} ${spans[range ?? 0]?.file.path ?? 'the content'}${others} in ${this.#root}`;
  }

  #checkWritable(): void {
    if (this.#readOnly) throw new HostError('permission', `the content in ${this.#root} is read-only`);
  }

  async #store(
    piece: SharedPiece,
    spans: readonly Span[],
    expected: Checksum,
  ): Promise<'stored' | 'corrupt'> {
    const open = this.#acquireAllOpen(spans);
    if (open !== undefined)
      return this.#using(open, spans, (writes) => this.#write(piece, spans, writes, expected));
    // Verify the hash before opening files, so that a corrupt piece creates none.
    if ((await this.#write(piece, [], [], expected)) === 'corrupt') return 'corrupt';
    let start = 0;
    for (let next = 0; next < spans.length; next += MAX_FILES_PER_TASK) {
      const some = spans.slice(next, next + MAX_FILES_PER_TASK);
      const write = (writes: FileRange[]) => this.#write(piece, some, writes, undefined, start);
      if ((await this.#withFiles(some, 'write', write)) === 'corrupt') return 'corrupt';
      for (const { length } of some) start += length;
    }
    return 'stored';
  }

  async #write(
    { bytes }: SharedPiece,
    spans: readonly Span[],
    writes: readonly FileRange[],
    expected?: Checksum,
    start = 0,
  ): Promise<'stored' | 'corrupt'> {
    const job = { kind: 'store', bytes, expected, start, writes } as const;
    if ((await this.#context.workers.run(job)) === 'corrupt') return 'corrupt';
    for (const { file } of spans) if (!file.isPadding && file.protection !== 'all') this.#unsynced.add(file);
    return 'stored';
  }

  #acquireAllOpen(spans: readonly Span[]): OpenFile[] | undefined {
    const open: OpenFile[] = [];
    for (const { file } of spans) {
      const entry = this.#acquireOpen(file, 'write');
      if (entry === undefined) {
        this.#release(open);
        return undefined;
      }
      open.push(entry);
    }
    return open;
  }

  #acquireOpen(file: LayoutFile, mode: Mode): OpenFile | undefined {
    return file.isPadding ? PADDING : this.#context.openFiles.acquireOpen(file.keys[allowed(file, mode)]);
  }

  #withFiles<T>(spans: readonly Span[], mode: Mode, work: (ranges: FileRange[]) => Promise<T>): Promise<T> {
    return this.#context.semaphore.run(() => this.#openAll(spans, mode, work));
  }

  async #openAll<T>(
    spans: readonly Span[],
    mode: Mode,
    work: (ranges: FileRange[]) => Promise<T>,
  ): Promise<T> {
    const opening = await Promise.allSettled(
      spans.map(
        ({ file }) =>
          this.#acquireOpen(file, mode) ??
          this.#context.openFiles.acquire(file.keys[allowed(file, mode)], () =>
            this.#open(file, allowed(file, mode)),
          ),
      ),
    );
    const open = opening.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
    const failed = opening.find((one) => one.status === 'rejected');
    if (failed !== undefined) {
      this.#release(open);
      throw failed.reason;
    }
    return this.#using(open, spans, work);
  }

  /** Runs `work` and releases the descriptors. After a failure, also removes them from the cache. */
  async #using<T>(
    open: readonly OpenFile[],
    spans: readonly Span[],
    work: (ranges: FileRange[]) => Promise<T>,
  ): Promise<T> {
    try {
      return await work(
        spans.map(({ file, position, length }, index) => ({
          fd: open[index]!.fd,
          position,
          length,
          protection: file.protection,
        })),
      );
    } catch (error) {
      for (const { file } of spans) this.#closeFile(file);
      throw error;
    } finally {
      this.#release(open);
    }
  }

  #release(open: readonly OpenFile[]): void {
    for (const file of open) if (file !== PADDING) this.#context.openFiles.release(file);
  }

  async #readSpans(spans: readonly Span[], views: readonly Uint8Array[], action: string): Promise<void> {
    let rest = [...views];
    for (const span of spans) {
      const [mine, others] = splitViews(rest, span.length);
      rest = others;
      await this.#withFiles(
        [span],
        'read',
        ([range]) =>
          new Promise<void>((resolve, reject) => {
            readFully(range!, mine, span.position, span.length, action, (error) =>
              error === undefined ? resolve() : reject(error),
            );
          }),
      );
    }
  }
}

/** Opens fully protected files only for reading, because they may be read-only. */
const allowed = (file: LayoutFile, mode: Mode): Mode => (file.protection === 'all' ? 'read' : mode);

/** Adds an execute bit for each read bit. */
function executable(mode: number): number {
  return mode | ((mode & 0o444) >> 2);
}
