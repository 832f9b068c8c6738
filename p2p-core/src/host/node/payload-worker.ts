/** The worker thread that hashes and writes pieces and hashes files. Jobs are self-contained. */
import { createHash, hash } from 'node:crypto';
import { closeSync, constants, fstatSync, openSync, readSync, writeSync } from 'node:fs';
import { parentPort } from 'node:worker_threads';
import type { HashAlgorithm, Protection } from '../host.ts';

/** Placeholder descriptor for padding, which reads as zeros and has no file. */
export const PADDING_FD = -1;

/** A byte range. `position` is relative to the start of the file. */
export interface FileRange {
  readonly fd: number;
  readonly position: number;
  readonly length: number;
  /** Applies only to writes. */
  readonly protection?: Protection | undefined;
}

export interface Checksum {
  readonly algorithm: HashAlgorithm;
  readonly digest: Uint8Array;
}

/**
 * A `store` job verifies `bytes` against `expected`, if set. It then writes consecutive
 * bytes, beginning at `start`, to the ranges in `writes`.
 */
export type Job =
  | {
      readonly kind: 'store';
      readonly bytes: Uint8Array<SharedArrayBuffer>;
      readonly expected: Checksum | undefined;
      readonly start: number;
      readonly writes: readonly FileRange[];
    }
  | (Reads & { readonly kind: 'hash'; readonly algorithm: HashAlgorithm })
  | (Reads & { readonly kind: 'read' });

interface Reads {
  readonly reads: readonly FileRange[];
  /** Bypasses the page cache. */
  readonly isFromDisk: boolean;
}

export type JobResult = 'stored' | 'corrupt' | Uint8Array;

/** The system error of a failed job. */
export interface JobFailure {
  readonly code: string;
  readonly errno: number | undefined;
  readonly message: string;
  /** Index of the range that could not be read. */
  readonly range: number | undefined;
}

export type Reply =
  | { readonly id: number; readonly result: JobResult }
  | { readonly id: number; readonly failure: JobFailure };

const READ_BYTES = 2 ** 20;
/** Alignment of file offsets and buffers that O_DIRECT requires. */
const PAGE_BYTES = 4_096;
let readBuffer: Uint8Array | undefined;

function perform(job: Job): JobResult {
  if (job.kind === 'hash') {
    const digest = createHash(job.algorithm);
    readRanges(job, (bytes) => digest.update(bytes));
    return new Uint8Array(digest.digest());
  }
  if (job.kind === 'read') {
    const parts: Uint8Array[] = [];
    readRanges(job, (bytes) => parts.push(bytes.slice()));
    return new Uint8Array(Buffer.concat(parts));
  }
  const { bytes, expected } = job;
  if (expected !== undefined && !hash(expected.algorithm, bytes, 'buffer').equals(expected.digest))
    return 'corrupt';
  const parts: [FileRange, Uint8Array][] = [];
  let at = job.start;
  for (const range of job.writes) {
    parts.push([range, bytes.subarray(at, at + range.length)]);
    at += range.length;
  }
  // Padding always reads back as zeros (BEP 47), so any other bytes would be lost.
  for (const [{ fd }, part] of parts)
    if (fd === PADDING_FD && Buffer.compare(part, new Uint8Array(part.length)) !== 0) return 'corrupt';
  for (const [range, part] of parts) if (range.protection !== undefined) checkProtected(range, part);
  for (const [range, part] of parts) if (range.protection !== 'all') writeRange(range, part);
  return 'stored';
}

function checkProtected({ fd, position, protection }: FileRange, bytes: Uint8Array): void {
  const present = new Uint8Array(bytes.length);
  let got: number;
  try {
    got = readSync(fd, present, 0, present.length, position);
  } catch (error) {
    // Unreadable data is already lost, so it may be overwritten.
    if (protection === 'data' && (error as NodeJS.ErrnoException).code === 'EIO') return;
    throw error;
  }
  const isSame = got === bytes.length && Buffer.compare(present, bytes) === 0;
  if (isSame || (protection === 'data' && hasOnlyPartOf(bytes, present))) return;
  throw failure('EEXIST', 'the existing file has different content');
}

/** Whether each byte of `present` is zero or matches `bytes`. */
function hasOnlyPartOf(bytes: Uint8Array, present: Uint8Array): boolean {
  return (
    Buffer.compare(present, new Uint8Array(present.length)) === 0 ||
    present.every((byte, index) => byte === 0 || byte === bytes[index])
  );
}

function writeRange({ fd, position }: FileRange, bytes: Uint8Array): void {
  if (fd === PADDING_FD) return;
  // Bytes written into a deleted file would be lost without an error.
  if (fstatSync(fd).nlink === 0) throw failure('ENOENT', 'the file was deleted');
  let written = 0;
  while (written < bytes.length)
    written += writeSync(fd, bytes, written, bytes.length - written, position + written);
}

/** The buffer passed to `take` is reused, so `take` must copy any bytes that it keeps. */
function readRanges({ reads, isFromDisk }: Reads, take: (bytes: Uint8Array) => void): void {
  // `maxByteLength` makes the ArrayBuffer resizable. Such a buffer is page-aligned, as O_DIRECT requires.
  readBuffer ??= new Uint8Array(new ArrayBuffer(READ_BYTES, { maxByteLength: READ_BYTES }));
  for (const [range, { fd, position, length }] of reads.entries()) {
    const file = new RangeReader(fd, isFromDisk && fd !== PADDING_FD);
    try {
      const end = position + length;
      for (let at = position; at < end; ) {
        const skipped = at % PAGE_BYTES;
        const pages = Math.ceil((skipped + end - at) / PAGE_BYTES);
        const buffer = readBuffer.subarray(0, pages * PAGE_BYTES);
        const got = file.read(buffer, at - skipped) - skipped;
        if (got <= 0) throw failure('ENOENT', 'the file is shorter than expected');
        take(readBuffer.subarray(skipped, skipped + Math.min(got, end - at)));
        at += got;
      }
    } catch (error) {
      throw Object.assign(error as Error, { range });
    } finally {
      file.close();
    }
  }
}

class RangeReader {
  readonly #fd: number;
  /** An O_DIRECT descriptor, if direct reads are requested and supported. */
  #direct: number | undefined;

  constructor(fd: number, isFromDisk: boolean) {
    this.#fd = fd;
    if (!isFromDisk || constants.O_DIRECT === undefined) return;
    try {
      this.#direct = openSync(`/proc/self/fd/${fd}`, constants.O_RDONLY | constants.O_DIRECT);
    } catch {
      // Fall back to cached reads.
    }
  }

  /** Returns the number of bytes read. */
  read(buffer: Uint8Array, position: number): number {
    if (this.#fd === PADDING_FD) return buffer.fill(0).length;
    if (this.#direct !== undefined)
      try {
        return readSync(this.#direct, buffer, 0, buffer.length, position);
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'EINVAL') throw error;
        this.close();
      }
    return readSync(this.#fd, buffer, 0, buffer.length, position);
  }

  close(): void {
    if (this.#direct !== undefined) closeSync(this.#direct);
    this.#direct = undefined;
  }
}

function failure(code: string, message: string): Error {
  return Object.assign(new Error(message), { code });
}

parentPort?.on('message', ({ id, job }: { id: number; job: Job }) => {
  let reply: Reply;
  try {
    reply = { id, result: perform(job) };
  } catch (error) {
    const { code = 'EIO', errno, message, range } = error as NodeJS.ErrnoException & Partial<JobFailure>;
    reply = { id, failure: { code, errno, message, range } };
  }
  parentPort?.postMessage(reply);
});
