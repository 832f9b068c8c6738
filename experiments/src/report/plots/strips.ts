/** Plots that fill one row of a table. They draw in the current CSS colour, inside an `svg` element. */
import { type ComponentChild, h } from 'preact';
import type { Estimate } from '../../statistics/bootstrap.ts';
import { at, position, Rule, type Scale, span } from './axis.ts';

export const STRIP_HEIGHT = 36;
const MIDDLE = STRIP_HEIGHT / 2;

export interface Dot {
  readonly value: number;
  readonly title: string;
  readonly isHollow?: boolean;
}

export interface DotStripProps {
  readonly scale: Scale;
  readonly dots: readonly Dot[];
  readonly median?: Estimate;
  readonly limits?: readonly number[];
}

/** A dot per run, over the median and its interval. An infinite value is an arrow after the end of the scale. */
export function DotStrip({ scale, dots, median, limits = [] }: DotStripProps): ComponentChild {
  return [
    h('line', { class: 'grid', x2: '100%', y1: MIDDLE, y2: MIDDLE }),
    median?.interval &&
      h('rect', { class: 'band', ...span(scale, ...median.interval), y: 4, height: 28, rx: 3 }),
    limits
      .filter((value) => value >= scale.min && value <= scale.max)
      .map((value) => h(Rule, { scale, value, height: STRIP_HEIGHT, kind: 'limit' })),
    dots.map(({ value, title, isHollow }, index) => {
      // Steps of the golden ratio spread any number of dots evenly.
      const y = Math.round(MIDDLE - 9 + ((0.5 + index * 0.618) % 1) * 18);
      const tooltip = h('title', null, title);
      return value === Infinity
        ? h('text', { class: 'alarm', x: '100%', dx: 5, y: y + 4 }, '→', tooltip)
        : h('circle', { class: isHollow ? 'hollow' : 'dot', cx: at(scale, value), cy: y, r: 4 }, tooltip);
    }),
    median &&
      Number.isFinite(median.value) &&
      h('line', { class: 'median', x1: at(scale, median.value), x2: at(scale, median.value), y1: 4, y2: 32 }),
  ];
}

export interface Period {
  readonly from: number;
  readonly to: number;
  readonly title: string;
  /** A CSS colour. */
  readonly colour: string;
}

/** A bar for each period, such as a step of a healing. A period without an end is faint. */
export function StepBar({ scale, steps }: { scale: Scale; steps: readonly Period[] }): ComponentChild {
  return steps.map(({ from, to, title, colour }) =>
    h(
      'rect',
      {
        ...span(scale, from, to),
        y: MIDDLE - 7,
        height: 14,
        rx: 2,
        style: { fill: colour, opacity: to === Infinity ? 0.3 : 1 },
      },
      h('title', null, title),
    ),
  );
}

const MAX_CROSSES = 20;

/** Joins the faults that start close together, if they are too many to tell apart. */
function joinFaults(scale: Scale, faults: readonly Period[]): readonly Period[] {
  if (faults.length <= MAX_CROSSES) return faults;
  const groups = Map.groupBy(faults, ({ from }) => Math.floor((position(scale, from) * MAX_CROSSES) / 100));
  return [...groups.values()].map((group) => ({
    ...group[0]!,
    to: Math.max(...group.map(({ to }) => to)),
    title: group.length === 1 ? group[0]!.title : `${group.length} faults`,
  }));
}

/** A cross at the start of each fault, and a band for its duration. */
export function FaultMarks(props: { scale: Scale; faults: readonly Period[]; y?: number }): ComponentChild {
  const { scale, faults, y = MIDDLE } = props;
  const visible = faults.filter(({ from, to }) => to >= scale.min && from <= scale.max);
  return joinFaults(scale, visible).map(({ from, to, title, colour }) =>
    h(
      'g',
      { style: { color: colour } },
      h('title', null, title),
      to > from && h('rect', { class: 'band', ...span(scale, from, to), y: y - 6, height: 12, rx: 2 }),
      h('svg', { x: at(scale, from), y }, h('path', { class: 'curve', d: 'M-4-4l8 8m0-8l-8 8' })),
    ),
  );
}
