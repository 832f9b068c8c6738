/**
 * Storage for the event queue. Each event has a slot: an index into typed arrays, which avoids allocations. A
 * 4-ary heap orders the slots. Each slot records its heap position, so any slot can be removed.
 */

const FIRST_CAPACITY = 256;
const ARITY = 4;

/** Sort keys and links of events, indexed by slot. Released slots are reused. */
export class Slots {
  /** Two values per slot: the event's time, and a sequence number that breaks ties. */
  keys = new Float64Array(2 * FIRST_CAPACITY);
  /**
   * Three values per slot:
   * - the position in a heap, or the next slot in a list
   * - the previous slot in a list
   * - the bucket or heap that holds the slot, set by the queue
   */
  links = new Int32Array(3 * FIRST_CAPACITY);
  #capacity = FIRST_CAPACITY;
  #used = 0;
  /** Head of the linked list of free slots, or -1. */
  #free = -1;

  take(timeMs: number, sequence: number): number {
    let slot = this.#free;
    if (slot >= 0) this.#free = this.links[3 * slot]!;
    else {
      if (this.#used === this.#capacity) this.#grow();
      slot = this.#used++;
    }
    this.keys[2 * slot] = timeMs;
    this.keys[2 * slot + 1] = sequence;
    return slot;
  }

  release(slot: number): void {
    this.links[3 * slot] = this.#free;
    this.#free = slot;
  }

  isBefore(a: number, b: number): boolean {
    const { keys } = this;
    const timeA = keys[2 * a]!;
    const timeB = keys[2 * b]!;
    return timeA < timeB || (timeA === timeB && keys[2 * a + 1]! < keys[2 * b + 1]!);
  }

  #grow(): void {
    this.#capacity *= 2;
    const { keys, links } = this;
    this.keys = new Float64Array(2 * this.#capacity);
    this.keys.set(keys);
    this.links = new Int32Array(3 * this.#capacity);
    this.links.set(links);
  }
}

export class SlotHeap {
  readonly #slots: Slots;
  #heap = new Int32Array(FIRST_CAPACITY);
  #count = 0;

  constructor(slots: Slots) {
    this.#slots = slots;
  }

  /** Slot of the earliest event, or -1 if the heap is empty. */
  get first(): number {
    return this.#count > 0 ? this.#heap[0]! : -1;
  }

  push(slot: number): void {
    if (this.#count === this.#heap.length) {
      const grown = new Int32Array(2 * this.#count);
      grown.set(this.#heap);
      this.#heap = grown;
    }
    this.#siftUp(slot, this.#count++);
  }

  /** Removes a slot, which must be in this heap. */
  remove(slot: number): void {
    const index = this.#slots.links[3 * slot]!;
    const last = this.#heap[--this.#count]!;
    if (last === slot) return;
    if (index > 0 && this.#slots.isBefore(last, this.#heap[(index - 1) >> 2]!)) this.#siftUp(last, index);
    else this.#siftDown(last, index);
  }

  #siftUp(slot: number, from: number): void {
    const heap = this.#heap;
    const slots = this.#slots;
    let index = from;
    while (index > 0) {
      const parentIndex = (index - 1) >> 2;
      const parent = heap[parentIndex]!;
      if (!slots.isBefore(slot, parent)) break;
      this.#put(parent, index);
      index = parentIndex;
    }
    this.#put(slot, index);
  }

  #siftDown(slot: number, from: number): void {
    const heap = this.#heap;
    const slots = this.#slots;
    const count = this.#count;
    let index = from;
    for (;;) {
      const firstChild = index * ARITY + 1;
      if (firstChild >= count) break;
      let minIndex = firstChild;
      let min = heap[firstChild]!;
      const end = Math.min(firstChild + ARITY, count);
      for (let childIndex = firstChild + 1; childIndex < end; childIndex++) {
        const child = heap[childIndex]!;
        if (slots.isBefore(child, min)) {
          min = child;
          minIndex = childIndex;
        }
      }
      if (!slots.isBefore(min, slot)) break;
      this.#put(min, index);
      index = minIndex;
    }
    this.#put(slot, index);
  }

  #put(slot: number, index: number): void {
    this.#heap[index] = slot;
    this.#slots.links[3 * slot] = index;
  }
}
