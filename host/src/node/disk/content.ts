/** Content stored in files. */
import { fchmod, fdatasync, fstatSync, ftruncate, ftruncateSync } from 'node:fs';
import { resolve as resolvePath } from 'node:path';
import { promisify } from 'node:util';
import type {
  Content,
  ContentLayout,
  CreateOptions,
  HashAlgorithm,
  PieceAlgorithm,
  PieceBuffer,
  Protection,
} from '../../host.ts';
import { digestBytes, HostError } from '../../host.ts';
import { LEAF_BYTES } from '../../merkle.ts';
import { forEachLimit } from '../../timing/for-each-limit.ts';
import type { Semaphore } from '../../timing/semaphore.ts';
import { PooledPiece, type ReadBuffers } from '../buffers.ts';
import { hostErrorFrom } from '../errors.ts';
import type { BlockingIo } from './blocking-io.ts';
import { DirectWrites } from './direct-writes.ts';
import { checkDistinct } from './distinct-files.ts';
import { fileId } from './file-id.ts';
import { type LayoutFile, layOutFiles, type Mode, NO_FILE, type Span, spansOf } from './file-layout.ts';
import { PADDING_FD, readFromDisk, readFully, splitViews } from './file-reads.ts';
import { checkProtected, isZero, writeFully } from './file-writes.ts';
import { hashInWorker } from './hash-workers.ts';
import { closeFile, type OpenFile, type OpenFiles } from './open-files.ts';
import { type CheckedFolders, linkBelow, type OpenedFile, type OpenMode, openBelow } from './paths.ts';
import { digestOf, STEP_BYTES, startHash } from './piece-hash.ts';
import { syncDirectories } from './sync-directories.ts';
import { removeStaleCopies, replaceByCopy } from './temporary-copies.ts';

const truncate = promisify(ftruncate);
const changeMode = promisify(fchmod);
const syncData = promisify(fdatasync);

/** State shared by all Content objects of a Host. */
export interface ContentContext {
  readonly openFiles: OpenFiles;
  readonly buffers: ReadBuffers;
  /** See `NodeHostOptions.mayBlock`. */
  readonly blocking?: BlockingIo | undefined;
  readonly contents: Set<NodeContent>;
  /** Limits concurrent file tasks to `FILE_TASKS`. */
  readonly semaphore: Semaphore;
}

/** Maximum number of concurrent tasks that open a file. */
export const FILE_TASKS = 16;
/** Threads take 30 ms and 10 MB each to start, so they check only content of this size or more. */
const WORKER_BYTES = 512 * 2 ** 20;

const padding: OpenFile = { fd: PADDING_FD };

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
  readonly #direct = new DirectWrites();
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
    const span = spansOf(this.#files, offset, length, 2);
    const open = span.length === 1 && !this.#closed ? this.#acquireOpen(span[0]!.file, 'read') : undefined;
    if (open !== undefined) {
      readFully(open, views, span[0]!.position, length, this.#action('reading', span), (error) => {
        this.#release(open);
        done(error);
      });
      return;
    }
    this.#run(() => this.#readRange(offset, length, views)).then(() => done(), done);
  }

  async read(offset: number, length: number, signal?: AbortSignal): Promise<Uint8Array> {
    this.checkRange(offset, length);
    const { turns } = this.#context.buffers;
    const turn = Promise.withResolvers<() => void>();
    const cancel = (): void => {
      turns.cancel(turn);
      turn.reject(new HostError('closed', 'the read was cancelled'));
    };
    signal?.addEventListener('abort', cancel);
    turns.add(turn, turn.resolve);
    const endTurn = await turn.promise.finally(() => signal?.removeEventListener('abort', cancel));
    try {
      const bytes = new Uint8Array(length);
      await this.#run(() => this.#readRange(offset, length, [bytes]));
      return bytes;
    } finally {
      endTurn();
    }
  }

  storePiece(
    piece: PieceBuffer,
    offset: number,
    algorithm: PieceAlgorithm,
    digest: Uint8Array,
    isUnwanted = false,
  ): Promise<'stored' | 'corrupt'> {
    return this.#run(async () => {
      this.#checkWritable();
      if (!(piece instanceof PooledPiece) || piece.released)
        throw new TypeError('the piece was released, or belongs to another Host');
      const name = typeof algorithm === 'string' ? algorithm : 'sha256';
      if (digest.length !== digestBytes[name]) throw new RangeError(`not a ${name} digest`);
      this.checkRange(offset, piece.length);
      const spans = spansOf(this.#files, offset, piece.length);
      piece.pin();
      try {
        return await this.#store(piece.bytes, spans, algorithm, digest, isUnwanted);
      } catch (error) {
        throw hostErrorFrom(error, this.#action('writing', spans));
      } finally {
        piece.unpin();
      }
    });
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
    algorithm: PieceAlgorithm,
    source: 'memory' | 'disk' = 'memory',
  ): Promise<Uint8Array> {
    return this.#run(async () => {
      this.checkRange(offset, length);
      const mayUseWorker =
        typeof algorithm === 'string' &&
        source === 'memory' &&
        length > LEAF_BYTES &&
        this.length >= WORKER_BYTES;
      const fromWorker = mayUseWorker ? await this.#hashInWorker(offset, length, algorithm) : undefined;
      if (fromWorker !== undefined) return fromWorker;
      const buffer = this.#context.buffers.take(Math.min(length, STEP_BYTES));
      try {
        const digest = startHash(algorithm);
        for (let at = 0; at < length; at += STEP_BYTES) {
          const part = buffer.subarray(0, Math.min(STEP_BYTES, length - at));
          await this.#readRange(offset + at, part.length, [part], source);
          digest.update(part);
          // The read may not have waited, and timers must run.
          await new Promise(setImmediate);
        }
        return new Uint8Array(digest.digest());
      } finally {
        this.#context.buffers.recycle(buffer);
      }
    });
  }

  /** Resolves with undefined if the range is not within one readable file. */
  async #hashInWorker(offset: number, length: number, algorithm: HashAlgorithm) {
    const [span, ...others] = spansOf(this.#files, offset, length, 2);
    if (span === undefined || span.file.isPadding || others.length > 0) return undefined;
    const work = ({ fd }: OpenFile) => hashInWorker({ algorithm, fd, position: span.position, length });
    return this.#withFile(span.file, 'read', work).catch(() => undefined);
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
          throw hostErrorFrom(error, this.#action('creating', [{ file }]));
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
    const unless = (code: HostError['code']) => (error: HostError) => {
      if (error.code !== code) throw error;
      return undefined;
    };
    const make = file.isExecutable ? 'create-executable' : 'create';
    const created = mayCreate ? await this.#openBelow(file, make).catch(unless('exists')) : undefined;
    const wasMissing = created !== undefined;
    const open = created ?? (await this.#openBelow(file, 'read').catch(unless('not-found')));
    if (open === undefined) {
      file.expectedId = NO_FILE;
      return { wasMissing, isReady: false };
    }
    try {
      const { stat } = open;
      file.expectedId = await fileId(stat, this.#root);
      file.hasOneName = stat.nlink === 1n;
      const mode = Number(stat.mode);
      const hasMode = !file.isExecutable || executable(mode) === mode;
      return { wasMissing, isReady: Number(stat.size) === file.length && hasMode };
    } finally {
      await closeFile(open);
    }
  }

  #finishFile(file: LayoutFile): Promise<void> {
    return this.#withFile(file, 'write', async ({ fd, blocking }) => {
      const { size, mode } = fstatSync(fd);
      try {
        if (size < file.length && blocking?.allows(0)) blocking.run(0, () => ftruncateSync(fd, file.length));
        else if (size !== file.length) await truncate(fd, file.length);
      } catch (error) {
        throw hostErrorFrom(error, `making room for ${file.path}`);
      }
      // Ignore errors: we own the file, so they mean that the file system has no executable bit.
      if (file.isExecutable) await changeMode(fd, executable(mode) & 0o7777).catch(() => undefined);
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
          await this.#withFile(file, modeOf(file), ({ fd }) => syncData(fd));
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
  async #open(file: LayoutFile, mode: Mode): Promise<OpenFile> {
    // Do not silently recreate a removed file: the caller still counts its pieces as stored.
    const openMode = mode === 'write' && file.expectedId !== undefined ? 'update' : mode;
    const open = await this.#openBelow(file, openMode);
    const { stat } = open;
    const isOther = file.expectedId !== undefined && (await fileId(stat, this.#root)) !== file.expectedId;
    if (mode === 'read' || (!isOther && stat.nlink < 2n)) return open;
    await closeFile(open);
    if (isOther)
      throw new HostError(
        'not-found',
        `another file has taken the place of ${file.path} in ${this.#root}; remove it, or choose another folder`,
      );
    // Break the hard link, so that writes do not change the file under its other names.
    await replaceByCopy(this.#root, file.path);
    const own = await this.#openBelow(file, mode);
    file.expectedId = await fileId(own.stat, this.#root);
    return own;
  }

  #openBelow({ path }: LayoutFile, mode: OpenMode): Promise<OpenedFile> {
    const { blocking } = this.#context;
    return openBelow(this.#root, path, mode, {
      checked: this.#checkedFolders,
      followsLinks: this.#readOnly,
      blocking,
    });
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

  /** Describes the operation for an error message. */
  #action(verb: string, spans: readonly Pick<Span, 'file'>[]): string {
    const others = spans.length > 1 ? ' or a file after it' : '';
    return `${verb} ${spans[0]?.file.path ?? 'the content'}${others} in ${this.#root}`;
  }

  #checkWritable(): void {
    if (this.#readOnly) throw new HostError('permission', `the content in ${this.#root} is read-only`);
  }

  async #store(
    bytes: Uint8Array,
    spans: readonly Span[],
    algorithm: PieceAlgorithm,
    digest: Uint8Array,
    isUnwanted: boolean,
  ): Promise<'stored' | 'corrupt'> {
    const found = digestOf(algorithm, bytes);
    if (Buffer.compare(found instanceof Promise ? await found : found, digest) !== 0) return 'corrupt';
    const parts: { file: LayoutFile; position: number; part: Uint8Array }[] = [];
    let at = 0;
    for (const { file, position, length } of spans) {
      const part = bytes.subarray(at, at + length);
      at += length;
      if (!file.isPadding) parts.push({ file, position, part });
      // Padding always reads back as zeros (BEP 47), so any other bytes would be lost.
      else if (!isZero(part)) return 'corrupt';
    }
    for (const { file, position, part } of parts) {
      const { protection } = file;
      if (protection !== undefined)
        await this.#withFile(file, 'write', (open) => checkProtected(open, part, position, protection));
    }
    const direct = isUnwanted ? this.#direct : undefined;
    await forEachLimit(parts, FILE_TASKS, async ({ file, position, part }) => {
      if (file.protection === 'all') return;
      await this.#withFile(file, 'write', (open) => writeFully(open, part, position, direct));
      this.#unsynced.add(file);
    });
    return 'stored';
  }

  #acquireOpen(file: LayoutFile, mode: Mode): OpenFile | undefined {
    return file.isPadding ? padding : this.#context.openFiles.acquireOpen(file.keys[allowed(file, mode)]);
  }

  /** Runs `work` with the file's descriptor. After a failure, removes the descriptor from the cache. */
  #withFile<T>(file: LayoutFile, mode: Mode, work: (open: OpenFile) => Promise<T>): Promise<T> {
    const { openFiles, semaphore } = this.#context;
    const use = async (open: OpenFile): Promise<T> => {
      try {
        return await work(open);
      } catch (error) {
        this.#closeFile(file);
        throw error;
      } finally {
        this.#release(open);
      }
    };
    const open = this.#acquireOpen(file, mode);
    if (open !== undefined) return use(open);
    const access = allowed(file, mode);
    return semaphore.run(() =>
      openFiles.acquire(file.keys[access], () => this.#open(file, access)).then(use),
    );
  }

  #release(open: OpenFile): void {
    if (open !== padding) this.#context.openFiles.release(open);
  }

  /** With `source` set to `disk`, `views` must hold one view. Rejects with HostError. */
  async #readRange(offset: number, length: number, views: Uint8Array[], source = 'memory'): Promise<void> {
    let rest = views;
    // A few files at a time, because one block can span thousands of them.
    for (let done = 0; done < length; ) {
      const parts = spansOf(this.#files, offset + done, length - done, FILE_TASKS).map((span) => {
        const [mine, others] = splitViews(rest, span.length);
        rest = others;
        done += span.length;
        return { ...span, mine };
      });
      await this.#readSpans(parts, source);
    }
  }

  #readSpans(parts: readonly (Span & { mine: Uint8Array[] })[], source: string): Promise<void> {
    return forEachLimit(parts, FILE_TASKS, ({ file, position, length, mine }) => {
      const action = this.#action('reading', [{ file }]);
      return this.#withFile(file, 'read', async (open) => {
        if (source === 'disk' && (await readFromDisk(open, mine[0]!, position))) return;
        await new Promise<void>((resolve, reject) => {
          readFully(open, mine, position, length, action, (error) => (error ? reject(error) : resolve()));
        });
      }).catch((error: unknown) => {
        throw hostErrorFrom(error, action);
      });
    });
  }
}

/** Opens fully protected files only for reading, because they may be read-only. */
const allowed = (file: LayoutFile, mode: Mode): Mode => (file.protection === 'all' ? 'read' : mode);

/** Adds an execute bit for each read bit. */
function executable(mode: number): number {
  return mode | ((mode & 0o444) >> 2);
}
