/** The form of metrics: their names, units and printed values. Pages can use this without loading the catalogue. */

/** A `share` ranges from 0 to 1. A `ratio` is a multiple of another quantity. */
export type MetricUnit = 'ms' | 'bytes' | 'bytesPerSecond' | 'share' | 'ratio' | 'count';

export interface Metric {
  /** A short name for tables and axes. */
  readonly label: string;
  readonly unit: MetricUnit;
  readonly better: 'lower' | 'higher' | 'neither';
  readonly description: string;
  /** The words for an infinite value, if "unfinished" does not fit. */
  readonly whenInfinite?: string;
}

export function metric(
  label: string,
  unit: MetricUnit,
  better: Metric['better'],
  description: string,
): Metric {
  return { label, unit, better, description };
}

/** `GROUP.NAME` for a metric that the group's program or strategy records. `.max` and the like may follow. */
export type OwnMetric = `${string}.${string}`;
export type GroupMetricName = `${string}${'Download' | 'Upload' | 'Clustering'}` | OwnMetric;
const GROUP = '([a-z][a-zA-Z0-9]{0,29})';
const combinations = ['min', 'max', 'mean', 'median', 'sum', 'distinct', 'count'] as const;
const OWN = `\\.[a-z]\\w{0,39}(?:\\.(?:${combinations.join('|')}|p[1-9]\\d?))?`;
export const ownMetricPattern = new RegExp(`^${GROUP}${OWN}$`);
export const groupMetricPattern = new RegExp(`^${GROUP}(Download|Upload|Clustering|${OWN})$`);
export const GROUP_METRIC_HINT = `a metric of a group, such as othersDownload or store.height. One of .${combinations.join(', .')} or a percentile such as .p95 may follow the latter`;

export const isOwnMetric = (name: string): name is OwnMetric => ownMetricPattern.test(name);

/** `combination` says how to combine the values of the group's nodes. A percentile combines their observations. */
export function parseOwnMetric(metric: OwnMetric) {
  const [group, name, last] = metric.split('.');
  const combination = last as (typeof combinations)[number] | `p${number}` | undefined;
  const percent = combination?.startsWith('p') ? Number(combination.slice(1)) : undefined;
  return { group: group!, name: name!, combination, percent };
}

/** A part of a run, by the time since its cluster was ready. It includes its start, but not its end. */
export interface TimeWindow {
  readonly fromMs: number;
  /** Infinity for the end of the run. */
  readonly untilMs: number;
}

/** A metric over a window, such as `dht.lookupMs.p95@3s-13s` or `reach@10s-end`. */
export type WindowedMetric = `${string}@${string}`;

/** The name under which records have a metric's value for a window. Without a start and an end, the metric itself. */
export function windowedName<Name extends string>(entry: {
  readonly metric: Name;
  readonly fromMs?: number | undefined;
  readonly untilMs?: number | undefined;
}): Name | WindowedMetric {
  const { metric, fromMs, untilMs } = entry;
  if (fromMs === undefined && untilMs === undefined) return metric;
  return `${metric}@${(fromMs ?? 0) / 1_000}s-${untilMs === undefined ? 'end' : `${untilMs / 1_000}s`}`;
}

/** The inverse of `windowedName`. `window` is undefined for a metric of the whole run. */
export function splitWindow(name: string): { metric: string; window?: TimeWindow } {
  const [, metric, from, until] = /^([^@]+)@([\d.]+)s-(?:([\d.]+)s|end)$/.exec(name) ?? [];
  if (metric === undefined) return { metric: name };
  const inMs = (seconds: string) => Math.round(Number(seconds) * 1_000);
  return { metric, window: { fromMs: inMs(from!), untilMs: until === undefined ? Infinity : inMs(until) } };
}

/** For example, "from 3 s to 13 s". */
export function describeWindow({ fromMs, untilMs }: TimeWindow): string {
  return `from ${fromMs / 1_000} s to ${untilMs === Infinity ? 'the end' : `${untilMs / 1_000} s`}`;
}

const unitsByEnding = { Ms: 'ms', Bytes: 'bytes', BytesPerSecond: 'bytesPerSecond', Share: 'share' } as const;

/** The end of its name gives a unit to the metric of a program or a strategy. */
export function unitOf(name: string): MetricUnit {
  const camelCase = name.replace(/_(.)/g, (_, letter) => letter.toUpperCase());
  return Object.entries(unitsByEnding).find(([ending]) => camelCase.endsWith(ending))?.[1] ?? 'count';
}

/** Describes a figure that each group can have. See `parseGroupMetric`. */
export function groupFigure(figure: string): Metric {
  if (figure === 'Download')
    return metric('Download time', 'ms', 'lower', 'Median download time of the group’s leeches.');
  if (figure === 'Upload')
    return metric(
      'Upload per leech',
      'bytes',
      'neither',
      'Mean upload of the group’s leeches until the run ended.',
    );
  if (figure === 'Clustering')
    return metric(
      'Clustering',
      'share',
      'neither',
      'Share of the regular (not optimistic) unchokes of the group’s leeches that went to its own peers.',
    );
  const { name, combination = 'median', percent } = parseOwnMetric(figure as OwnMetric);
  const label = figure.slice(1) + (figure === `.${name}` ? ' (median of nodes)' : '');
  if (combination === 'distinct')
    return metric(label, 'count', 'neither', 'The number of different values among the nodes at the end.');
  if (combination === 'count')
    return metric(label, 'count', 'neither', 'The number of observations of all nodes.');
  const unit = unitOf(name);
  if (percent !== undefined) {
    const description = `The value that ${percent} % of the observations of all nodes do not exceed.`;
    return metric(label, unit, 'neither', description);
  }
  if (combination === 'mean')
    return metric(label, unit, 'neither', 'The mean of all observations, or else of the nodes’ last values.');
  return metric(label, unit, 'neither', `The ${combination} of the nodes’ values at the end.`);
}

/** Formats a value for people, with its unit: `12.3 s`, `4.5 MiB`, `90 %`. */
export function formatMetric(value: number, unit: MetricUnit): string {
  const short = (number: number) =>
    String(Math.abs(number) < 1_000 ? Number(number.toPrecision(3)) : Math.round(number));
  switch (unit) {
    case 'ms':
      return Math.abs(value) < 1_000 ? `${short(value)} ms` : `${short(value / 1_000)} s`;
    case 'bytes': {
      const power = [1, 2, 3, 4].findLast((each) => Math.abs(value) >= 1_024 ** each) ?? 0;
      return `${short(value / 1_024 ** power)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][power]}`;
    }
    case 'bytesPerSecond':
      return `${formatMetric(value, 'bytes')}/s`;
    case 'share':
      // A share that lacks something must not look complete.
      return `${short(value < 1 - 1e-9 ? Math.min(99.9, value * 100) : value * 100)} %`;
    case 'ratio':
      return `${short(value)}×`;
    case 'count':
      return short(value);
  }
}

/** The values of a node that are numbers. Only those can be plotted or exported. */
export function numbersIn(values: Readonly<Record<string, number | string>> = {}): [string, number][] {
  return Object.entries(values).filter((entry): entry is [string, number] => typeof entry[1] === 'number');
}
