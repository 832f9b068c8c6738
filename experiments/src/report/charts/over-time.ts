/** The metrics that programs and strategies record, over time. */
import { isTrafficMetric, numbersIn, type RunSample, unitOf } from '@skep/contract';
import { quantile } from '../../basics/quantiles.ts';
import type { StudyResults, VariantResults } from '../../statistics/results.ts';
import type { StudySummary } from '../../statistics/summary.ts';
import { coverageOf } from '../../statistics/values.ts';
import type { Chart } from '../chart.ts';
import { runScaleOf, scaleOf } from '../plots/axis.ts';
import type { Point, Trace } from '../plots/time-plot.ts';
import { MAX_COLOURS } from '../styles.ts';
import { faultPeriods } from './faults.ts';

/** These limits keep the report small, however long and large the runs are. The variants share the lines. */
const MAX_FIGURES = 20;
const MAX_LINES = 48;
const MIN_LINES_PER_GROUP = 3;
const MAX_LINES_PER_GROUP = 12;
const STEPS = 120;
/** Reports and samples do not coincide, so the rate between two samples would jump up and down. */
const RATE_WINDOW_MS = 5_000;

interface Line {
  readonly stretches: Point[][];
  /** The time of the newest sample with a value. */
  lastMs: number;
}

/** One metric of one group. */
interface GroupLines extends Record<'low' | 'median' | 'high', Line> {
  readonly metric: string;
  readonly group: string;
  readonly bySlot: Map<string, Line>;
}

type MetricTrace = Omit<Trace, 'colour'> & { metric: string; group: string; slot?: string };

/** A chart for each metric, with a plot for one run of each variant. */
export function overTimeCharts({ variants, repeats }: StudyResults, { keyMetrics }: StudySummary): Chart[] {
  const examples = variants.flatMap(({ name, plan, example }) =>
    example ? [{ name, run: example.run, traces: tracesOf(plan, example, MAX_LINES / variants.length) }] : [],
  );
  const recorded = new Set(examples.flatMap(({ traces }) => [...traces.keys()]));
  const keys = keyMetrics.map((metric) => metric.split('.')[1] ?? '').filter((name) => recorded.has(name));
  const scale = runScaleOf(examples.map(({ run }) => run));
  return [...new Set([...keys, ...recorded])].slice(0, MAX_FIGURES).map((metric) => {
    const all = examples.flatMap(({ traces }) => traces.get(metric) ?? []);
    const values = all.flatMap(({ stretches, band = stretches }) => band.flat().map(([, value]) => value));
    const isRate = isTrafficMetric(metric);
    const levels = scaleOf([0, ...values], isRate ? 'bytesPerSecond' : unitOf(metric));
    const slots = [...new Set(all.flatMap(({ slot }) => slot ?? []))];
    const groups = [...new Set(all.map(({ group }) => group))];
    const hasBand = all.some(({ band }) => band);
    const isByNode = !hasBand && groups.length === 1 && slots.length <= MAX_COLOURS;
    const names = isByNode ? slots.sort() : groups;
    const colourOf = (name: string) => `var(--v${[1, 4, 3, 5, 2, 0][names.indexOf(name) % MAX_COLOURS]})`;
    const panels = examples.map(({ name, run, traces }) => ({
      scale,
      levels,
      limits: [],
      height: variants.length > 1 ? 130 : 200,
      title:
        [variants.length > 1 && name, ...groups.map((group) => coverageOf(run, `${group}.${metric}`))]
          .filter(Boolean)
          .join(', ') || undefined,
      curves: (traces.get(metric) ?? []).map((trace) => ({
        ...trace,
        colour: colourOf(isByNode ? trace.slot! : trace.group),
      })),
      faultLanes: run.faults.length > 0 ? [faultPeriods(run)] : [],
    }));
    const seeds = new Set(examples.map(({ run }) => run.seed));
    const notes = [
      'By time since the cluster was ready.',
      hasBand
        ? 'A line in a band is the median of a group. The band goes from its lowest node to its highest.'
        : 'Each line is a node.',
      isRate && `A rate is the mean of the last ${RATE_WINDOW_MS / 1_000} s.`,
      repeats > 1 && `Each plot shows one run (seed ${[...seeds].join(' or ')}).`,
      examples.some(({ run }) => run.faults.length > 0) && 'Crosses: faults.',
    ];
    return {
      id: `over-time-${metric.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`,
      title: `${metric} ${isRate ? 'per second' : 'over time'}`,
      note: notes.filter(Boolean).join(' '),
      legend: names.map((name) => ({ name, colour: colourOf(name) })),
      panels,
    };
  });
}

/** By metric: a line for each node of a small group, and the median with a band for a large group. */
function tracesOf(
  { cluster }: VariantResults['plan'],
  { run, samples }: NonNullable<VariantResults['example']>,
  maxLines: number,
): Map<string, MetricTrace[]> {
  const room = maxLines / Object.keys(cluster.groups ?? {}).length;
  const perGroup = Math.min(MAX_LINES_PER_GROUP, Math.max(MIN_LINES_PER_GROUP, room));
  const all = linesOf(samples(), (run.durationMs ?? 0) / STEPS, perGroup);
  const traces = all.flatMap(({ metric, group, bySlot, low, median, high }): MetricTrace[] => {
    if (bySlot.size <= perGroup)
      return [...bySlot].map(([slot, { stretches }]) => ({
        metric,
        group,
        slot,
        name: `${slot} (${group})`,
        stretches,
      }));
    const band = high.stretches.map((points, at) => [...points, ...low.stretches[at]!.toReversed()]);
    return [{ metric, group, name: `median of ${group}`, stretches: median.stretches, band }];
  });
  return Map.groupBy(traces, ({ metric }) => metric);
}

/** Stops following the single nodes of a group when it has more than `perGroup`. */
function linesOf(samples: Iterable<RunSample>, stepMs: number, perGroup: number): GroupLines[] {
  const all = new Map<string, GroupLines>();
  let previousMs = Number.NaN;
  for (const { atMs, readings } of momentsOf(samples)) {
    const extend = (line: Line = { stretches: [[]], lastMs: atMs }, value: number) => {
      // The line breaks where a sample had no value, unless the gap is too short to see.
      if (line.lastMs !== previousMs && atMs - line.lastMs > stepMs) line.stretches.push([]);
      line.lastMs = atMs;
      addPoint(line.stretches.at(-1)!, [atMs, value], stepMs);
      return line;
    };
    for (const [key, nodes] of Map.groupBy(readings, ({ group, metric }) => `${group}.${metric}`)) {
      const { metric, group } = nodes[0]!;
      const lines = all.get(key);
      const bySlot = lines?.bySlot ?? new Map<string, Line>();
      for (const { slot, value } of nodes)
        if (bySlot.size <= perGroup) bySlot.set(slot, extend(bySlot.get(slot), value));
      const values = nodes.map(({ value }) => value);
      const low = extend(lines?.low, Math.min(...values));
      const median = extend(lines?.median, quantile(values, 0.5));
      const high = extend(lines?.high, Math.max(...values));
      all.set(key, { metric, group, bySlot, low, median, high });
    }
    previousMs = atMs;
  }
  return [...all.values()];
}

/** The numbers of all nodes at the time of each sample. Traffic becomes a rate. */
function* momentsOf(samples: Iterable<RunSample>) {
  const counters = new Map<string, Point[]>();
  let moment = {
    atMs: Number.NaN,
    readings: [] as { slot: string; group: string; metric: string; value: number }[],
  };
  for (const { atMs, slot, generation, state, group = '', metrics } of samples) {
    if (atMs !== moment.atMs) {
      yield moment;
      moment = { atMs, readings: [] };
    }
    if (state !== 'serving') continue;
    for (const [metric, number] of numbersIn(metrics)) {
      const value = isTrafficMetric(metric)
        ? takeRate(counters, `${slot}@${generation} ${metric}`, [atMs, number])
        : number;
      if (value !== undefined) moment.readings.push({ slot, group, metric, value });
    }
  }
  yield moment;
}

/** Stores a counter's new value, and returns its rise per second. A counter that has just started or fallen has none. */
function takeRate(counters: Map<string, Point[]>, key: string, [atMs, total]: Point): number | undefined {
  const known = counters.get(key) ?? [];
  const recent = known.some(([, earlier]) => earlier > total) ? [] : known;
  while (recent.length > 1 && recent[1]![0] <= atMs - RATE_WINDOW_MS) recent.shift();
  counters.set(key, [...recent, [atMs, total]]);
  const [first] = recent;
  return first && first[0] < atMs ? ((total - first[1]) * 1_000) / (atMs - first[0]) : undefined;
}

/** Keeps only the lowest and the highest point of each step of time, so that a short spike stays visible. */
function addPoint(points: Point[], point: Point, stepMs: number): void {
  points.push(point);
  if (points.length < 3) return;
  const last = points.slice(-3);
  const isFlat = last.every(([, value]) => value === point[1]);
  if (!isFlat && Math.floor(last[0]![0] / stepMs) !== Math.floor(point[0] / stepMs)) return;
  points.splice(points.lastIndexOf(last.toSorted((one, other) => one[1] - other[1])[1]!), 1);
}
