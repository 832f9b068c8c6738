/**
 * The sending half of a shaped connection. Data passes three stages before it reaches the inner connection:
 * the queue, the rate-limited link, and the delay line, where it waits for the path's delay. Blocks remain
 * references to their content in all stages.
 *
 * Loss and cuts only delay data. A lost segment adds TCP's retransmission time and halves the window. A cut
 * stalls the stream until the first retransmission after the cut is removed.
 */
import type { HostError, OutgoingBlock, Timer } from '../host.ts';
import { type Flow, streamWireBytes } from './link.ts';
import { MAX_RETRY_MS, MIN_RETRY_MS, type Path, type Shape } from './shape.ts';
import type { ShapedContent } from './storage.ts';

/** The sender's view of its connection. */
export interface SenderSink {
  readonly path: Path;
  /** Whether the inner connection is open. */
  readonly isOpen: boolean;
  sendBytes(bytes: Uint8Array): void;
  sendBlocks(content: ShapedContent, blocks: readonly OutgoingBlock[]): void;
  /** A FIN (`end`) or RST (`reset`) has left the delay line. */
  ended(kind: 'end' | 'reset'): void;
  /** `queuedBytes` has decreased. */
  taken(): void;
  /** The pending data now takes this much memory. This call may destroy the connection. */
  holds(bytes: number): void;
  readFailed(error: HostError): void;
  /** The stream has stalled for longer than TCP would retry. */
  timedOut(): void;
}

interface Bytes {
  readonly kind: 'bytes';
  readonly bytes: Uint8Array;
}
interface Block {
  readonly kind: 'block';
  readonly content: ShapedContent;
  readonly offset: number;
  readonly length: number;
}
/** Placeholder for a block while its disk read is delayed. */
interface Reading {
  readonly kind: 'reading';
  readonly length: number;
  transfer?: Timer;
}
interface End {
  readonly kind: 'end';
}
interface Reset {
  readonly kind: 'reset';
}
type Item = Bytes | Block | Reading | End | Reset;

interface Chunk {
  readonly items: Item[];
  readonly bytes: number;
  dueMs: number;
}

const SEGMENT_BYTES = 1_448;
const END_WIRE_BYTES = 52;
/** Approximate memory of an item without its data. It is far more than the size of a short message. */
const ITEM_BYTES = 256;
/** Maximum congestion window. Half of it is in the delay line; the other half awaits acknowledgement. */
const MAX_WINDOW_BYTES = 4 * 2 ** 20;
const MIN_WINDOW_BYTES = 4 * SEGMENT_BYTES;
/** Maximum number of bytes sent while a cut blocks acknowledgements. */
const MAX_UNACKED_BYTES = 256 * 2 ** 10;
/** Total duration of Linux's retransmissions (tcp_retries2). */
const GIVE_UP_MS = 924_600;
/** The shorter timeout for a stalled connection that is closing. */
const LINGER_MS = 30_000;

export class StreamSender implements Flow {
  readonly #shape: Shape;
  readonly #sink: SenderSink;
  #queue: Item[] = [];
  #head = 0;
  /** The chunk that is on the link. */
  #crossing: Chunk | undefined;
  #line: Chunk[] = [];
  #lineHead = 0;
  #lineBytes = 0;
  #lastDueMs = 0;
  #lineTimer: Timer | undefined;
  #windowBytes = MAX_WINDOW_BYTES;
  /** Further losses before this time do not shrink the window again. */
  #recoversAtMs = 0;
  #unackedBytes = 0;
  #stalledSinceMs: number | undefined;
  #resumesAtMs = 0;
  #giveUpTimer: Timer | undefined;
  /** The sum of `memoryOf` for the items in all stages. */
  #heldBytes = 0;
  #isClosing = false;
  #isStopped = false;
  /** Bytes that have not reached the link yet. */
  queuedBytes = 0;

  constructor(components: { shape: Shape; sink: SenderSink }) {
    this.#shape = components.shape;
    this.#sink = components.sink;
  }

  /** Whether no data is pending, so that new data can bypass the sender without reordering. */
  get isIdle(): boolean {
    return (
      this.#head === this.#queue.length &&
      this.#crossing === undefined &&
      this.isLineEmpty &&
      this.#resumesAtMs <= this.#shape.clock.now()
    );
  }

  get isLineEmpty(): boolean {
    return this.#lineHead === this.#line.length;
  }

  send(bytes: Uint8Array): void {
    if (bytes.length === 0 || this.#isStopped) return;
    this.#push({ kind: 'bytes', bytes }, bytes.length);
    this.pump();
    this.#reportMemory();
  }

  sendBlocks(content: ShapedContent, blocks: readonly OutgoingBlock[]): void {
    for (const { offset, length } of blocks)
      if (!(offset >= 0 && length >= 0 && offset + length <= content.length))
        throw new RangeError(
          `${length} bytes at ${offset} are not within the ${content.length} of the content`,
        );
    if (this.#isStopped) return;
    for (const { header, offset, length } of blocks) {
      if (header.length > 0) this.#push({ kind: 'bytes', bytes: header }, header.length);
      this.#pushBlock({ kind: 'block', content, offset, length });
    }
    this.pump();
    this.#reportMemory();
  }

  end(): void {
    if (this.#isStopped) return;
    this.#isClosing = true;
    this.#push({ kind: 'end' }, 0);
    this.#restartGiveUpTimer();
    this.pump();
  }

  /** Discards the queue and sends a reset after the data in the delay line. */
  reset(): void {
    if (this.#isStopped) return;
    this.#clearQueue();
    this.#sink.holds(0);
    this.#shape.up.leave(this);
    this.#put({ items: [{ kind: 'reset' }], bytes: 0, dueMs: 0 }, this.#shape.clock.now());
    this.#flush();
  }

  /** Discards all data and stops calling the sink. */
  stop(): void {
    this.#isStopped = true;
    this.#clearQueue();
    this.#line = [];
    this.#lineHead = 0;
    this.#shape.up.leave(this);
    this.#lineTimer?.cancel();
    this.#giveUpTimer?.cancel();
    this.#reportMemory();
  }

  /** Call this when the conditions change or the connection opens. */
  refresh(): void {
    if (this.#isStopped) return;
    const { path } = this.#sink;
    if (path.lossRate === 0) this.#windowBytes = MAX_WINDOW_BYTES;
    if (this.#stalledSinceMs !== undefined && !path.isCutOut && !path.isCutIn) this.#heal();
    this.#flush();
    this.pump();
  }

  /** Requests a turn on the link if data is ready to send. */
  pump(): void {
    if (this.#isStopped || this.#crossing !== undefined || this.#head === this.#queue.length) return;
    if (this.#sink.path.isCutOut) this.#stall();
    if (!this.#isBlocked()) this.#shape.up.enter(this);
  }

  // ---------------------------------------------------------------- the link

  begin(maxBytes: number): number {
    if (this.#crossing !== undefined || this.#isStopped || this.#isBlocked()) return 0;
    const items: Item[] = [];
    let bytes = 0;
    while (this.#head < this.#queue.length && bytes < maxBytes) {
      const item = this.#queue[this.#head]!;
      if (item.kind === 'reading') break;
      if (item.kind === 'end' || item.kind === 'reset') {
        items.push(item);
        this.#queue[this.#head++] = sent;
        break;
      }
      const taken = Math.min(lengthOf(item), maxBytes - bytes);
      bytes += taken;
      if (taken === lengthOf(item)) {
        items.push(item);
        this.#queue[this.#head++] = sent;
      } else {
        items.push(part(item, 0, taken));
        this.#heldBytes += ITEM_BYTES;
        this.#queue[this.#head] = part(item, taken, lengthOf(item));
      }
    }
    this.#compact();
    if (items.length === 0) return 0;
    this.#crossing = { items, bytes, dueMs: 0 };
    this.queuedBytes -= bytes;
    this.#sink.taken();
    return bytes > 0 ? streamWireBytes(bytes) : END_WIRE_BYTES;
  }

  crossed(atMs: number): void {
    const chunk = this.#crossing;
    this.#crossing = undefined;
    if (chunk === undefined || this.#isStopped) return;
    this.#put(chunk, atMs);
    this.#flush();
    this.pump();
  }

  // ---------------------------------------------------------------- the delay line

  #put(chunk: Chunk, atMs: number): void {
    const { path } = this.#sink;
    chunk.dueMs = Math.max(this.#lastDueMs, atMs + this.#shape.drawDelayMs(path) + this.#lossMs(chunk, atMs));
    this.#lastDueMs = chunk.dueMs;
    this.#line.push(chunk);
    this.#lineBytes += chunk.bytes;
    if (!path.isCutIn) return;
    this.#unackedBytes += chunk.bytes;
    this.#stall();
  }

  /** Passes the chunks whose delay has elapsed to the inner connection. */
  #flush(): void {
    const { clock } = this.#shape;
    while (this.#lineHead < this.#line.length && !this.#isStopped) {
      const chunk = this.#line[this.#lineHead]!;
      if (this.#sink.path.isCutOut) return void this.#stall();
      const waitMs = Math.max(chunk.dueMs, this.#resumesAtMs) - clock.now();
      if (waitMs > 0) {
        this.#lineTimer?.cancel();
        this.#lineTimer = clock.setTimer(waitMs, () => {
          this.#flush();
          this.pump();
        });
        return;
      }
      this.#line[this.#lineHead++] = released;
      this.#lineBytes -= chunk.bytes;
      for (const item of chunk.items) this.#heldBytes -= memoryOf(item);
      this.#release(chunk.items);
      this.#reportMemory();
      // A steady stream never empties the line.
      if (this.#lineHead > Math.max(1_024, this.#line.length / 2)) {
        this.#line = this.#line.slice(this.#lineHead);
        this.#lineHead = 0;
      }
    }
    this.#line = [];
    this.#lineHead = 0;
  }

  #release(items: readonly Item[]): void {
    let header: Uint8Array = nothing;
    let blocks: OutgoingBlock[] = [];
    let content: ShapedContent | undefined;
    const sendBlocks = (): void => {
      if (content !== undefined) this.#sink.sendBlocks(content, blocks);
      content = undefined;
      blocks = [];
    };
    const sendHeader = (): void => {
      if (header.length > 0) this.#sink.sendBytes(header);
      header = nothing;
    };
    for (const item of items) {
      if (item.kind === 'block') {
        if (item.content !== content) sendBlocks();
        content = item.content;
        blocks.push({ header, offset: item.offset, length: item.length });
        header = nothing;
        continue;
      }
      // The pending bytes are not followed by a block, so send them on their own.
      if (header.length > 0) {
        sendBlocks();
        sendHeader();
      }
      if (item.kind === 'bytes') header = item.bytes;
      else if (item.kind !== 'reading') {
        sendBlocks();
        this.#sink.ended(item.kind);
      }
    }
    sendBlocks();
    sendHeader();
  }

  // ---------------------------------------------------------------- loss and cuts

  /** Returns a chunk's random retransmission delay and updates the window (RFC 5681, RFC 6298). */
  #lossMs(chunk: Chunk, atMs: number): number {
    const { path } = this.#sink;
    if (path.lossRate === 0 || path.isCutOut) return 0;
    const segments = Math.max(1, Math.ceil(chunk.bytes / SEGMENT_BYTES));
    if (!this.#shape.draw(1 - (1 - path.lossRate) ** segments)) {
      this.#windowBytes += (SEGMENT_BYTES * chunk.bytes) / this.#windowBytes;
      this.#windowBytes = Math.min(this.#windowBytes, MAX_WINDOW_BYTES);
      return 0;
    }
    const roundTripMs = Math.max(1, 2 * path.delayMs);
    if (atMs >= this.#recoversAtMs) {
      // Set the window to half the data in flight. That half is `#lineBytes`, because the delay line covers
      // only one direction of the round trip.
      this.#windowBytes = Math.max(MIN_WINDOW_BYTES, Math.min(this.#windowBytes / 2, this.#lineBytes));
      this.#recoversAtMs = atMs + roundTripMs;
    }
    const retryMs = Math.max(MIN_RETRY_MS, 2 * roundTripMs);
    // Later segments reveal a loss within one round trip. A loss at the tail waits for the timeout.
    let lateMs = this.#head < this.#queue.length || chunk.bytes > 3 * SEGMENT_BYTES ? roundTripMs : retryMs;
    lateMs += this.#shape.drawRetriesMs(path, retryMs);
    return lateMs;
  }

  #isBlocked(): boolean {
    const { path, isOpen } = this.#sink;
    return (
      !isOpen ||
      path.isCutOut ||
      this.#resumesAtMs > this.#shape.clock.now() ||
      this.#lineBytes >= this.#windowBytes / 2 ||
      (path.isCutIn && this.#unackedBytes >= MAX_UNACKED_BYTES)
    );
  }

  #stall(): void {
    this.#stalledSinceMs ??= this.#shape.clock.now();
    if (this.#giveUpTimer === undefined) this.#restartGiveUpTimer();
  }

  #restartGiveUpTimer(): void {
    if (this.#stalledSinceMs === undefined) return;
    this.#giveUpTimer?.cancel();
    this.#giveUpTimer = this.#shape.clock.setTimer(this.#isClosing ? LINGER_MS : GIVE_UP_MS, () => {
      this.#giveUpTimer = undefined;
      this.#sink.timedOut();
    });
  }

  /** Resumes at the next retransmission, with exponential backoff counted from the start of the stall. */
  #heal(): void {
    const { clock } = this.#shape;
    const now = clock.now();
    let stepMs = Math.max(MIN_RETRY_MS, 4 * this.#sink.path.delayMs);
    let retryAtMs = this.#stalledSinceMs! + stepMs;
    while (retryAtMs < now) {
      stepMs = Math.min(MAX_RETRY_MS, 2 * stepMs);
      retryAtMs += stepMs;
    }
    this.#stalledSinceMs = undefined;
    this.#unackedBytes = 0;
    this.#giveUpTimer?.cancel();
    this.#giveUpTimer = undefined;
    this.#resumesAtMs = retryAtMs;
    clock.setTimer(retryAtMs - now, () => this.refresh());
  }

  // ---------------------------------------------------------------- the queue

  #push(item: Item, length: number): void {
    this.#queue.push(item);
    this.queuedBytes += length;
    this.#heldBytes += memoryOf(item);
  }

  #clearQueue(): void {
    // Otherwise peers that request blocks and hang up could book a slow disk for hours.
    for (const item of this.#queue) if (item.kind === 'reading') item.transfer?.cancel();
    this.#queue = [];
    this.#head = 0;
    this.queuedBytes = 0;
  }

  #reportMemory(): void {
    this.#sink.holds(this.#isStopped ? 0 : this.#heldBytes);
  }

  #pushBlock(block: Block): void {
    const { disk } = this.#shape;
    if (disk.isPlain) return void this.#push(block, block.length);
    const reading: Reading = { kind: 'reading', length: block.length };
    this.#push(reading, block.length);
    const error = disk.drawReadError(`the content in ${block.content.root}`);
    const isCorrupt = disk.drawCorruption();
    reading.transfer = disk.move(block.length, () => {
      const at = this.#queue.indexOf(reading, this.#head);
      if (at < 0 || this.#isStopped) return;
      if (error !== undefined) {
        this.#shape.clock.setTimer(0, () => this.#isStopped || this.#sink.readFailed(error));
        return;
      }
      this.#queue[at] = isCorrupt ? { kind: 'bytes', bytes: this.#shape.random.bytes(block.length) } : block;
      this.#heldBytes += memoryOf(this.#queue[at]) - memoryOf(reading);
      if (at === this.#head) this.pump();
    });
  }

  #compact(): void {
    if (this.#head === this.#queue.length) this.#queue = [];
    else if (this.#head > 1_024) this.#queue = this.#queue.slice(this.#head);
    else return;
    this.#head = 0;
  }
}

const nothing = new Uint8Array(0);
/** These replace the entries that have left the queue and the line, so that their data is freed at once. */
const sent: Item = { kind: 'bytes', bytes: nothing };
const released: Chunk = { items: [], bytes: 0, dueMs: 0 };

function lengthOf(item: Bytes | Block): number {
  return item.kind === 'bytes' ? item.bytes.length : item.length;
}

/** A block's data is still on disk. */
function memoryOf(item: Item): number {
  return ITEM_BYTES + (item.kind === 'bytes' ? item.bytes.length : 0);
}

function part(item: Bytes | Block, from: number, to: number): Bytes | Block {
  if (item.kind === 'bytes') return { kind: 'bytes', bytes: item.bytes.subarray(from, to) };
  return { kind: 'block', content: item.content, offset: item.offset + from, length: to - from };
}
