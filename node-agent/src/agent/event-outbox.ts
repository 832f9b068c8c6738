/** Buffers events until the control API acknowledges them. */
import type { AgentEvent } from '@skep/contract';

/** Limits memory use during a long outage of the control API. */
const CAPACITY = 1_000;
const PER_REPORT = 100;

/**
 * A rebooted machine keeps its generation. If it numbered events from 1 again, the journal would discard them
 * as duplicates. The outbox therefore waits for the first acknowledgement and continues from that number.
 */
export class EventOutbox {
  readonly #waiting: { readonly event: AgentEvent; readonly atMs: number }[] = [];
  /** Events since the process started. */
  #count = 0;
  /** The sequence number in the first acknowledgement. */
  #before: number | undefined;
  #dropped = 0;

  /** Queues an event that happened at monotonic time `atMs`. Drops the oldest event if the outbox is full. */
  add(event: Omit<AgentEvent, 'sequence' | 'ageMs'>, atMs: number): void {
    this.#count += 1;
    this.#waiting.push({ event: { ...event, sequence: this.#count }, atMs });
    if (this.#waiting.length > CAPACITY) {
      this.#waiting.shift();
      this.#dropped += 1;
    }
  }

  /**
   * The oldest events that fit in a report, with their age at `nowMs`. Empty before the first `acknowledge`.
   */
  next(nowMs: number): AgentEvent[] {
    const before = this.#before;
    if (before === undefined) return [];
    return this.#waiting.slice(0, PER_REPORT).map(({ event, atMs }) => ({
      ...event,
      sequence: before + event.sequence,
      ageMs: Math.max(0, nowMs - atMs),
    }));
  }

  /**
   * Removes events up to and including `sequence`. Returns true if any were removed, or on the first call.
   */
  acknowledge(sequence: number): boolean {
    const isFirst = this.#before === undefined;
    this.#before ??= sequence;
    const count = sequence - this.#before;
    const before = this.#waiting.length;
    while (this.#waiting[0] !== undefined && this.#waiting[0].event.sequence <= count) this.#waiting.shift();
    return isFirst || this.#waiting.length < before;
  }

  get size(): number {
    return this.#waiting.length;
  }

  /** The number of further events that fit. */
  get room(): number {
    return CAPACITY - this.#waiting.length;
  }

  /** Number of events dropped because the outbox was full. */
  get dropped(): number {
    return this.#dropped;
  }
}
