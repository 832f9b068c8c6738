/** The metrics that programs and strategies record, over time. */
import { numbersIn } from './metric-format.ts';

/** A value holds until the next point. It is undefined while the node has none. */
export type Reading = readonly [atMs: number, value: number | undefined];

/** The data of the event stream's `metric` message. JSON turns a missing value into null. */
export interface MetricLine {
  readonly name: string;
  readonly slot: string;
  readonly points: readonly (readonly [atMs: number, value: number | null | undefined])[];
}

/** Keeps the memory small, however long a cluster runs. */
const MAX_POINTS = 200_000;
const MAX_METRICS = 500;

/** Returns the number of items at the start of a sorted list for which `isEarlier` holds. */
export function countWhile<T>(items: readonly T[], isEarlier: (item: T) => boolean): number {
  let [low, high] = [0, items.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (isEarlier(items[middle]!)) low = middle + 1;
    else high = middle;
  }
  return low;
}

export class Readings {
  /** By the name of the metric, then by slot. */
  readonly lines = new Map<string, Map<string, Reading[]>>();
  #pointCount = 0;

  /** The values of a slot must arrive in order of time. Only changes are kept. */
  add(slot: string, atMs: number, metrics: Readonly<Record<string, number | string>> = {}): void {
    const values = new Map(numbersIn(metrics));
    for (const name of values.keys())
      if (!this.lines.has(name) && this.lines.size < MAX_METRICS) this.lines.set(name, new Map());
    for (const [name, bySlot] of this.lines) {
      const points = bySlot.get(slot) ?? [];
      if (points.at(-1)?.[1] === values.get(name)) continue;
      points.push([atMs, values.get(name)]);
      bySlot.set(slot, points);
      this.#pointCount += 1;
    }
    if (this.#pointCount < MAX_POINTS) return;
    this.#pointCount = MAX_POINTS / 2;
    for (const bySlot of this.lines.values())
      for (const [each, points] of bySlot)
        bySlot.set(
          each,
          points.filter((_, place) => (points.length - place) % 2 === 1),
        );
  }

  /** Adds the points that are newer than the known points of their line. */
  extend({ name, slot, points }: MetricLine): void {
    const bySlot = this.lines.get(name) ?? new Map<string, Reading[]>();
    const known = bySlot.get(slot) ?? [];
    const knownUntilMs = known.at(-1)?.[0] ?? -Infinity;
    const newer = points.filter(([atMs]) => atMs > knownUntilMs);
    for (const [atMs, value] of newer) known.push([atMs, value ?? undefined]);
    bySlot.set(slot, known);
    this.lines.set(name, bySlot);
    this.#pointCount += newer.length;
  }

  at(name: string, slot: string, timeMs: number): number | undefined {
    const points = this.lines.get(name)?.get(slot);
    return points?.[countWhile(points, ([atMs]) => atMs <= timeMs) - 1]?.[1];
  }
}

/** Returns a round step that divides `span` into at most `count` parts. */
export function roundStep(span: number, count: number): number {
  const power = 10 ** Math.floor(Math.log10(span / count));
  return power * ([1, 2, 5].find((factor) => factor * power * count >= span) ?? 10);
}
