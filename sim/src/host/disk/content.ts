/** Torrent content on a simulated disk. Treats the files as one byte range and accesses it as extents. */

import {
  type Content,
  type ContentLayout,
  type CreateOptions,
  HostError,
  type PieceAlgorithm,
  type PieceBuffer,
  type Protection,
  type RandomStream,
  relativeTarget,
} from '@skep/host';
import { equalBytes } from '@skep/host/bytes';
import type { SimProcess } from '../sim-process.ts';
import type { Access, Outcome, SimDisk } from './disk.ts';
import { notFound } from './disk.ts';
import type { DiskDirectory, DiskFile } from './disk-tree.ts';
import type { Extent } from './extent.ts';
import { joinExtents, Zeros } from './extent.ts';
import { SimPiece } from './piece.ts';

const empty = joinExtents([]);

export interface Range {
  readonly offset: number;
  readonly length: number;
}

export class SimContent implements Content {
  readonly length: number;
  readonly #process: SimProcess;
  readonly #disk: SimDisk;
  readonly #layout: ContentLayout;
  /** Offset of each file in the content. */
  readonly #starts: readonly number[];
  /** Cached file lookups. A file is looked up again after it has been unlinked. */
  readonly #files: (DiskFile | undefined)[];
  readonly #protected = new Map<number, Protection>();
  #root: DiskDirectory | undefined;
  #isClosed = false;

  constructor(process: SimProcess, disk: SimDisk, layout: ContentLayout) {
    this.#process = process;
    this.#disk = disk;
    this.#layout = layout;
    const starts: number[] = [];
    let length = 0;
    for (const file of layout.files) {
      starts.push(length);
      length += file.length;
    }
    this.#starts = starts;
    this.#files = layout.files.map(() => undefined);
    this.length = length;
  }

  storePiece(
    piece: PieceBuffer,
    offset: number,
    algorithm: PieceAlgorithm,
    digest: Uint8Array,
  ): Promise<'stored' | 'corrupt'> {
    return new Promise((resolve, reject) => {
      if (!(piece instanceof SimPiece)) throw new TypeError('the piece belongs to another Host');
      this.#requireInside(offset, piece.length);
      // Take the data now, because the caller may release the buffer after this call.
      const extent = piece.extent();
      const store = (torn?: RandomStream) => {
        this.#requireWritable();
        if (!equalBytes(this.#disk.digests.of(algorithm, extent), digest)) return 'corrupt';
        this.#write(offset, extent, torn);
        return 'stored';
      };
      const access = { ...this.#accessAt(offset, piece.length), isTearable: true };
      this.#submit(access, store, resolve, reject);
    });
  }

  read(offset: number, length: number): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      this.#requireInside(offset, length);
      const read = () => {
        const extent = this.#read(offset, length);
        // A plain copy of synthetic content does not match its modelled digest (see digests.ts). Fail here,
        // or the receiver would reject every piece as corrupt.
        if (this.#disk.digests.isModelled(extent))
          throw new HostError(
            'io',
            "Synthetic content cannot cross a custom transport. Set hashing: 'real'.",
          );
        return new Uint8Array(extent.bytes());
      };
      this.#submit(this.#accessAt(offset, length), read, resolve, reject);
    });
  }

  /** Does nothing, because `#find` already detects removed and replaced files. */
  reopen(): void {}

  protect(files: readonly number[], protection: Protection): void {
    for (const index of files) this.#protected.set(index, protection);
  }

  hashRange(offset: number, length: number, algorithm: PieceAlgorithm): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      this.#requireInside(offset, length);
      const digest = () => this.#disk.digests.of(algorithm, this.#read(offset, length)).slice();
      this.#submit(this.#accessAt(offset, length), digest, resolve, reject);
    });
  }

  async createFiles({ except, onCreated }: CreateOptions = {}): Promise<void> {
    const files = [...this.#layout.files.entries()].filter(
      ([index, { isPadding }]) => !isPadding && !except?.has(index),
    );
    const created = new Set<number>();
    await this.#change(() => {
      for (const [index] of files) {
        if (this.#find(index) === undefined) created.add(index);
        this.#makeFile(index);
      }
    });
    await onCreated?.(created);
    await this.#change(() => {
      for (const [index, file] of files) {
        const made = this.#makeFile(index);
        this.#disk.resize(made, file.length);
        made.isExecutable ||= file.isExecutable === true;
      }
      for (const link of this.#layout.links ?? []) this.#makeLink(link);
    });
  }

  #change(work: () => void): Promise<void> {
    return new Promise((resolve, reject) => {
      const change = () => {
        this.#requireWritable();
        this.#requireRoot();
        work();
      };
      this.#submit({ lengthBytes: 0 }, change, resolve, reject);
    });
  }

  sync(): Promise<void> {
    return new Promise((resolve, reject) => {
      const sync = () => {
        for (const index of this.#layout.files.keys()) this.#find(index)?.data.sync();
      };
      this.#submit({ lengthBytes: 0 }, sync, resolve, reject);
    });
  }

  /** A sync is enough: the simulated disk reports write errors immediately, never later. */
  rewrite(): Promise<void> {
    return this.sync();
  }

  close(): Promise<void> {
    return new Promise((resolve, reject) => {
      const close = () => {
        this.#isClosed = true;
      };
      this.#submit({ lengthBytes: 0 }, close, resolve, reject);
    });
  }

  /** Reads one extent per range, for `sendBlocks`. Calls `done` in the process when the disk has finished. */
  readBlocks(blocks: readonly Range[], done: (outcome: Outcome<Extent[]>) => void): void {
    let lengthBytes = 0;
    for (const { offset, length } of blocks) {
      this.#requireInside(offset, length);
      lengthBytes += length;
    }
    const read = () => {
      this.#requireOpen();
      return blocks.map(({ offset, length }) => this.#read(offset, length));
    };
    const access = this.#accessAt(blocks[0]?.offset ?? 0, lengthBytes);
    this.#disk.submit(this.#process, access, read, done);
  }

  #read(offset: number, length: number): Extent {
    if (length === 0) return empty;
    const first = this.#fileAt(offset);
    const inFirst = offset - this.#starts[first]!;
    if (inFirst + length <= this.#layout.files[first]!.length) return this.#readFile(first, inFirst, length);
    const parts: Extent[] = [];
    this.#eachRange(offset, length, (index, at, partLength) => {
      parts.push(this.#readFile(index, at, partLength));
    });
    return joinExtents(parts);
  }

  #readFile(index: number, offset: number, length: number): Extent {
    if (this.#layout.files[index]!.isPadding) return new Zeros(length, false);
    const file = this.#find(index);
    if (file === undefined) {
      const path = this.#pathOf(index);
      if (this.#disk.tree.find(path) === undefined) throw notFound(path);
    }
    if (file === undefined || file.data.length < offset + length)
      throw new HostError(
        'not-found',
        `${this.#pathOf(index)} is shorter than its torrent says. Verify the content again.`,
      );
    return file.data.read(offset, length);
  }

  #write(offset: number, extent: Extent, torn: RandomStream | undefined): void {
    this.#requireRoot();
    let missing = 0;
    let from = 0;
    this.#eachRange(offset, extent.length, (index, at, length) => {
      if (this.#protected.has(index)) this.#requireSame(index, at, extent.sub(from, from + length));
      from += length;
      if (this.#isWritable(index)) missing += this.#find(index)?.data.missingIn(at, length) ?? length;
    });
    this.#disk.requireSpace(missing);
    let done = 0;
    this.#eachRange(offset, extent.length, (index, at, length) => {
      if (this.#isWritable(index))
        this.#disk.write(this.#makeFile(index), at, extent.sub(done, done + length), torn);
      done += length;
    });
  }

  #isWritable(index: number): boolean {
    return !this.#layout.files[index]!.isPadding && this.#protected.get(index) !== 'all';
  }

  #requireSame(index: number, offset: number, extent: Extent): void {
    const { digests } = this.#disk;
    const present = this.#readFile(index, offset, extent.length);
    if (equalBytes(digests.of('sha1', present), digests.of('sha1', extent))) return;
    const bytes = extent.bytes();
    const mayFill = present.bytes().every((byte, at) => byte === 0 || byte === bytes[at]);
    if (this.#protected.get(index) === 'all' || !mayFill)
      throw new HostError('exists', `${this.#pathOf(index)} differs from the torrent.`);
  }

  /** Visits the non-empty files that overlap a range, in order. */
  #eachRange(
    offset: number,
    length: number,
    visit: (index: number, offset: number, length: number) => void,
  ): void {
    const { files } = this.#layout;
    const end = offset + length;
    for (let i = this.#fileAt(offset); i < files.length && this.#starts[i]! < end; i++) {
      const start = this.#starts[i]!;
      const from = Math.max(offset, start);
      const to = Math.min(end, start + files[i]!.length);
      if (from < to) visit(i, from - start, to - from);
    }
  }

  /** Returns the index of the last file that starts at or before `offset`. */
  #fileAt(offset: number): number {
    let low = 0;
    let high = this.#starts.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.#starts[middle]! <= offset) low = middle + 1;
      else high = middle;
    }
    return Math.max(0, low - 1);
  }

  #find(index: number): DiskFile | undefined {
    const known = this.#files[index];
    if (known?.isLinked) return known;
    const node = this.#disk.tree.find(this.#pathOf(index));
    const file = node?.kind === 'file' ? node : undefined;
    this.#files[index] = file;
    return file;
  }

  #makeFile(index: number): DiskFile {
    const known = this.#find(index);
    if (known !== undefined) return known;
    const path = this.#pathOf(index);
    this.#disk.tree.makeDirectory(`${path}/..`, this.#disk.wallTime());
    return this.#disk.tree.openFile(path, this.#disk.wallTime());
  }

  #makeLink(link: { readonly path: string; readonly target: string }): void {
    const path = `${this.#layout.root}/${link.path}`;
    this.#disk.tree.makeDirectory(`${path}/..`, this.#disk.wallTime());
    this.#disk.tree.makeLink(path, relativeTarget(link));
  }

  #pathOf(index: number): string {
    return `${this.#layout.root}/${this.#layout.files[index]!.path}`;
  }

  #accessAt(offset: number, lengthBytes: number): Access {
    const first = this.#fileAt(offset);
    const file = first < this.#layout.files.length ? this.#find(first) : undefined;
    return { lengthBytes, file, offset: offset - (this.#starts[first] ?? 0) };
  }

  #requireInside(offset: number, length: number): void {
    if (!(Number.isSafeInteger(offset) && offset >= 0 && length >= 0 && offset + length <= this.length))
      throw new RangeError(`${length} bytes at offset ${offset} exceed the content length of ${this.length}`);
  }

  #requireWritable(): void {
    if (this.#layout.readOnly === true)
      throw new HostError(
        'permission',
        'The content was opened read-only. Open it writable to store pieces.',
      );
  }

  #requireRoot(): void {
    if (this.#root?.isLinked) return;
    const node = this.#disk.tree.find(this.#layout.root);
    if (node?.kind !== 'directory') throw notFound(this.#layout.root);
    this.#root = node;
  }

  #requireOpen(): void {
    if (this.#isClosed) throw new HostError('closed', 'The content was closed. Open it again.');
  }

  #submit<T>(
    access: Access,
    work: (torn?: RandomStream) => T,
    resolve: (value: T) => void,
    reject: (error: unknown) => void,
  ): void {
    if (this.#process.isDead) return;
    const checked = (torn?: RandomStream) => {
      this.#requireOpen();
      return work(torn);
    };
    this.#disk.submit(this.#process, access, checked, (outcome) => {
      if ('value' in outcome) resolve(outcome.value);
      else reject(outcome.error);
    });
  }
}
