import { formatMetric } from '@skep/contract';
import { type ComponentChild, h } from 'preact';
import type { CompletionPoint } from '../../statistics/completion.ts';
import { Axis, at, position, Rule, type Scale } from './axis.ts';
import { FaultMarks, type Period } from './strips.ts';

export interface LineStyle {
  readonly name: string;
  readonly colour: string;
  /** SVG's `stroke-dasharray`. By default, the line is solid. */
  readonly dash?: string | undefined;
}

/** A short piece of a line, 28 pixels wide, for a legend. */
export function LineSample({ colour, dash, x = 0, y }: Omit<LineStyle, 'name'> & { x?: number; y: number }) {
  return h('path', {
    d: `M${x} ${y}h28`,
    'stroke-width': 3,
    'stroke-dasharray': dash,
    style: { stroke: colour },
  });
}

export interface Curve extends LineStyle {
  readonly points: readonly CompletionPoint[];
}

export type Point = readonly [atMs: number, value: number];

/** A line of values. Each stretch is drawn without a break. */
export interface Trace extends LineStyle {
  readonly stretches: readonly (readonly Point[])[];
  /** The outlines of a band around the line. */
  readonly band?: Trace['stretches'];
}

export interface TimePlotProps {
  readonly scale: Scale;
  /** Height in pixels, without the time axis and the faults. */
  readonly height: number;
  /** The vertical axis. By default, it shows shares. */
  readonly levels?: Scale;
  readonly curves: readonly (Curve | Trace)[];
  /** Times to mark with a dashed line. */
  readonly limits: readonly { readonly label: string; readonly value: number }[];
  /** Rows of faults below the time axis. */
  readonly faultLanes: readonly (readonly Period[])[];
}

const AXIS_HEIGHT = 26;
const LANE_HEIGHT = 15;

/** The height of the whole plot in pixels. Its labels also need 44 pixels on the left and 20 on the right. */
export function timePlotHeight({ height, faultLanes }: TimePlotProps): number {
  return height + AXIS_HEIGHT + faultLanes.length * LANE_HEIGHT;
}

/** The share of complete downloads with confidence bands, or other values, over time. Draws inside an `svg`. */
export function TimePlot(props: TimePlotProps): ComponentChild {
  const { scale, height, curves, limits, faultLanes } = props;
  const isSmall = height < 200;
  const shares = isSmall ? [0, 50, 100] : [0, 25, 50, 75, 100];
  const { levels = { min: 0, max: 100, ticks: shares.map((value) => ({ value, label: `${value} %` })) } } =
    props;
  const ticks = scale.ticks.filter((_, index, all) => !isSmall || (all.length - index) % 2 === 1);
  const laneY = (index: number) => height + AXIS_HEIGHT + (index + 0.5) * LANE_HEIGHT;
  return [
    levels.ticks.map(({ value, label }) => {
      const y = (height * (100 - position(levels, value))) / 100;
      return [
        h('line', { class: 'grid', x2: '100%', y1: y, y2: y }),
        h('text', { class: 'end', x: -8, y: y + 4 }, label),
      ];
    }),
    h(Axis, { scale: { ...scale, ticks }, y: height + 19 }),
    h(
      'svg',
      { width: '100%', height, viewBox: '0 0 100 100', preserveAspectRatio: 'none' },
      curves.map((curve) =>
        'points' in curve ? h(Line, { scale, curve }) : h(TraceLine, { scale, levels, ...curve }),
      ),
    ),
    limits.map(({ label, value }, index) => {
      const isBeyond = value > scale.max;
      const side = position(scale, value) > 28 ? { class: 'halo end', dx: -6 } : { class: 'halo', dx: 6 };
      return [
        !isBeyond && h(Rule, { scale, value, height, kind: 'limit' }),
        h(
          'text',
          { ...side, x: at(scale, value), y: height - 8 - index * 16 },
          isSmall && !isBeyond ? label : `${label} ${formatMetric(value, 'ms')}${isBeyond ? ' →' : ''}`,
        ),
      ];
    }),
    faultLanes.length > 0 && h('text', { class: 'end', x: -8, y: laneY(0) + 4 }, 'faults'),
    faultLanes.map((faults, index) => [
      h('line', { class: 'grid', x2: '100%', y1: laneY(index), y2: laneY(index) }),
      h(FaultMarks, { scale, faults, y: laneY(index) }),
    ]),
  ];
}

function Line({
  scale,
  curve: { name, colour, dash, points },
}: {
  scale: Scale;
  curve: Curve;
}): ComponentChild {
  const x = (value: number) => position(scale, value);
  const y = (share: number) => Math.round(1_000 - share * 1_000) / 10;
  const line = points
    .filter(({ value }) => value < Infinity)
    .map(({ value, share }) => `H${x(value)}V${y(share)}`);
  const bands = points.flatMap(({ share, interval }) => (interval ? [{ share, interval }] : []));
  const up = bands.map(({ share, interval }) => `H${x(interval[0])}V${y(share)}`);
  const down = bands.map(({ share, interval }) => `V${y(share)}H${x(interval[1])}`).reverse();
  return h(
    'g',
    { style: { color: colour } },
    h('title', null, name),
    bands.length > 0 && h('path', { class: 'band', d: `M0 100${up.join('')}${down.join('')}V100Z` }),
    h('path', { class: 'curve', 'stroke-dasharray': dash, d: `M0 100${line.join('')}H100` }),
  );
}

function TraceLine({
  scale,
  levels,
  name,
  colour,
  dash,
  stretches,
  band,
}: Trace & Record<'scale' | 'levels', Scale>) {
  const pathOf = (points: readonly Point[]) => {
    const pairs = points.map(
      ([atMs, value]) => `${position(scale, atMs)} ${(100 - position(levels, value)).toFixed(1)}`,
    );
    // The empty segment makes a single point visible.
    return `M${pairs.join(' ')}h0`;
  };
  const style = { color: colour };
  return [
    band && h('path', { class: 'band', d: band.map(pathOf).join(''), style }),
    h(
      'path',
      { class: 'curve trace', 'stroke-dasharray': dash, d: stretches.map(pathOf).join(''), style },
      h('title', null, name),
    ),
  ];
}
