/**
 * A simulated disk with a capacity and a timing model. Its files survive crashes and restarts.
 *
 * Operations run in order. Each takes a seek time, unless it is sequential, plus a transfer time. A fixed
 * latency follows, during which the next operation can already run. The operation takes effect at the end.
 *
 * A crash leaves a running write torn (partly written) and discards writes that have not started.
 */

import { HostError, type RandomStream } from '@skep/host';
import type { SimProcess } from '../sim-process.ts';
import type { Digests } from './digests.ts';
import { DiskFile, DiskTree } from './disk-tree.ts';
import type { Extent, SyntheticSources } from './extent.ts';
import { SyntheticExtent } from './extent.ts';

/** Properties of a healthy disk. Use ShapedHost to inject disk faults. */
export interface DiskOptions {
  /** Max total size of all files, excluding holes. Default: no limit. */
  readonly capacityBytes?: number;
  /** Delay added to each operation. The delays of queued operations overlap. Default 0.1. */
  readonly latencyMs?: number;
  /** Seek time before each non-sequential access. Default 0. */
  readonly seekMs?: number;
  /** Combined throughput of reads and writes. Default: no limit. */
  readonly bytesPerSecond?: number;
}

const defaultDisk: DiskOptions = {};

/** A 7,200 rpm hard disk. */
export const hardDisk: DiskOptions = { latencyMs: 0.1, seekMs: 12, bytesPerSecond: 180e6 };

/** The parts of the world that disks use. All disks share one instance. */
export interface DiskWorld {
  readonly digests: Digests;
  readonly sources: SyntheticSources;
  now(): number;
  wallTimeOf(owner: DiskOwner): number;
  /** Creates a random stream. The same label produces the same sequence. */
  randomOf(label: string): RandomStream;
}

/** The machine that contains the disk. */
export interface DiskOwner {
  readonly address: string;
  readonly clockSkewMs: number;
}

/** Describes an operation for the timing model. */
export interface Access {
  readonly lengthBytes: number;
  /** The file being accessed. An access without a file always needs a seek. */
  readonly file?: DiskFile | undefined;
  readonly offset?: number;
  /**
   * Whether a crash can leave a partial write. If so, a crash still calls the operation's `work` function
   * (see `submit`). The `torn` argument is a random stream for choosing the parts to write.
   */
  readonly isTearable?: boolean;
}

export type Outcome<T> = { readonly value: T } | { readonly error: unknown };

interface Pending {
  readonly process: SimProcess;
  readonly access: Access;
  readonly beginsAtMs: number;
  readonly endsAtMs: number;
  readonly work: (torn?: RandomStream) => unknown;
  readonly done: (outcome: Outcome<never>) => void;
}

export class SimDisk {
  /** Can be changed at any time. Lowering it does not remove data. */
  capacityBytes: number;
  readonly tree: DiskTree;
  /** Lock holders by path. Locks of dead processes are ignored. */
  readonly locks = new Map<string, SimProcess>();
  readonly #options: DiskOptions;
  readonly #world: DiskWorld;
  readonly #owner: DiskOwner;
  #randomStream: RandomStream | undefined;
  /** Queued operations, in order of completion. */
  #pending: Pending[] = [];
  #isWaiting = false;
  #freeAtMs = 0;
  /** Position of the disk head: the end of the last access. */
  #headFile: DiskFile | undefined;
  #headOffset = 0;

  constructor(world: DiskWorld, owner: DiskOwner, options: DiskOptions = defaultDisk) {
    this.#world = world;
    this.#owner = owner;
    this.#options = options;
    this.tree = new DiskTree();
    this.capacityBytes = options.capacityBytes ?? Number.POSITIVE_INFINITY;
  }

  get usedBytes(): number {
    return this.tree.usedBytes;
  }

  get freeBytes(): number {
    return Math.max(0, Math.min(this.capacityBytes, Number.MAX_SAFE_INTEGER) - this.tree.usedBytes);
  }

  get digests(): Digests {
    return this.#world.digests;
  }

  /** The machine's wall-clock time, including its clock skew. */
  wallTime(): number {
    return this.#world.wallTimeOf(this.#owner);
  }

  /**
   * Creates a synthetic file and its parent directories. Its bytes are generated from the seed on demand, so
   * its size does not affect memory use. Takes no virtual time and survives power loss. Throws `disk-full`.
   */
  putSynthetic(path: string, content: { readonly seed: number | string; readonly length: number }): this {
    const { seed, length } = content;
    const old = this.tree.find(path);
    this.requireSpace(length - (old?.kind === 'file' ? old.data.storedBytes : 0));
    this.tree.makeDirectory(`${path}/..`, this.wallTime());
    const file = new DiskFile(this.wallTime());
    file.data.write(0, new SyntheticExtent(this.#world.sources.of(seed), 0, length));
    file.data.sync();
    this.tree.put(path, file);
    return this;
  }

  /**
   * Silently corrupts all 4 KiB sectors that overlap a range, by default the whole file. Later reads succeed
   * but return wrong bytes. Throws `not-found`.
   */
  corrupt(path: string, range?: { readonly offset: number; readonly length: number }): this {
    const file = this.tree.find(path);
    if (file?.kind !== 'file') throw notFound(path);
    file.data.corrupt(range?.offset ?? 0, range?.length ?? file.data.length);
    return this;
  }

  /** Removes all files and directories. */
  erase(): this {
    this.tree.clear();
    return this;
  }

  /** Queues an operation. Runs `work` at its completion time, then calls `done` in the process. */
  submit<T>(
    process: SimProcess,
    access: Access,
    work: (torn?: RandomStream) => T,
    done: (outcome: Outcome<T>) => void,
  ): void {
    const now = this.#world.now();
    const beginsAtMs = Math.max(now, this.#freeAtMs);
    this.#freeAtMs = beginsAtMs + this.#busyMs(access);
    const endsAtMs = this.#freeAtMs + (this.#options.latencyMs ?? 0.1);
    this.#pending.push({ process, access, beginsAtMs, endsAtMs, work, done });
    this.#wait();
  }

  /** Promise version of `submit`. It never settles in a dead process. */
  run<T>(process: SimProcess, access: Access, work: (torn?: RandomStream) => T): Promise<T> {
    return new Promise((resolve, reject) => {
      if (process.isDead) return;
      this.submit(process, access, work, (outcome) => {
        if ('value' in outcome) resolve(outcome.value);
        else reject(outcome.error);
      });
    });
  }

  /** Writes to a file in this disk's tree. Throws `disk-full` without writing if the data does not fit. */
  write(file: DiskFile, offset: number, extent: Extent, torn?: RandomStream): void {
    const growth = file.data.missingIn(offset, extent.length);
    if (growth > 0) this.requireSpace(growth);
    const storedBefore = file.data.storedBytes;
    if (torn === undefined) file.data.write(offset, extent);
    else file.data.writeTorn(offset, extent, torn);
    this.#changed(file, storedBefore);
  }

  /** Truncates a file in this disk's tree, or extends it with a hole. */
  resize(file: DiskFile, length: number): void {
    if (file.data.length === length) return;
    const storedBefore = file.data.storedBytes;
    file.data.resize(length);
    this.#changed(file, storedBefore);
  }

  #changed(file: DiskFile, storedBefore: number): void {
    file.modifiedMs = this.wallTime();
    file.changes++;
    this.tree.usedBytes += file.data.storedBytes - storedBefore;
  }

  requireSpace(lengthBytes: number): void {
    if (this.tree.usedBytes + lengthBytes > this.capacityBytes) throw diskFull(lengthBytes);
  }

  /** Handles a crash: tears the running writes and discards all other operations. */
  abandon(): void {
    const now = this.#world.now();
    const random = this.#random;
    for (const { access, beginsAtMs, work } of this.#pending)
      if (access.isTearable && beginsAtMs < now)
        try {
          work(random);
        } catch (error) {
          // A write that would have failed has no effect.
          if (!(error instanceof HostError)) throw error;
        }
    this.#pending = [];
    this.#isWaiting = false;
    this.#freeAtMs = now;
  }

  /** Simulates power loss. Each unsynced sector is lost with probability `lossRate`. */
  loseUnsynced(lossRate: number): void {
    this.tree.loseUnsynced(lossRate, this.#random);
  }

  get #random(): RandomStream {
    this.#randomStream ??= this.#world.randomOf(`disk/${this.#owner.address}`);
    return this.#randomStream;
  }

  #busyMs({ lengthBytes, file, offset = 0 }: Access): number {
    const { seekMs = 0, bytesPerSecond = Number.POSITIVE_INFINITY } = this.#options;
    const isSequential = file !== undefined && file === this.#headFile && offset === this.#headOffset;
    this.#headFile = file;
    this.#headOffset = offset + lengthBytes;
    return (isSequential ? 0 : seekMs) + (lengthBytes * 1_000) / bytesPerSecond;
  }

  #wait(): void {
    const next = this.#pending[0];
    if (this.#isWaiting || next === undefined) return;
    this.#isWaiting = true;
    next.process.laterInKernel(next.endsAtMs - this.#world.now(), () => this.#doDue());
  }

  #doDue(): void {
    this.#isWaiting = false;
    const now = this.#world.now();
    const pending = this.#pending;
    let due = 0;
    while (due < pending.length && pending[due]!.endsAtMs <= now) due++;
    this.#pending = pending.slice(due);
    for (let i = 0; i < due; i++) this.#do(pending[i]!);
    this.#wait();
  }

  #do({ process, work, done }: Pending): void {
    if (process.isDead) return;
    let outcome: Outcome<never>;
    try {
      outcome = { value: work() as never };
    } catch (error) {
      outcome = { error };
    }
    process.enter(() => done(outcome));
  }
}

export function notFound(path: string): HostError {
  return new HostError('not-found', `${path} does not exist. Check the path.`);
}

function diskFull(lengthBytes: number): HostError {
  return new HostError('disk-full', `The disk has no space for ${lengthBytes} more bytes. Free some space.`);
}
