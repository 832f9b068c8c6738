/** Describes the effect of each parameter in a study that varies several. */
import { metricNamed, type RunMetricName } from '@skep/contract';
import { difference, type Estimate, excludesZero } from './bootstrap.ts';
import { formatInterval, formatName, formatSigned, formatValue, inPoints, type Quantity } from './format.ts';
import type { VariantResults } from './results.ts';
import { valuesOf } from './values.ts';

/** With more values, a parameter's first value is compared only with its last. */
const MAX_VALUES = 4;

/**
 * One sentence for each change of a parameter from its first value. It compares the variants that differ in
 * nothing else. Empty unless all combinations of at least two parameters have measured the metric.
 */
export function effectsOf(variants: readonly VariantResults[], metric: RunMetricName): string[] {
  const values = new Map(variants.map((variant) => [variant.name, valuesOf(variant, metric)]));
  const rows = variants.map(({ name }) => name.split(','));
  if (rows.some((row) => row.length !== rows[0]!.length)) return [];
  const axes = rows[0]!.map((_, column) => [...new Set(rows.map((row) => row[column]!))]);
  const combinations = axes.reduce((product, axis) => product * axis.length, 1);
  const measured = [...values.values()].filter(({ length }) => length > 0).length;
  if (measured < combinations || axes.filter(({ length }) => length > 1).length < 2) return [];

  return axes.flatMap(([from, ...others], column) =>
    (others.length < MAX_VALUES ? others : others.slice(-1)).map((to) => {
      const changes = rows
        .filter((row) => row[column] === from)
        .map((row) => difference(values.get(row.with(column, to).join())!, values.get(row.join())!));
      return `${describeChange(from!, to, variants[0]!)} ${describeEffect(changes, metricNamed(metric))}.`;
    }),
  );
}

const fieldWords: Record<string, string> = { for: 'duration', at: 'start' };

/** A variant's name has only the end of a path, such as `for`. This gives "the pause fault's duration", a variable's name, or the whole path. */
function parameterInWords(name: string, { values, steps, plan }: VariantResults): string {
  if (steps?.[name] !== undefined) return name;
  const path = Object.keys(values).find((each) => `.${each}`.endsWith(`.${name}`)) ?? name;
  if (/^cluster\.groups\.\w+\.env\./.test(path)) return name;
  const [, entry, field = ''] = /^timeline\.(\d+)\.(?:fault\.)?(\w+)$/.exec(path) ?? [];
  const kind = plan.timeline[Number(entry)]?.fault?.kind;
  const isOnlyOne = kind && plan.timeline.filter(({ fault }) => fault?.kind === kind).length === 1;
  return isOnlyOne ? `the ${kind} fault's ${fieldWords[field] ?? field}` : path;
}

/** `Changing cluster.peers from 1 to 4` for two values of a parameter, or `Changing from “good” to “slow”`. */
export function describeChange(from: string, to: string, baseline: VariantResults): string {
  const [one, other] = [from, to].map((name) => /^([^=]+)=([^=]+)$/.exec(name));
  return one && other && one[1] === other[1]
    ? `Changing ${parameterInWords(one[1]!, baseline)} from ${formatName(one[2]!)} to ${formatName(other[2]!)}`
    : `Changing from ${formatName(from)} to ${formatName(to)}`;
}

function describeEffect(changes: readonly Estimate[], quantity: Quantity): string {
  const amounts = changes.map(({ value }) => value);
  if (!amounts.every(Number.isFinite))
    return `has an unknown effect, because some times are ${formatValue(Infinity, quantity)}`;
  const isClear = changes.some(excludesZero);
  if (!isClear && changes.every(({ interval }) => interval)) return 'makes no clear difference';
  const doubt = isClear ? '' : ', which may be chance';
  const [low, high] = [Math.min(...amounts), Math.max(...amounts)];
  // "By 2 to 10 s" could mean that the result is 10 s.
  const range = (interval: [number, number], format = formatValue) =>
    inPoints(formatInterval({ interval }, quantity, format).replace(/(.+) to /, 'between $1 and '));
  if (low > 0) return `raises it by ${range([low, high])}${doubt}`;
  if (high < 0) return `lowers it by ${range([-high, -low])}${doubt}`;
  return `moves it by ${range([low, high], formatSigned)}${doubt}`;
}
