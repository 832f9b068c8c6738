/** A least-recently-used cache of file descriptors. */
import { close, closeSync, readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import type { BlockingIo } from './blocking-io.ts';

/** Descriptors in use are never evicted, so the cache may briefly exceed this limit. */
const MAX_LIMIT = 4_096;
/** The limit for files that may not be on a local disk. A file server allows each client far fewer open files. */
const REMOTE_LIMIT = 256;

/** A quarter of the process's descriptors, so that enough remain for sockets and other files. */
function defaultLimit(): number {
  try {
    const allowed = /^Max open files\s+(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'))?.[1];
    return Math.min(MAX_LIMIT, Math.floor(Number(allowed ?? Infinity) / 4));
  } catch {
    return REMOTE_LIMIT;
  }
}

/** An acquired descriptor. Return it with `release`. */
export interface OpenFile {
  readonly fd: number;
  /** Set if the main thread may read and write this file itself. */
  readonly blocking?: BlockingIo | undefined;
  /** A second descriptor, which `DirectWrites` opens. It closes with the first. */
  direct?: { readonly fd?: number; isUsable: boolean };
}

interface Entry extends OpenFile {
  readonly key: string;
  users: number;
  /** Removed from the cache. The descriptor closes when its last user releases it. */
  stale: boolean;
}

const closeInPool = promisify(close);

export async function closeFile({ fd, blocking, direct }: OpenFile): Promise<void> {
  if (direct?.fd !== undefined) closeSync(direct.fd);
  if (blocking?.allows(0)) blocking.run(0, () => closeSync(fd));
  else await closeInPool(fd);
}

export class OpenFiles {
  readonly #limit: number;
  /** Least recently used first. */
  readonly #entries = new Map<string, Entry>();
  /** The number of entries without `blocking`, which only files on a local disk have. */
  #remote = 0;
  readonly #opening = new Map<string, Promise<OpenFile>>();
  readonly #closing = new Set<Promise<unknown>>();
  /** Errors from closing descriptors, kept until `closed` reports them. */
  readonly #closeErrors = new Map<string, Error>();

  constructor(limit = defaultLimit()) {
    this.#limit = limit;
  }

  get size(): number {
    return this.#entries.size;
  }

  isOpen(key: string): boolean {
    return this.#entries.has(key);
  }

  /** Acquires the file only if it is already open. */
  acquireOpen(key: string): OpenFile | undefined {
    const entry = this.#entries.get(key);
    if (entry === undefined) return undefined;
    this.#entries.delete(key);
    this.#entries.set(key, entry);
    entry.users++;
    return entry;
  }

  /** Acquires the file, calling `open` if necessary. Concurrent callers share one `open` call. */
  async acquire(key: string, open: () => Promise<OpenFile>): Promise<OpenFile> {
    for (;;) {
      const entry = this.acquireOpen(key);
      if (entry !== undefined) return entry;
      const pending = this.#opening.get(key);
      if (pending !== undefined) {
        await pending;
        continue;
      }
      const opening = open();
      this.#opening.set(key, opening);
      try {
        const { fd, blocking } = await opening;
        const fresh: Entry = { fd, blocking, key, users: 1, stale: false };
        this.#entries.set(key, fresh);
        if (blocking === undefined) this.#remote++;
        this.#evict();
        return fresh;
      } finally {
        this.#opening.delete(key);
      }
    }
  }

  release(file: OpenFile): void {
    const entry = file as Entry;
    entry.users--;
    if (entry.users > 0) return;
    if (entry.stale) this.#close(entry);
    else this.#evict();
  }

  /** Removes the descriptor from the cache, so that the next `acquire` reopens the file. */
  forget(key: string): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    this.#entries.delete(key);
    if (entry.blocking === undefined) this.#remote--;
    entry.stale = true;
    if (entry.users === 0) this.#close(entry);
  }

  /**
   * Evicts the file and waits until its unused descriptors are closed. Rejects if closing one failed, now or
   * earlier.
   */
  async closed(key: string): Promise<void> {
    this.forget(key);
    await this.settled();
    const error = this.#closeErrors.get(key);
    if (error === undefined) return;
    this.#closeErrors.delete(key);
    throw error;
  }

  /** Waits for all pending close calls. Does not wait for descriptors that are still in use. */
  async settled(): Promise<void> {
    await Promise.all(this.#closing);
  }

  get #fits(): boolean {
    return this.#entries.size <= this.#limit && this.#remote <= REMOTE_LIMIT;
  }

  #evict(): void {
    if (this.#fits) return;
    for (const entry of this.#entries.values()) {
      if (entry.users > 0) continue;
      this.forget(entry.key);
      if (this.#fits) return;
    }
  }

  #close(entry: Entry): void {
    const closing: Promise<unknown> = closeFile(entry)
      .catch((error) => this.#closeErrors.set(entry.key, error))
      .then(() => this.#closing.delete(closing));
    this.#closing.add(closing);
  }
}
