/** Says from when a node that starts or joins counts for an expectation. See docs/reference/verdicts.md#who-owes-evidence. */
import { isPresent, type Reading } from '../../evidence/nodes.ts';
import { valueIn } from '../../figures/current-values.ts';
import { sampledFigure } from '../../figures/figure.ts';
import type { Criterion } from '../criterion.ts';
import { judgeFigure } from '../rules.ts';

export class NewNodes {
  readonly #criterion: Criterion;
  /** The time from which each node counts. */
  readonly #countsFromMs = new Map<string, number>();
  /** When each of the other nodes joined. */
  readonly #joinedAtMs = new Map<string, number>();

  constructor(criterion: Criterion) {
    this.#criterion = criterion;
  }

  /** Whether a node that has joined still has time to reach the bounds. */
  get isWaiting(): boolean {
    return this.#joinedAtMs.size > 0;
  }

  countsFromMs(slot: string): number {
    return this.#countsFromMs.get(slot) ?? -Infinity;
  }

  /** Call this once for each sample. Returns the readings as the expectation must see them. */
  filter(readings: Reading[], atMs: number): Reading[] {
    const { metric, withinMs, fromMs } = this.#criterion;
    if (withinMs === undefined)
      return readings.map((each) =>
        each.isStarting && isPresent(each) && valueIn(metric, each) === undefined
          ? { ...each, life: 'down' }
          : each,
      );
    if (fromMs !== 'lastFault') return readings;
    if (this.#countsFromMs.size === 0)
      for (const { slot } of readings) this.#countsFromMs.set(slot, -Infinity);
    // A join is no fault. So the new node gets its own `within`, and the others keep their deadline.
    const counted = readings.filter(({ slot }) => this.#countsFromMs.has(slot));
    for (const reading of readings.filter(({ slot }) => !this.#countsFromMs.has(slot))) {
      const joinedAtMs = this.#joinedAtMs.get(reading.slot) ?? atMs;
      this.#joinedAtMs.set(reading.slot, joinedAtMs);
      const { outcome } = judgeFigure(this.#criterion, sampledFigure(metric, [...counted, reading], atMs));
      if (outcome !== 'passed' && isPresent(reading) && atMs <= joinedAtMs + withinMs) continue;
      this.#joinedAtMs.delete(reading.slot);
      this.#countsFromMs.set(reading.slot, reading.atMs);
      counted.push(reading);
    }
    return counted;
  }
}
