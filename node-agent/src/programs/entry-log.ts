/**
 * Collects the messages and the observations of a program, and sends them to the journal with their times.
 * The recorders in experiments/src/record read them.
 */
import type { ProgramState } from '@skep/contract';
import {
  DROPPED_SPAN_MS,
  type Entry,
  formatEntry,
  MAX_MESSAGE_ID_LENGTH,
  type MessageEntry,
  type ObservationEntry,
} from '@skep/contract/study/entry-log';
import { TokenBucket } from '@skep/host/timing';
import type { MachineContext } from '../ports/service.ts';
import { ClockOffset } from './clock-offset.ts';

/** The longest text that an event can have. */
const EVENT_CHARACTERS = 2_000;
/** Each flush is a commit of the control API, so the nodes of a large cluster flush less often. */
const flushInterval = { minMs: 900, maxMs: 8_000, msPerNode: 40 };
/** A program's own time must be this close to ours. A time in another unit is far from it. */
const MAX_AGE_MS = 3_600_000;
const MAX_LEAD_MS = 1_000;
/** A node may use its share of observations for this time at once. */
const BURST_SECONDS = 20;
/** At least this many observations fit into one event. */
const OBSERVATIONS_PER_EVENT = 20;
/** Observations leave room for this many other events. A lost event would make the whole run inconclusive. */
const RESERVED_EVENTS = 400;
/** So many lines with a time this long before the last flush are a sign of a buffer. */
const lateLines = { count: 5, byMs: 500 };

export class EntryLog {
  readonly #context: MachineContext;
  readonly #signal: AbortSignal;
  readonly #onBuffered: () => void;
  /** Absent if all nodes have the same clock. */
  #offset: ClockOffset | undefined;
  /** Their times are Unix times by this node's clock. */
  #entries: Entry[] = [];
  readonly #received = new Map<string, MessageEntry>();
  /** The latest entry for the dropped observations of each name. */
  readonly #dropped = new Map<string, ObservationEntry>();
  /** Absent until the first observation. */
  #observations: TokenBucket | undefined;
  #isUp = false;
  #flushedAtMs = -Infinity;
  #lateLines = 0;

  /** `signal` ends the measurements of the clock. `onBuffered` is called if lines come long after their `timeMs`. */
  constructor(context: MachineContext, signal: AbortSignal, onBuffered: () => void) {
    this.#context = context;
    this.#signal = signal;
    this.#onBuffered = onBuffered;
    if (this.takesMessages) this.#followClock();
  }

  get takesMessages(): boolean {
    return this.#context.config.entryLog!.hasMessages;
  }

  /** Takes a JSON line that has `sent` or `received`. Returns advice if it is invalid. */
  takeMessage(line: Readonly<Record<string, unknown>>): string | undefined {
    const { clock } = this.#context.host;
    const nowMs = clock.wallTime();
    const { timeMs: atMs = nowMs, ...rest } = line;
    if (Object.keys(rest).length !== 1)
      return 'Print either sent or received, and perhaps timeMs, but no other field';
    const given = rest.sent ?? rest.received;
    const id = Number.isSafeInteger(given) ? String(given) : given;
    if (typeof id !== 'string' || !/^[^\p{Cc}\p{Cs}]+$/u.test(id) || id.length > MAX_MESSAGE_ID_LENGTH)
      return `The id of a message must be a text of 1 to ${MAX_MESSAGE_ID_LENGTH} printable characters`;
    if (typeof atMs !== 'number' || atMs < nowMs - MAX_AGE_MS || atMs > nowMs + MAX_LEAD_MS)
      return `timeMs must be the Unix time in milliseconds, such as ${nowMs}`;
    // The last flush has told the run that it had all earlier lines.
    if (nowMs - atMs > clock.now() - this.#flushedAtMs + lateLines.byMs) this.#lateLines += 1;
    if (this.#lateLines >= lateLines.count) this.#onBuffered();
    if ('sent' in rest) this.#entries.push({ kind: 'sent', atMs, copies: 1, id });
    else {
      const { atMs: firstMs = atMs, copies = 0 } = this.#received.get(id) ?? {};
      this.#received.set(id, { kind: 'received', atMs: Math.min(atMs, firstMs), copies: copies + 1, id });
    }
    return undefined;
  }

  /** Takes one observation. It only counts it above the node's limit, or while the control API is behind. */
  takeObservation(name: string, value: number): void {
    const { host, config, roomForEvents } = this.#context;
    const { clock } = host;
    const atMs = clock.wallTime();
    if (this.#observations === undefined) {
      const perSecond = config.entryLog!.observationsPerSecond;
      this.#observations = new TokenBucket({ perSecond, burst: perSecond * BURST_SECONDS }, clock.now());
      this.#followClock();
    }
    const hasRoom = this.#entries.length / OBSERVATIONS_PER_EVENT < roomForEvents() - RESERVED_EVENTS;
    if (hasRoom && this.#observations.trySpend(1, clock.now())) {
      this.#entries.push({ kind: 'observed', atMs, value, name });
      return;
    }
    const before = this.#dropped.get(name);
    if (before !== undefined && atMs < before.atMs + DROPPED_SPAN_MS) {
      this.#dropped.set(name, { ...before, value: before.value + 1 });
      return;
    }
    if (before !== undefined) this.#entries.push(before);
    this.#dropped.set(name, { kind: 'dropped', atMs, value: 1, name });
  }

  /** Call this after each step in the program's life. It flushes, because the node may be about to leave. */
  follow(state: ProgramState): void {
    // A program that ends by itself must not drop out of the audience, or its end would improve the reach.
    const isUp = state === 'ready' || state === 'exited' || (state === 'failed' && this.#isUp);
    if (isUp !== this.#isUp && this.takesMessages) {
      const atMs = this.#context.host.clock.wallTime();
      this.#entries.push({ kind: isUp ? 'up' : 'down', atMs, copies: 1, id: '' });
    }
    this.#isUp = isUp;
    this.#flush();
  }

  /** Call this before each report. */
  flushIfDue(nodes: number): void {
    const { minMs, maxMs, msPerNode } = flushInterval;
    const intervalMs = Math.min(maxMs, Math.max(minMs, nodes * msPerNode));
    if (this.#context.host.clock.now() >= this.#flushedAtMs + intervalMs) this.#flush();
  }

  /** Starts to measure the control API's clock, if that is needed. A program without entries causes no such requests. */
  #followClock(): void {
    if (this.#context.config.entryLog!.clock === 'shared' || this.#offset !== undefined) return;
    this.#offset = new ClockOffset();
    void this.#offset.follow(this.#context, this.#signal);
  }

  #flush(): void {
    const offset = this.#offset;
    const entries = [...this.#entries, ...this.#received.values(), ...this.#dropped.values()];
    // With messages, even an empty flush matters. It tells the run that nothing has arrived.
    if (offset?.isKnown === false || (entries.length === 0 && !this.takesMessages)) return;
    const { host, emit } = this.#context;
    const [nowMs, wallMs] = [host.clock.now(), host.clock.wallTime()];
    const { timeMs: untilMs = wallMs, errorMs: clockErrorMs = 0 } = offset?.correct(nowMs, wallMs) ?? {};
    let text = '';
    for (const entry of entries) {
      const line = formatEntry({ ...entry, atMs: entry.atMs - wallMs + untilMs });
      if (text.length + line.length > EVENT_CHARACTERS) {
        emit({ kind: 'entry-log', data: { text, clockErrorMs } });
        text = '';
      }
      text += line;
    }
    emit({ kind: 'entry-log', data: { text, clockErrorMs, untilMs } });
    this.#entries = [];
    this.#received.clear();
    this.#dropped.clear();
    this.#flushedAtMs = nowMs;
  }
}
