/**
 * Plots place their marks at percentages of the width. They therefore fit any screen without a script, and
 * their text keeps its size.
 */
import { formatMetric, type MetricUnit } from '@skep/contract';
import { type ComponentChild, h } from 'preact';

export interface Scale {
  readonly min: number;
  readonly max: number;
  readonly isLogarithmic?: boolean;
  readonly ticks: readonly { readonly value: number; readonly label: string }[];
}

/** A linear scale with round ticks that covers the finite values. */
export function scaleOf(values: readonly number[], unit: MetricUnit): Scale {
  const sorted = values.filter(Number.isFinite).sort((one, other) => one - other);
  const high = sorted.at(-1) || 1;
  const low = sorted[0] === high ? 0 : (sorted[0] ?? 0);
  const [size, suffix] = tickUnit(high, unit);
  const rough = Math.max(Math.abs(high - low) / size / 6, unit === 'count' ? 1 : 0.001);
  const power = 10 ** Math.floor(Math.log10(rough));
  const step = power * ([1, 2, 5].find((factor) => factor * power >= rough) ?? 10);
  const first = Math.floor(low / size / step);
  const length = Math.max(2, Math.ceil(high / size / step) - first + 1);
  const ticks = Array.from({ length }, (_, index) => {
    const number = Number(((first + index) * step).toPrecision(10));
    return { value: number * size, label: `${number}${index === length - 1 ? suffix : ''}` };
  });
  return { min: ticks[0]!.value, max: ticks.at(-1)!.value, ticks };
}

/** A scale that ends with the longest of these runs. */
export function runScaleOf(runs: readonly { readonly durationMs?: number }[]): Scale {
  const max = Math.max(1, ...runs.map(({ durationMs = 0 }) => durationMs));
  const ticks = scaleOf([0, max], 'ms')
    .ticks.filter(({ value }) => value <= max)
    .map(({ value }) => ({ value, label: value ? formatMetric(value, 'ms') : '0' }));
  return { min: 0, max, ticks };
}

/** A tail is long if it ends at more than this multiple of a median. */
const LONG_TAIL = 10;
const MAX_POWERS = 6;

/** A scale for several lists of ascending percentiles. It is logarithmic if a long tail would squeeze a curve. */
export function distributionScaleOf(lists: readonly (readonly number[])[], unit: MetricUnit): Scale {
  const values = lists.flat().sort((one, other) => one - other);
  const high = values.at(-1) ?? 0;
  const medians = lists.map((list) => list[list.length >> 1] ?? 0);
  const hasLongTail = medians.some((median) => median > 0 && high > LONG_TAIL * median);
  if (!hasLongTail || values[0]! < 0) return scaleOf([0, ...values], unit);
  const base = unit.startsWith('bytes') ? 32 : 10;
  const powerOf = (value: number) => Math.log10(value) / Math.log10(base);
  const last = Math.floor(powerOf(high));
  const first = Math.max(last - MAX_POWERS, Math.floor(powerOf(values.find((value) => value > 0)!)));
  const powers = Array.from({ length: last - first + 1 }, (_, index) => base ** (first + index));
  // The margin shows the level at which a curve ends.
  const max = high * 1.25;
  const ticks = powers
    .flatMap((value) => (powers.length > 3 ? value : [value, 3 * value]))
    .filter((value) => value <= max)
    .map((value) => ({ value, label: formatMetric(value, unit) }));
  return { min: powers[0]!, max, ticks, isLogarithmic: true };
}

function tickUnit(high: number, unit: MetricUnit): [size: number, suffix: string] {
  if (unit === 'ms') return high < 1_000 ? [1, ' ms'] : [1_000, ' s'];
  if (unit === 'share') return [0.01, ' %'];
  if (unit === 'ratio') return [1, '×'];
  if (unit === 'count') return high < 1e4 ? [1, ''] : high < 1e7 ? [1e3, ' k'] : [1e6, ' M'];
  const power = Math.min(3, Math.floor(Math.log2(Math.max(1, high)) / 10));
  return [1_024 ** power, ` ${['B', 'KiB', 'MiB', 'GiB'][power]}${unit === 'bytes' ? '' : '/s'}`];
}

/** The position of a value, from 0 to 100. A value outside the scale is at its end. */
export function position({ min, max, isLogarithmic }: Scale, value: number): number {
  const inside = Math.min(max, Math.max(min, value));
  const share = isLogarithmic ? Math.log(inside / min) / Math.log(max / min) : (inside - min) / (max - min);
  return Math.round(share * 1_000) / 10;
}

/** The position of a value as an SVG length. */
export function at(scale: Scale, value: number): string {
  return `${position(scale, value)}%`;
}

/** The attributes of a rectangle between two values. */
export function span(scale: Scale, from: number, to: number): { x: string; width: string } {
  return { x: at(scale, from), width: `${(position(scale, to) - position(scale, from)).toFixed(1)}%` };
}

/** The labels of a scale, with their baseline at `y`. */
export function Axis({ scale, y }: { scale: Scale; y: number }): ComponentChild {
  return scale.ticks.map(({ value, label }) => h('text', { class: 'tick', x: at(scale, value), y }, label));
}

/** A vertical line at a value. */
export function Rule(props: { scale: Scale; value: number; height: number; kind: string }): ComponentChild {
  const x = at(props.scale, props.value);
  return h('line', { class: props.kind, x1: x, x2: x, y2: props.height });
}
