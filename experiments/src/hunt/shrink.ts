/**
 * Proposes smaller timelines, the most promising first. Lists lose large parts before single items, as in delta
 * debugging (Zeller and Hildebrandt, 2002).
 */
import type { Fault } from '@skep/contract';
import { lengthOf, type Targets, type TimedFault } from './targets.ts';
import { FIRST_FAULT_MS, SHORTEST_FAULT_MS } from './timelines.ts';

export interface Step {
  /** Names the change. Real runs are slow, so a hunt tries each change only once. */
  readonly id: string;
  readonly faults: readonly TimedFault[];
}

/** Halves, then quarters and so on, each from the end of the list. Never the whole list. */
function* partsOf<T>(list: readonly T[]): Generator<T[]> {
  for (let size = Math.floor(list.length / 2); size >= 1; size = Math.floor(size / 2))
    for (let end = list.length; end > 0; end -= size) yield list.slice(Math.max(0, end - size), end);
}

function* allSteps(targets: Targets, faults: readonly TimedFault[], violationMs: number): Generator<Step> {
  const without = (part: readonly TimedFault[]): Step => ({
    id: `drop ${part.map(({ id }) => id)}`,
    faults: faults.filter((each) => !part.includes(each)),
  });
  const changed = (target: TimedFault, id: string, fields: object): Step => ({
    id: `${target.id} ${id}`,
    faults: faults.map((each) =>
      each === target ? { ...each, fault: { ...each.fault, ...fields } as Fault } : each,
    ),
  });
  const later = faults.filter(({ atMs }) => atMs > violationMs);
  if (later.length > 0 && later.length < faults.length) yield without(later);
  for (const part of partsOf(faults)) yield without(part);
  for (const each of faults) {
    const sides = each.fault as { nodes: string[]; from?: string[]; lossRate?: number };
    // A loss of 100 % cuts the links among the fault's own nodes, so it needs at least two of them.
    const isInner = sides.lossRate === 1;
    for (const side of ['nodes', 'from'] as const) {
      for (const part of partsOf(sides[side] ?? [])) {
        const left = sides[side]!.filter((slot) => !part.includes(slot));
        if (!isInner || left.length > 1)
          yield changed(each, `${side} ${part}`, { [side]: left, ...(isInner && { with: left }) });
      }
    }
  }
  for (const each of faults) {
    const { forMs = 0 } = each.fault as { forMs?: number };
    for (const shorterMs of [SHORTEST_FAULT_MS, Math.ceil(forMs / 2_000) * 1_000])
      if (shorterMs < forMs) yield changed(each, `for ${shorterMs}`, { forMs: shorterMs });
  }
  for (const [index, each] of faults.entries()) {
    const earlier = faults.slice(0, index);
    const quietMs = Math.max(
      FIRST_FAULT_MS,
      ...earlier.map(({ atMs, fault }) => atMs + lengthOf(fault) + 1_000),
    );
    const gapMs = each.atMs - targets.firstFreeTime({ ...each, atMs: quietMs }, earlier);
    const moved = faults.slice(index).map((other) => ({ ...other, atMs: other.atMs - gapMs }));
    if (gapMs >= 2_000) yield { id: `${each.id} earlier`, faults: [...earlier, ...moved] };
  }
}

/** The order is: drop the faults after `violationMs`, then other faults, then nodes, then time. */
export function stepsFrom(targets: Targets, faults: readonly TimedFault[], violationMs = Infinity): Step[] {
  const steps = new Map([...allSteps(targets, faults, violationMs)].map((step) => [step.id, step]));
  return [...steps.values()].filter((step) => targets.allows(step.faults));
}
