/** Keeps the metrics of one cluster's programs and strategies in memory, for pages that open later. */

import type { Report } from '@skep/contract';
import { OTHERS } from '@skep/contract';
import { ownMetricsOf } from '@skep/contract/cluster/node-figures';
import { type MetricLine, Readings } from '@skep/contract/study/readings';
import { MIN_STEP_MS } from './sample-history.ts';

export class MetricHistory {
  readonly #readings = new Readings();
  /** By slot: the last report that was recorded. */
  readonly #last = new Map<string, { readonly atMs: number; readonly generation: number }>();

  /** Records the values that have changed. The values of a replaced machine end at its last report. */
  record({ machine, state, program, strategy, traffic }: Report, atMs: number, group = OTHERS): void {
    const { slot, generation } = machine;
    const last = this.#last.get(slot);
    if (last && atMs - last.atMs < MIN_STEP_MS) return;
    if (last && last.generation !== generation) this.#readings.add(slot, last.atMs);
    this.#last.set(slot, { atMs, generation });
    const metrics = state === 'serving' ? ownMetricsOf({ program, strategy, traffic, group }) : {};
    this.#readings.add(slot, atMs, metrics);
  }

  /** Returns all lines. Those of a slot that is not among `serving` end at its last report. */
  lines(serving: ReadonlySet<string>): MetricLine[] {
    return [...this.#readings.lines].flatMap(([name, bySlot]) =>
      [...bySlot].map(([slot, points]) => {
        const end = [this.#last.get(slot)!.atMs, undefined] as const;
        return { name, slot, points: serving.has(slot) ? points : [...points, end] };
      }),
    );
  }
}
