/**
 * Records when each slot was impaired (paused, partitioned or degraded). Invariants use this to decide
 * whether the ring had a good reason to declare a machine dead.
 */

/**
 * Merge periods that are at most this far apart. In such a short gap the node may send nothing, so other
 * nodes see one long silence.
 */
const MERGE_GAP_MS = 2_000;

interface Period {
  readonly fromMs: number;
  toMs: number;
}

export class Impairments {
  readonly #now: () => number;
  readonly #open = new Map<string, number>();
  readonly #periods = new Map<string, Period[]>();

  constructor(now: () => number) {
    this.#now = now;
  }

  begin(slot: string): void {
    const depth = this.#open.get(slot) ?? 0;
    this.#open.set(slot, depth + 1);
    if (depth > 0) return;
    const now = this.#now();
    const known = this.#periods.get(slot) ?? [];
    this.#periods.set(slot, known);
    const last = known.at(-1);
    if (last === undefined || now - last.toMs > MERGE_GAP_MS) known.push({ fromMs: now, toMs: now });
  }

  end(slot: string): void {
    const depth = (this.#open.get(slot) ?? 0) - 1;
    this.#open.set(slot, depth);
    if (depth === 0) this.#periods.get(slot)!.at(-1)!.toMs = this.#now();
  }

  /**
   * Returns the length of the longest period that overlaps the last `withinMs`. Ignores time before
   * `sinceMs`.
   */
  longestMs(slot: string, withinMs: number, sinceMs: number): number {
    const now = this.#now();
    let longest = 0;
    for (const [index, { fromMs, toMs }] of [...(this.#periods.get(slot) ?? [])].entries()) {
      const isOpen = (this.#open.get(slot) ?? 0) > 0 && index === this.#periods.get(slot)!.length - 1;
      const endMs = isOpen ? now : toMs;
      if (endMs >= now - withinMs) longest = Math.max(longest, endMs - Math.max(fromMs, sinceMs));
    }
    return longest;
  }
}
