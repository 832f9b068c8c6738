/**
 * The sending half of a connection. Messages and blocks share one queue, which keeps them in order.
 *
 * Blocks are grouped into segments. A segment is one pooled buffer that holds headers and blocks and takes
 * one socket write. Adjacent blocks take one vectored read, which fills the gaps between the headers. A small
 * read-ahead keeps fast peers busy and limits the memory that slow peers use.
 */
import type { OutgoingBlock } from '../../host.ts';
import { HEADER_BYTES, type ReadBuffers } from '../buffers.ts';
import type { NodeContent } from '../disk/content.ts';

/** See `TcpConnection.highWaterBytes`. */
export const HIGH_WATER_BYTES = 2 ** 20;
/** Writing pauses once the socket's own queue holds this many bytes. */
const WINDOW_BYTES = 512 * 2 ** 10;
/**
 * Maximum pending socket writes. The byte limit is not enough, because each write needs more memory than a
 * small message.
 */
const MAX_WRITES = 64;
/** Queued small messages are merged up to this size. */
const JOINED_BYTES = 4096;
/** Maximum bytes read from disk, or being read, but not yet sent. */
const READ_AHEAD_BYTES = 2 ** 20;
/** A tiny block still needs a disk read and a pooled buffer, so it counts as this many bytes. */
const MIN_BLOCK_COST_BYTES = 16_000;
/** Approximate memory of a queued block's record and header. */
const BLOCK_RECORD_BYTES = 256;
const SEGMENT_BYTES = 256 * 2 ** 10 + HEADER_BYTES;
/** Larger segments need fewer system calls. A slow peer would seem idle while it reads one. */
const FAST_SEGMENT_BYTES = 2 ** 20 + HEADER_BYTES;
/** A connection is fast if the kernel took the last `SAMPLE_BYTES` within `FAST_MS`. */
const SAMPLE_BYTES = 4 * 2 ** 20;
const FAST_MS = 2_000;
/** Maximum buffers per vectored read. The system limit is 1024. */
const MAX_READ_VIEWS = 256;

/** The outbox's view of its socket. */
export interface Sink {
  /**
   * Writes `bytes`. Calls `done` when the kernel has accepted them, or with `lost` set if the write failed.
   */
  write(bytes: Uint8Array, done: (lost: boolean) => void): void;
  /** The queue fell below half of HIGH_WATER_BYTES after having been above it. */
  drained(): void;
  /** A block could not be read; nothing more is sent. */
  readFailed(error: unknown): void;
  /** The kernel has accepted all queued bytes. */
  emptied(): void;
}

interface Message {
  readonly kind: 'message';
  bytes: Uint8Array;
  /** Backing buffer for merged messages, allocated on the first merge. `bytes` is a prefix of it. */
  room?: Uint8Array;
}

interface Segment {
  readonly kind: 'segment';
  readonly content: NodeContent;
  readonly blocks: OutgoingBlock[];
  length: number;
  /** The amount that this segment adds to `queuedBytes`. */
  costBytes: number;
  buffer: Uint8Array<ArrayBuffer> | undefined;
  ready: boolean;
}

/** Replaces a written entry of the queue, so that its data is freed at once. */
const sent: Message = { kind: 'message', bytes: new Uint8Array(0) };

export class Outbox {
  readonly #sink: Sink;
  readonly #buffers: ReadBuffers;
  #queue: (Message | Segment)[] = [];
  /** Index of the next entry to write. Earlier entries are removed in batches. */
  #head = 0;
  #queuedBlocks = 0;
  /** Index of the next entry to consider for read-ahead. */
  #readHead = 0;
  #readAheadBytes = 0;
  #windowBytes = 0;
  #writes = 0;
  #segmentBytes = SEGMENT_BYTES;
  #sampleBytes = 0;
  #sampleSinceMs = performance.now();
  #aboveHighWater = false;
  #stopped = false;
  queuedBytes = 0;

  constructor(sink: Sink, buffers: ReadBuffers) {
    this.#sink = sink;
    this.#buffers = buffers;
  }

  /** Approximate memory of the queue. The data of blocks above the high-water mark is still on disk. */
  get heldBytes(): number {
    return Math.min(this.queuedBytes, HIGH_WATER_BYTES) + this.#queuedBlocks * BLOCK_RECORD_BYTES;
  }

  send(bytes: Uint8Array): void {
    if (this.#stopped || bytes.length === 0) return;
    // Split large messages so that `queuedBytes` falls gradually.
    for (let at = 0; at < bytes.length; at += SEGMENT_BYTES) {
      const slice = bytes.subarray(at, at + SEGMENT_BYTES);
      if (!this.#join(slice)) this.#queue.push({ kind: 'message', bytes: slice });
    }
    this.#added(bytes.length);
  }

  /**
   * Tries to merge `bytes` into the last queued message. This limits the memory overhead of a stalled peer.
   */
  #join(bytes: Uint8Array): boolean {
    const last = this.#head < this.#queue.length ? this.#queue.at(-1) : undefined;
    if (last?.kind !== 'message' || last.bytes.length + bytes.length > JOINED_BYTES) return false;
    if (last.room === undefined) {
      last.room = new Uint8Array(JOINED_BYTES);
      last.room.set(last.bytes);
    }
    last.room.set(bytes, last.bytes.length);
    last.bytes = last.room.subarray(0, last.bytes.length + bytes.length);
    return true;
  }

  sendBlocks(content: NodeContent, blocks: readonly OutgoingBlock[]): void {
    if (this.#stopped) return;
    for (const block of blocks) content.checkRange(block.offset, block.length);
    let segment: Segment | undefined;
    let total = 0;
    for (const block of blocks) {
      const length = block.header.length + block.length;
      const costBytes = Math.max(length, MIN_BLOCK_COST_BYTES);
      if (segment === undefined || segment.costBytes + costBytes > this.#segmentBytes) {
        segment = {
          kind: 'segment',
          content,
          blocks: [],
          length: 0,
          costBytes: 0,
          buffer: undefined,
          ready: false,
        };
        this.#queue.push(segment);
      }
      segment.blocks.push(block);
      segment.length += length;
      segment.costBytes += costBytes;
      total += costBytes;
    }
    this.#queuedBlocks += blocks.length;
    this.#added(total);
  }

  /** Discards the queue. Buffers with pending I/O are released when the I/O finishes. */
  stop(): void {
    this.#stopped = true;
    this.#buffers.turns.cancel(this);
    for (const entry of this.#queue.slice(this.#head))
      if (entry.kind === 'segment' && entry.ready && entry.buffer !== undefined)
        this.#buffers.recycle(entry.buffer);
    this.#queue = [];
    this.#head = this.#readHead = 0;
    this.queuedBytes = 0;
  }

  #added(length: number): void {
    this.queuedBytes += length;
    if (this.queuedBytes > HIGH_WATER_BYTES) this.#aboveHighWater = true;
    this.#readAhead();
    this.#write();
  }

  #readAhead(): void {
    while (this.#readHead < this.#queue.length) {
      const entry = this.#queue[this.#readHead]!;
      if (entry.kind === 'segment') {
        if (this.#readAheadBytes > 0 && this.#readAheadBytes + entry.costBytes > READ_AHEAD_BYTES) return;
        this.#readAheadBytes += entry.costBytes;
        this.#buffers.turns.add(this, (end) => this.#read(entry, end));
      }
      this.#readHead++;
    }
  }

  #read(segment: Segment, endTurn: () => void): void {
    const buffer = this.#buffers.take(segment.length);
    segment.buffer = buffer;
    let waiting = 1;
    let failure: unknown;
    const done = (error?: unknown): void => {
      failure ??= error;
      if (--waiting > 0) return;
      endTurn();
      if (this.#stopped) this.#buffers.recycle(buffer);
      else if (failure !== undefined) this.#sink.readFailed(failure);
      else {
        segment.ready = true;
        this.#write();
      }
    };
    let at = 0;
    let views: Uint8Array[] = [];
    let start = 0;
    let end = 0;
    const flush = (): void => {
      if (views.length === 0) return;
      waiting++;
      segment.content.readInto(views, start, end - start, done);
      views = [];
    };
    for (const { header, offset, length } of segment.blocks) {
      buffer.set(header, at);
      at += header.length;
      if (length === 0) continue;
      if (offset !== end || views.length === MAX_READ_VIEWS) {
        flush();
        start = offset;
      }
      if (views.length === 0) start = offset;
      views.push(buffer.subarray(at, at + length));
      end = offset + length;
      at += length;
    }
    flush();
    done();
  }

  #write(): void {
    while (
      !this.#stopped &&
      this.#head < this.#queue.length &&
      this.#windowBytes < WINDOW_BYTES &&
      this.#writes < MAX_WRITES
    ) {
      const entry = this.#queue[this.#head]!;
      if (entry.kind === 'message') this.#writeBytes(entry.bytes, undefined);
      else if (entry.ready) this.#writeBytes(entry.buffer!.subarray(0, entry.length), entry);
      else return;
      this.#queue[this.#head++] = sent;
      if (this.#head === this.#queue.length || this.#head >= 256) this.#cutQueue();
    }
  }

  #cutQueue(): void {
    this.#queue = this.#queue.slice(this.#head);
    this.#readHead -= this.#head;
    this.#head = 0;
  }

  #measure(sentBytes: number): void {
    this.#sampleBytes += sentBytes;
    const nowMs = performance.now();
    const isSlow = nowMs - this.#sampleSinceMs > FAST_MS;
    if (!isSlow && this.#sampleBytes < SAMPLE_BYTES) return;
    this.#segmentBytes = isSlow ? SEGMENT_BYTES : FAST_SEGMENT_BYTES;
    [this.#sampleBytes, this.#sampleSinceMs] = [0, nowMs];
  }

  #writeBytes(bytes: Uint8Array, segment: Segment | undefined): void {
    this.#windowBytes += bytes.length;
    this.#writes++;
    this.#sink.write(bytes, (lost) => {
      this.#windowBytes -= bytes.length;
      this.#writes--;
      if (segment !== undefined) {
        this.#readAheadBytes -= segment.costBytes;
        this.#queuedBlocks -= segment.blocks.length;
        this.#measure(bytes.length);
        // After a failed write the kernel may still use the buffer, so do not recycle it.
        if (!lost) this.#buffers.recycle(segment.buffer!);
      }
      if (this.#stopped || lost) return;
      this.queuedBytes -= segment?.costBytes ?? bytes.length;
      this.#readAhead();
      this.#write();
      if (this.#aboveHighWater && this.queuedBytes < HIGH_WATER_BYTES / 2) {
        this.#aboveHighWater = false;
        this.#sink.drained();
      }
      if (this.queuedBytes === 0 && !this.#stopped) this.#sink.emptied();
    });
  }
}
