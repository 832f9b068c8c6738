/** The metrics that programs and strategies record, over time. */
import { formatMetric, groupFigure, numbersIn } from '@skep/contract';
import type { StudySummary } from '../../statistics/summary.ts';
import { coverageOf } from '../../statistics/values.ts';
import type { StudyResults, VariantResults } from '../../study/results.ts';
import type { Figure } from '../figure.ts';
import { scaleOf } from '../plots/axis.ts';
import { MAX_COLOURS } from '../styles.ts';
import { faultPeriods } from './faults.ts';

/** These limits keep the report small, however long and large the runs are. The variants share the lines. */
const MAX_FIGURES = 20;
const MAX_LINES = 48;
const MIN_LINES_PER_GROUP = 3;
const STEPS = 120;

type Point = readonly [atMs: number, value: number];

interface Line {
  readonly group: string;
  readonly stretches: Point[][];
  /** The time of the newest sample with a value. */
  lastMs: number;
}

/** A figure for each metric, with a plot for one run of each variant and a line for each node. */
export function overTimeFigures({ variants, repeats }: StudyResults, { keyMetrics }: StudySummary): Figure[] {
  const examples = variants.flatMap(({ name, plan, example }) =>
    example ? [{ name, run: example.run, ...linesOf(plan, example, MAX_LINES / variants.length) }] : [],
  );
  const recorded = new Set(examples.flatMap(({ lines }) => [...lines.keys()]));
  const keys = keyMetrics.map((metric) => metric.split('.')[1] ?? '').filter((name) => recorded.has(name));
  const endMs = Math.max(1, ...examples.map(({ run }) => run.durationMs ?? 0));
  const ticks = scaleOf([0, endMs], 'ms').ticks.filter(({ value }) => value <= endMs);
  const scale = {
    min: 0,
    max: endMs,
    ticks: ticks.map(({ value }) => ({ value, label: value ? formatMetric(value, 'ms') : '0' })),
  };
  return [...new Set([...keys, ...recorded])].slice(0, MAX_FIGURES).map((metric) => {
    const all = examples.flatMap(({ lines }) => [...(lines.get(metric) ?? [])]);
    const values = all.flatMap(([, { stretches }]) => stretches.flat().map(([, value]) => value));
    const levels = scaleOf([0, ...values], groupFigure(`.${metric}`).unit);
    const slots = [...new Set(all.map(([slot]) => slot))];
    const groups = [...new Set(all.map(([, { group }]) => group))];
    const isByNode = groups.length === 1 && slots.length <= MAX_COLOURS;
    const names = isByNode ? slots.sort() : groups;
    const colourOf = (name: string) => `var(--v${[1, 4, 3, 5, 2, 0][names.indexOf(name) % MAX_COLOURS]})`;
    const panels = examples.map(({ name, run, lines }) => ({
      scale,
      levels,
      limits: [],
      height: variants.length > 1 ? 130 : 200,
      title:
        [variants.length > 1 && name, ...groups.map((group) => coverageOf(run, `${group}.${metric}`))]
          .filter(Boolean)
          .join(', ') || undefined,
      curves: [...(lines.get(metric) ?? [])].map(([slot, { group, stretches }]) => ({
        name: `${slot} (${group})`,
        colour: colourOf(isByNode ? slot : group),
        stretches,
      })),
      faultLanes: run.faults.length > 0 ? [faultPeriods(run)] : [],
    }));
    const seeds = new Set(examples.map(({ run }) => run.seed));
    const notes = [
      'By time since the cluster was ready. Each line is a node.',
      repeats > 1 && `Each plot shows one run (seed ${[...seeds].join(' or ')}).`,
      examples.some(({ cut }) => cut.has(metric)) && 'Only the first nodes of each group are shown.',
      examples.some(({ run }) => run.faults.length > 0) && 'Crosses: faults.',
    ];
    return {
      id: `over-time-${metric.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`,
      title: `${metric} over time`,
      note: notes.filter(Boolean).join(' '),
      legend: names.map((name) => ({ name, colour: colourOf(name) })),
      panels,
    };
  });
}

/** The lines by metric and slot, and the metrics that more nodes have than fit. */
function linesOf(
  { cluster }: VariantResults['plan'],
  { run, samples }: NonNullable<VariantResults['example']>,
  maxLines: number,
) {
  const lines = new Map<string, Map<string, Line>>();
  const cut = new Set<string>();
  const perGroup = Math.max(MIN_LINES_PER_GROUP, maxLines / Object.keys(cluster.groups ?? {}).length);
  const stepMs = (run.durationMs ?? 0) / STEPS;
  let [previousMs, nowMs] = [Number.NaN, Number.NaN];
  for (const { atMs, slot, state, group = '', metrics = {} } of samples()) {
    if (atMs !== nowMs) [previousMs, nowMs] = [nowMs, atMs];
    if (state !== 'serving') continue;
    for (const [metric, value] of numbersIn(metrics)) {
      const bySlot = lines.get(metric) ?? new Map<string, Line>();
      const line = bySlot.get(slot) ?? { group, stretches: [], lastMs: -1 };
      if (
        !bySlot.has(slot) &&
        [...bySlot.values()].filter((other) => other.group === group).length >= perGroup
      ) {
        cut.add(metric);
        continue;
      }
      lines.set(metric, bySlot.set(slot, line));
      // The line breaks where a sample had no value, unless the gap is too short to see.
      if (line.stretches.length === 0 || (line.lastMs !== previousMs && atMs - line.lastMs > stepMs))
        line.stretches.push([]);
      line.lastMs = atMs;
      addPoint(line.stretches.at(-1)!, [atMs, value], stepMs);
    }
  }
  return { lines, cut };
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
