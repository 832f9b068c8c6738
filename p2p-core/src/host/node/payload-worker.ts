/** The thread that hashes and writes pieces and hashes files. It holds no state: each job carries all it needs. */
import { createHash, hash } from 'node:crypto';
import { closeSync, constants, fstatSync, openSync, readSync, writeSync } from 'node:fs';
import { parentPort } from 'node:worker_threads';
import type { HashAlgorithm, Protection } from '../host.ts';

/** Stands for the descriptor of padding: zeros that are in no file. */
export const PADDING_FD = -1;

/** Bytes of one file: `position` is in the file. */
export interface FileRange {
  readonly fd: number;
  readonly position: number;
  readonly length: number;
  /** For a write. */
  readonly protection?: Protection | undefined;
}

export interface Checksum {
  readonly algorithm: HashAlgorithm;
  readonly digest: Uint8Array;
}

/**
 * `store` checks `length` bytes of `memory` against `expected`, if that is given. Unless they are corrupt, it
 * writes the bytes from `start` on, one range after the other.
 */
export type Job =
  | {
      readonly kind: 'store';
      readonly memory: SharedArrayBuffer;
      readonly length: number;
      readonly expected: Checksum | undefined;
      readonly start: number;
      readonly writes: readonly FileRange[];
    }
  | (Reads & { readonly kind: 'hash'; readonly algorithm: HashAlgorithm })
  | (Reads & { readonly kind: 'read' });

interface Reads {
  readonly reads: readonly FileRange[];
  /** Reads the disk, and not what the system keeps of it in memory. */
  readonly isFromDisk: boolean;
}

export type JobResult = 'stored' | 'corrupt' | Uint8Array;

/** What the system says of a failed job. */
export interface JobFailure {
  readonly code: string;
  readonly errno: number | undefined;
  readonly message: string;
  /** Which of the ranges could not be read. */
  readonly range: number | undefined;
}

export type Reply =
  | { readonly id: number; readonly result: JobResult }
  | { readonly id: number; readonly failure: JobFailure };

const READ_BYTES = 2 ** 20;
/** Where reads from the disk itself may begin, in the file and in memory. */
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
  const bytes = new Uint8Array(job.memory, 0, job.length);
  const { expected } = job;
  if (expected !== undefined && !hash(expected.algorithm, bytes, 'buffer').equals(expected.digest))
    return 'corrupt';
  const parts: [FileRange, Uint8Array][] = [];
  let at = job.start;
  for (const range of job.writes) {
    parts.push([range, bytes.subarray(at, at + range.length)]);
    at += range.length;
  }
  // Padding is zeros (BEP 47), so other bytes could not be read again.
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
    // Nobody has any use for what cannot be read.
    if (protection === 'data' && (error as NodeJS.ErrnoException).code === 'EIO') return;
    throw error;
  }
  const isSame = got === bytes.length && Buffer.compare(present, bytes) === 0;
  if (isSame || (protection === 'data' && hasOnlyPartOf(bytes, present))) return;
  throw failure('EEXIST', 'the file that is there differs');
}

/** Whether each byte of `present` is zero or right. */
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

/** `take` must copy what it keeps. */
function readRanges({ reads, isFromDisk }: Reads, take: (bytes: Uint8Array) => void): void {
  // Memory that could grow begins with a page.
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
        if (got <= 0) throw failure('ENOENT', 'the file is shorter than its content');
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
  /** Reads from the disk itself. Undefined if the system or the file system cannot do that. */
  #direct: number | undefined;

  constructor(fd: number, isFromDisk: boolean) {
    this.#fd = fd;
    if (!isFromDisk || constants.O_DIRECT === undefined) return;
    try {
      this.#direct = openSync(`/proc/self/fd/${fd}`, constants.O_RDONLY | constants.O_DIRECT);
    } catch {
      // Read as usual.
    }
  }

  /** Fills `buffer` as far as the file goes. */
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
