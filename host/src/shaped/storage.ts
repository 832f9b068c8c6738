/** Applies disk conditions to Files, Databases and Payload. */
import type {
  Content,
  CreateOptions,
  Databases,
  FileEntry,
  FileLock,
  FileStat,
  Files,
  NameRules,
  Payload,
  Protection,
} from '../host.ts';
import { bytesWrittenBy } from '../sql.ts';
import type { DiskShape } from './disk.ts';

export class ShapedFiles implements Files {
  readonly #files: Files;
  readonly #disk: DiskShape;

  constructor(components: { files: Files; disk: DiskShape }) {
    this.#files = components.files;
    this.#disk = components.disk;
  }

  read(path: string, maxBytes: number): Promise<Uint8Array> {
    return this.#reading(path, () => this.#files.read(path, maxBytes));
  }

  list(path: string): Promise<readonly FileEntry[]> {
    return this.#reading(path, () => this.#files.list(path));
  }

  stat(path: string): Promise<FileStat | undefined> {
    return this.#reading(path, () => this.#files.stat(path));
  }

  readLink(path: string): Promise<string> {
    return this.#reading(path, () => this.#files.readLink(path));
  }

  writeAtomic(path: string, bytes: Uint8Array): Promise<void> {
    return this.#writing(path, bytes, (own) => this.#files.writeAtomic(path, own));
  }

  /** Queues appends per path, because injected delays could otherwise reorder them. */
  append(path: string, bytes: Uint8Array): Promise<void> {
    const before = this.#appends.get(path);
    if (before === undefined && this.#disk.isPlain) return this.#files.append(path, bytes);
    const own = bytes.slice();
    const append = (): Promise<void> => this.#writing(path, own, () => this.#files.append(path, own));
    const appended = before === undefined ? append() : before.then(append, append);
    this.#appends.set(path, appended);
    const finish = (): void => {
      if (this.#appends.get(path) === appended) this.#appends.delete(path);
    };
    appended.then(finish, finish);
    return appended;
  }

  createExclusive(path: string, bytes: Uint8Array): Promise<void> {
    return this.#writing(path, bytes, (own) => this.#files.createExclusive(path, own));
  }

  makeDirectory(path: string): Promise<void> {
    return this.#writing(path, nothing, () => this.#files.makeDirectory(path));
  }

  async remove(path: string): Promise<void> {
    if (!this.#disk.isPlain) await this.#disk.moved(0);
    return this.#files.remove(path);
  }

  freeBytes(directory: string): Promise<number> {
    return this.#reading(directory, async () => {
      const bytes = await this.#files.freeBytes(directory);
      return this.#disk.isFull ? 0 : bytes;
    });
  }

  nameRules(directory: string): Promise<NameRules> {
    return this.#files.nameRules(directory);
  }

  lock(path: string): Promise<FileLock> {
    return this.#files.lock(path);
  }

  /** The last pending append for each path. */
  readonly #appends = new Map<string, Promise<void>>();

  async #reading<T>(path: string, read: () => Promise<T>): Promise<T> {
    if (this.#disk.isPlain) return read();
    const error = this.#disk.drawReadError(path);
    const result = error === undefined ? await read() : undefined;
    await this.#disk.moved(result instanceof Uint8Array ? result.length : 0);
    if (error !== undefined) throw error;
    return result as T;
  }

  #writing(path: string, bytes: Uint8Array, write: (bytes: Uint8Array) => Promise<void>): Promise<void> {
    // Copy the bytes, because the caller may reuse them during a delay.
    const own = this.#disk.isPlain ? bytes : bytes.slice();
    return this.#disk.write(path, own.length, () => write(own));
  }
}

const nothing = new Uint8Array(0);

/** Reads can fail, but they have no delay because they are synchronous. */
export function shapedDatabases(databases: Databases, disk: DiskShape): Databases {
  return {
    async open(path) {
      const database = await databases.open(path);
      return {
        read: (sql, ...values) => {
          const error = disk.drawReadError(path);
          if (error !== undefined) throw error;
          return database.read(sql, ...values);
        },
        write: (statements) => disk.write(path, bytesWrittenBy(statements), () => database.write(statements)),
        close: () => database.close(),
      };
    },
  };
}

export function shapedPayload(payload: Payload, disk: DiskShape): Payload {
  return {
    openContent: async (layout) => new ShapedContent(await payload.openContent(layout), disk, layout.root),
    allocatePiece: (length) => payload.allocatePiece(length),
    fillPiece: (piece, offset, bytes) => payload.fillPiece(piece, offset, bytes),
  };
}

/** Exposes `inner` because the inner Host's sockets can send only from their own Content. */
export class ShapedContent implements Content {
  readonly inner: Content;
  readonly length: number;
  readonly root: string;
  readonly #disk: DiskShape;

  constructor(inner: Content, disk: DiskShape, root: string) {
    this.inner = inner;
    this.length = inner.length;
    this.root = root;
    this.#disk = disk;
  }

  storePiece(...args: Parameters<Content['storePiece']>): Promise<'stored' | 'corrupt'> {
    return this.#writing(args[0].length, () => this.inner.storePiece(...args));
  }

  read(offset: number, length: number, signal?: AbortSignal): Promise<Uint8Array> {
    return this.#reading(length, () => this.inner.read(offset, length, signal), signal);
  }

  hashRange(...range: Parameters<Content['hashRange']>): Promise<Uint8Array> {
    const [, length] = range;
    return this.#reading(length, () => this.inner.hashRange(...range));
  }

  /**
   * Applies disk conditions to `read`, which returns `length` bytes of content or their digest. A corrupt
   * read inverts the first byte of the result.
   */
  async #reading(length: number, read: () => Promise<Uint8Array>, signal?: AbortSignal): Promise<Uint8Array> {
    if (this.#disk.isPlain) return read();
    const error = this.#disk.drawReadError(`the content in ${this.root}`);
    const isCorrupt = this.#disk.drawCorruption();
    await this.#disk.moved(error === undefined ? length : 0, signal);
    if (error !== undefined) throw error;
    const result = await read();
    if (!isCorrupt || length === 0) return result;
    const other = result.slice();
    other[0]! ^= 0xff;
    return other;
  }

  reopen(files: readonly number[]): void {
    this.inner.reopen(files);
  }

  protect(files: readonly number[], protection: Protection): void {
    this.inner.protect(files, protection);
  }

  createFiles(options?: CreateOptions): Promise<void> {
    return this.#writing(0, () => this.inner.createFiles(options));
  }

  async sync(files?: readonly number[]): Promise<void> {
    if (!this.#disk.isPlain) await this.#disk.moved(0);
    return this.inner.sync(files);
  }

  rewrite(files: readonly number[]): Promise<void> {
    return this.inner.rewrite(files);
  }

  close(): Promise<void> {
    return this.inner.close();
  }

  #writing<T>(bytes: number, write: () => Promise<T>): Promise<T> {
    return this.#disk.write(`the content in ${this.root}`, bytes, write);
  }
}
