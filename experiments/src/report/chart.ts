/** A chart says what to show. chart-view.ts lays it out as HTML, and standalone.ts as an SVG file. */
import type { ComponentChild } from 'preact';
import type { Estimate } from '../statistics/bootstrap.ts';
import { formatInterval, formatValue, type Quantity } from '../statistics/format.ts';
import type { Scale } from './plots/axis.ts';
import type { LineStyle, TimePlotProps } from './plots/time-plot.ts';

export interface Cell {
  readonly text: string;
  /** A second line in smaller type. */
  readonly detail?: string;
  readonly isBad?: boolean;
}

export interface Row {
  readonly name: string;
  /** A second line below the name. */
  readonly detail?: string;
  readonly colour?: string;
  readonly cells: readonly Cell[];
  /** A plot from plots/strips.ts. It needs a table with a scale. */
  readonly strip?: ComponentChild;
}

export interface Table {
  /** The first heading is for the names of the rows. */
  readonly headings: readonly string[];
  readonly rows: readonly Row[];
  readonly scale?: Scale;
}

export interface Chart {
  /** The name of the chart's file, without the extension. */
  readonly id: string;
  readonly title: string;
  /** Explains how to read the chart. */
  readonly note: string;
  readonly legend?: readonly LineStyle[];
  readonly panels?: readonly (TimePlotProps & { readonly title?: string })[];
  readonly table?: Table;
  /** The numbers behind the plot. */
  readonly numbers?: Table;
}

/** A value with its interval below it. */
export function estimateCell(estimate: Estimate | undefined, quantity: Quantity, format = formatValue): Cell {
  const text = format(estimate?.value, quantity);
  const interval = formatInterval(estimate, quantity, format);
  const detail = [interval !== text && interval, estimate?.note].filter(Boolean).join('; ');
  return { text, detail, isBad: estimate?.value === Infinity };
}

/** A value without an interval. */
export function valueCell(value: number | undefined, quantity: Quantity): Cell {
  return estimateCell(value === undefined ? undefined : { value }, quantity);
}

/** The limits that fit on a plot of these values without squeezing them into a corner. */
export function nearLimits(limits: readonly (number | undefined)[], values: readonly number[]): number[] {
  const highest = values.filter(Number.isFinite).reduce((max, value) => Math.max(max, value), 0) || Infinity;
  return limits.filter((limit) => limit !== undefined).filter((limit) => limit <= highest * 1.5);
}
