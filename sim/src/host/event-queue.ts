/**
 * The queue of future events, ordered by time and then by insertion.
 *
 * Events due within about four seconds go into a timing wheel with one bucket per millisecond. A bucket is
 * sorted only when it becomes current. Later events wait in a heap. The wheel adds and cancels events in
 * constant time, which matters because most timeouts are cancelled.
 */
import { SlotHeap, Slots } from './slot-heap.ts';

/** An event can be queued only once at a time. It can be scheduled again after it has fired. */
export abstract class SimEvent {
  /** Index in the queue's storage, or -1 if not scheduled. Only the queue may change it. */
  slot = -1;

  get isScheduled(): boolean {
    return this.slot >= 0;
  }

  abstract fire(): void;

  /**
   * Loads data that `fire` will need into the CPU cache. `step` is the number of references to follow, from 1
   * to `PREFETCH_STEPS`. The queue runs each step for many events, so their cache misses overlap.
   *
   * Returns a number derived from the data, so that the compiler cannot remove the reads.
   */
  prefetch(_step: number): number {
    return 0;
  }
}

/** An event that calls a function. */
class Call extends SimEvent {
  readonly #callback: () => void;

  constructor(callback: () => void) {
    super();
    this.#callback = callback;
  }

  fire(): void {
    this.#callback();
  }
}

/** Max depth of references that `SimEvent.prefetch` follows. */
const PREFETCH_STEPS = 4;
/** Prefetching does not help for buckets with fewer events than this. */
const MIN_PREFETCHED = 8;

const BUCKETS = 4_096;
const BUCKET_MASK = BUCKETS - 1;
/** Stored instead of a bucket index when a slot is in the near or far heap. */
const NEAR = -1;
const FAR = -2;

export class EventQueue {
  readonly #slots = new Slots();
  readonly #events: (SimEvent | undefined)[] = [];
  /** Events due in the current millisecond or earlier. */
  readonly #near = new SlotHeap(this.#slots);
  /** Events due beyond the range of the wheel. */
  readonly #far = new SlotHeap(this.#slots);
  /** The first slot of each bucket's list, -1 if it is empty. Bucket t modulo 4096 holds millisecond t. */
  readonly #buckets = new Int32Array(BUCKETS).fill(-1);
  /** A bit for each bucket that is not empty. */
  readonly #occupied = new Int32Array(BUCKETS / 32);
  #currentMs = 0;
  #sequence = 0;
  #size = 0;
  /** Scratch array for `#prefetch`: the slots of one bucket. */
  readonly #prefetchSlots: number[] = [];
  /** Result of `#prefetch`, stored only so that the compiler cannot remove the reads. */
  #read = 0;

  get size(): number {
    return this.#size;
  }

  /** Schedules a callback. See `schedule`. */
  add(timeMs: number, fire: () => void): SimEvent {
    const event = new Call(fire);
    this.schedule(timeMs, event);
    return event;
  }

  /** Events with equal times fire in insertion order. An event scheduled at infinity never fires. */
  schedule(timeMs: number, event: SimEvent): void {
    if (timeMs === Number.POSITIVE_INFINITY) return;
    const slot = this.#slots.take(timeMs, this.#sequence++);
    this.#events[slot] = event;
    event.slot = slot;
    this.#size++;
    this.#place(slot, timeMs);
  }

  /** Returns the time of the next event, or infinity if the queue is empty. */
  nextTimeMs(): number {
    const slot = this.#next();
    return slot < 0 ? Number.POSITIVE_INFINITY : this.#slots.keys[2 * slot]!;
  }

  /** Removes and returns the next event, if any. */
  pop(): SimEvent | undefined {
    const slot = this.#next();
    if (slot < 0) return undefined;
    this.#near.remove(slot);
    return this.#release(slot);
  }

  /** Cancels an event. Does nothing if it is not scheduled. */
  remove(event: SimEvent): void {
    const { slot } = event;
    if (slot < 0) return;
    const location = this.#slots.links[3 * slot + 2]!;
    if (location === NEAR) this.#near.remove(slot);
    else if (location === FAR) this.#far.remove(slot);
    else this.#unlink(slot, location);
    this.#release(slot);
  }

  /** Returns the slot of the earliest event, or -1. Refills the near heap if needed. */
  #next(): number {
    if (this.#near.first < 0 && this.#size > 0) this.#advance();
    return this.#near.first;
  }

  #release(slot: number): SimEvent {
    const event = this.#events[slot]!;
    this.#events[slot] = undefined;
    event.slot = -1;
    this.#slots.release(slot);
    this.#size--;
    return event;
  }

  #place(slot: number, timeMs: number): void {
    const { links } = this.#slots;
    const millisecond = Math.floor(timeMs);
    if (millisecond <= this.#currentMs) {
      links[3 * slot + 2] = NEAR;
      this.#near.push(slot);
    } else if (millisecond - this.#currentMs < BUCKETS) this.#link(slot, millisecond & BUCKET_MASK);
    else {
      links[3 * slot + 2] = FAR;
      this.#far.push(slot);
    }
  }

  /** Advances to the next millisecond that has events. */
  #advance(): void {
    const { keys, links } = this.#slots;
    const bucket = this.#nextBucket();
    const isWheelEmpty = bucket < 0;
    this.#currentMs = isWheelEmpty
      ? Math.floor(keys[2 * this.#far.first]!)
      : this.#currentMs + ((bucket - this.#currentMs) & BUCKET_MASK);
    if (!isWheelEmpty) {
      let slot = this.#buckets[bucket]!;
      this.#prefetch(slot);
      this.#clear(bucket);
      while (slot >= 0) {
        const after = links[3 * slot]!;
        links[3 * slot + 2] = NEAR;
        this.#near.push(slot);
        slot = after;
      }
    }
    // Move events out of the far heap if they are now within the range of the wheel.
    for (let slot = this.#far.first; slot >= 0; slot = this.#far.first) {
      const timeMs = keys[2 * slot]!;
      if (Math.floor(timeMs) - this.#currentMs >= BUCKETS) break;
      this.#far.remove(slot);
      this.#place(slot, timeMs);
    }
  }

  /** Prefetches the events of a bucket, then their data, one level of references at a time. */
  #prefetch(first: number): void {
    const { links } = this.#slots;
    const events = this.#events;
    const prefetchSlots = this.#prefetchSlots;
    let count = 0;
    for (let slot = first; slot >= 0; slot = links[3 * slot]!) prefetchSlots[count++] = slot;
    if (count < MIN_PREFETCHED) return;
    let read = 0;
    for (let i = 0; i < count; i++) read ^= events[prefetchSlots[i]!]!.slot;
    for (let step = 1; step <= PREFETCH_STEPS; step++)
      for (let i = 0; i < count; i++) read ^= events[prefetchSlots[i]!]!.prefetch(step);
    this.#read ^= read;
  }

  // -------------------------------------------------------------- buckets

  #link(slot: number, bucket: number): void {
    const { links } = this.#slots;
    const after = this.#buckets[bucket]!;
    links[3 * slot] = after;
    links[3 * slot + 1] = -1;
    links[3 * slot + 2] = bucket;
    if (after >= 0) links[3 * after + 1] = slot;
    else this.#occupied[bucket >> 5]! |= 1 << (bucket & 31);
    this.#buckets[bucket] = slot;
  }

  #unlink(slot: number, bucket: number): void {
    const { links } = this.#slots;
    const after = links[3 * slot]!;
    const before = links[3 * slot + 1]!;
    if (after >= 0) links[3 * after + 1] = before;
    if (before >= 0) links[3 * before] = after;
    else if (after >= 0) this.#buckets[bucket] = after;
    else this.#clear(bucket);
  }

  #clear(bucket: number): void {
    this.#buckets[bucket] = -1;
    this.#occupied[bucket >> 5]! &= ~(1 << (bucket & 31));
  }

  /** Returns the next non-empty bucket, wrapping around, or -1 if all are empty. */
  #nextBucket(): number {
    const occupied = this.#occupied;
    const start = (this.#currentMs + 1) & BUCKET_MASK;
    let word = start >> 5;
    // Skip the bits before `start`. The loop checks them last, when it wraps around to this word.
    let bits = occupied[word]! & (-1 << (start & 31));
    for (let words = 0; words <= occupied.length; words++) {
      if (bits !== 0) return word * 32 + 31 - Math.clz32(bits & -bits);
      word = (word + 1) % occupied.length;
      bits = occupied[word]!;
    }
    return -1;
  }
}
