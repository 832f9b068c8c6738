/** Collects the `sent` and `received` lines of a program, and sends them to the journal. experiments/src/messages reads them. */
import type { ProgramState } from '@skep/contract';
import {
  formatMessageEntry,
  MAX_MESSAGE_ID_LENGTH,
  type MessageEntry,
} from '@skep/contract/study/message-log';
import type { MachineContext } from '../ports/service.ts';
import { ClockOffset } from './clock-offset.ts';

/** The longest text that an event can have. */
const EVENT_CHARACTERS = 2_000;
/** Each flush is a commit of the control API, so the nodes of a large cluster flush less often. */
const flushInterval = { minMs: 900, maxMs: 8_000, msPerNode: 40 };
/** A program's own time must be this close to ours. A time in another unit is far from it. */
const MAX_AGE_MS = 3_600_000;
const MAX_LEAD_MS = 1_000;

export class MessageLog {
  readonly #context: MachineContext;
  /** Absent if all nodes have the same clock. */
  readonly #offset: ClockOffset | undefined;
  /** Their times are Unix times by this node's clock. */
  #entries: MessageEntry[] = [];
  readonly #received = new Map<string, MessageEntry>();
  #isUp = false;
  #flushedAtMs = -Infinity;

  /** Follows the clock of the control API until `signal` aborts, if that is needed. */
  constructor(context: MachineContext, signal: AbortSignal) {
    this.#context = context;
    this.#offset = context.config.messageClock === 'estimated' ? new ClockOffset() : undefined;
    void this.#offset?.follow(context, signal);
  }

  /** Takes a JSON line that has `sent` or `received`. Returns advice if it is invalid. */
  take(line: Readonly<Record<string, unknown>>): string | undefined {
    const nowMs = this.#context.host.clock.wallTime();
    const { timeMs: atMs = nowMs, ...rest } = line;
    if (Object.keys(rest).length !== 1)
      return 'Print either sent or received, and perhaps timeMs, but no other field';
    const given = rest.sent ?? rest.received;
    const id = Number.isSafeInteger(given) ? String(given) : given;
    if (typeof id !== 'string' || !/^[^\p{Cc}\p{Cs}]+$/u.test(id) || id.length > MAX_MESSAGE_ID_LENGTH)
      return `The id of a message must be a text of 1 to ${MAX_MESSAGE_ID_LENGTH} printable characters`;
    if (typeof atMs !== 'number' || atMs < nowMs - MAX_AGE_MS || atMs > nowMs + MAX_LEAD_MS)
      return `timeMs must be the Unix time in milliseconds, such as ${nowMs}`;
    if ('sent' in rest) this.#entries.push({ kind: 'sent', atMs, copies: 1, id });
    else {
      const { atMs: firstMs = atMs, copies = 0 } = this.#received.get(id) ?? {};
      this.#received.set(id, { kind: 'received', atMs: Math.min(atMs, firstMs), copies: copies + 1, id });
    }
    return undefined;
  }

  /** Call this after each step in the program's life. It flushes, because the node may be about to leave. */
  follow(state: ProgramState): void {
    // A program that ends by itself must not drop out of the audience, or its end would improve the reach.
    const isUp = state === 'ready' || state === 'exited' || (state === 'failed' && this.#isUp);
    if (isUp !== this.#isUp) {
      const atMs = this.#context.host.clock.wallTime();
      this.#entries.push({ kind: isUp ? 'up' : 'down', atMs, copies: 1, id: '' });
    }
    this.#isUp = isUp;
    this.#flush();
  }

  /** Call this before each report. Even an empty flush tells the run that nothing has arrived. */
  flushIfDue(nodes: number): void {
    const { minMs, maxMs, msPerNode } = flushInterval;
    const intervalMs = Math.min(maxMs, Math.max(minMs, nodes * msPerNode));
    if (this.#context.host.clock.now() >= this.#flushedAtMs + intervalMs) this.#flush();
  }

  #flush(): void {
    const offset = this.#offset;
    if (offset?.isKnown === false) return;
    const { host, emit } = this.#context;
    const [nowMs, wallMs] = [host.clock.now(), host.clock.wallTime()];
    const { timeMs: untilMs = wallMs, errorMs: clockErrorMs = 0 } = offset?.correct(nowMs, wallMs) ?? {};
    let text = '';
    for (const entry of [...this.#entries, ...this.#received.values()]) {
      const line = formatMessageEntry({ ...entry, atMs: entry.atMs - wallMs + untilMs });
      if (text.length + line.length > EVENT_CHARACTERS) {
        emit({ kind: 'message-log', data: { text, clockErrorMs } });
        text = '';
      }
      text += line;
    }
    emit({ kind: 'message-log', data: { text, clockErrorMs, untilMs } });
    this.#entries = [];
    this.#received.clear();
    this.#flushedAtMs = nowMs;
  }
}
