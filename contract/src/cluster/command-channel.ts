/**
 * The two streams between `skep exec` and a node, which the control API passes on. Each is a series of frames. A frame has one byte
 * for its kind, two bytes for the length of its data (high byte first), and that data.
 *
 * An HTTP server closes a connection that is silent or unread for long. A command may well be silent, or leave its input unread.
 * So both ends send keep-alives, and always read. A sender waits instead, while too many of its frames are unconfirmed.
 */
import type { Clock, Timer } from '@skep/host';

/** Empty `stdin` ends the input. `exit` comes last, and its byte is the exit code. `taken` confirms one frame with data. */
const kinds = ['stdin', 'stdout', 'stderr', 'exit', 'taken', 'alive'] as const;
export type FrameKind = (typeof kinds)[number];

const HEAD_BYTES = 3;
const MAX_DATA_BYTES = 65_535;
const MAX_UNCONFIRMED = 32;
const KEEP_ALIVE_MS = 10_000;
/** Both ends give up if they hear nothing for this long. */
export const COMMAND_SILENCE_MS = 60_000;

/** The input that tells a command's terminal its new size. It has the form of telnet (RFC 1073). */
export const resizeInput = (columns: number, rows: number): Uint8Array =>
  Uint8Array.of(255, 250, 31, columns >> 8, columns, rows >> 8, rows, 255, 240);

/** One end. The caller must call `close`. */
export class CommandChannel {
  readonly outgoing: ReadableStream<Uint8Array>;
  #controller: ReadableStreamDefaultController<Uint8Array> | undefined;
  #timer: Timer | undefined;
  #unconfirmed = 0;
  #changed = Promise.withResolvers<void>();

  constructor(clock: Clock) {
    this.outgoing = new ReadableStream({
      start: (controller) => {
        this.#controller = controller;
      },
      cancel: () => this.#stop(),
    });
    const keepAlive = () => {
      this.#write('alive');
      this.#timer = clock.setTimer(KEEP_ALIVE_MS, keepAlive);
    };
    keepAlive();
  }

  /** Waits while the other end is behind. Does nothing after `close`. */
  async send(kind: FrameKind, data: Uint8Array): Promise<void> {
    let at = 0;
    do {
      while (this.#controller && this.#unconfirmed >= MAX_UNCONFIRMED) await this.#changed.promise;
      this.#unconfirmed += 1;
      this.#write(kind, data.subarray(at, at + MAX_DATA_BYTES));
      at += MAX_DATA_BYTES;
    } while (at < data.length);
  }

  async sendAll(kind: FrameKind, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    for await (const chunk of chunks) if (chunk.length > 0) await this.send(kind, chunk);
  }

  /**
   * Passes each frame with data to `take`, one after the other. `take` must not reject. Resolves when `incoming` has ended, and all
   * frames are taken. Rejects if `incoming` breaks off, or if the other end breaks the rules.
   */
  async receive(
    incoming: AsyncIterable<Uint8Array>,
    take: (kind: FrameKind, data: Uint8Array) => Promise<unknown> | undefined,
  ): Promise<void> {
    let taking = Promise.resolve();
    let waiting = 0;
    for await (const { kind, data } of framesOf(incoming)) {
      if (kind === 'alive') continue;
      if (kind === 'taken') {
        this.#unconfirmed -= 1;
        this.#wake();
        continue;
      }
      waiting += 1;
      if (kind === undefined || waiting > MAX_UNCONFIRMED)
        throw new Error(
          'The other end does not follow the protocol. Check that it has the same version of Skep.',
        );
      taking = taking.then(async () => {
        await take(kind, data);
        waiting -= 1;
        this.#write('taken');
      });
    }
    await taking;
  }

  close(): void {
    this.#controller?.close();
    this.#stop();
  }

  #write(kind: FrameKind, data: Uint8Array = new Uint8Array()): void {
    const head = Uint8Array.of(kinds.indexOf(kind), data.length >> 8, data.length);
    this.#controller?.enqueue(joined(head, data));
  }

  #stop(): void {
    this.#controller = undefined;
    this.#timer?.cancel();
    this.#wake();
  }

  #wake(): void {
    this.#changed.resolve();
    this.#changed = Promise.withResolvers();
  }
}

async function* framesOf(chunks: AsyncIterable<Uint8Array>) {
  let rest: Uint8Array = new Uint8Array();
  for await (const chunk of chunks) {
    rest = joined(rest, chunk);
    while (rest.length >= HEAD_BYTES) {
      const end = HEAD_BYTES + 256 * rest[1]! + rest[2]!;
      if (rest.length < end) break;
      yield { kind: kinds[rest[0]!], data: rest.subarray(HEAD_BYTES, end) };
      rest = rest.subarray(end);
    }
  }
}

function joined(first: Uint8Array, second: Uint8Array): Uint8Array {
  const both = new Uint8Array(first.length + second.length);
  both.set(first);
  both.set(second, first.length);
  return both;
}
