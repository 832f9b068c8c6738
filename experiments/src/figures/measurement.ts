/** The interface between a source of data and the rules for evidence. */
import type { OwnValue, TimeWindow } from '@skep/contract';

/** The value of one node, or a combination of several. Only `.min` and `.max` keep the name of their node. */
export interface Value {
  readonly slot?: string | undefined;
  /** Infinity for a time that was not reached. */
  readonly value: OwnValue;
  /** For a percentile or a mean of observations: their number. */
  readonly observations?: number;
  /** For `.distinct`: the most common values, each with its nodes. */
  readonly byValue?: { value: OwnValue; slots: string[] }[];
}

/** The values from one source. The rules for evidence decide if they are enough for a verdict. */
export interface Measurement {
  /** One value for each node, or a single one for all. Empty if there is nothing to measure. */
  readonly values: readonly Value[];
  /** For a metric of a group: the nodes that the values come from. */
  readonly contributors?: ReadonlySet<string>;
  /** A clause that says which time or which rows Skep lacks. If that could make the value worse than the truth, there is none. */
  readonly gap?: string | undefined;
}

/** Whether an event of this time belongs to a window. Without a window, every event does. */
export function isInside(atMs: number, window: TimeWindow | undefined): boolean {
  return window === undefined || (window.fromMs <= atMs && atMs < window.untilMs);
}
