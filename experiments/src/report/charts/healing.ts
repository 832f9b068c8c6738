import { h } from 'preact';
import type { Estimate } from '../../statistics/bootstrap.ts';
import { formatValue } from '../../statistics/format.ts';
import type { StudyResults } from '../../statistics/results.ts';
import type { StudySummary } from '../../statistics/summary.ts';
import { countedRuns } from '../../statistics/values.ts';
import { type Chart, estimateCell } from '../chart.ts';
import { scaleOf } from '../plots/axis.ts';
import { type Period, StepBar } from '../plots/strips.ts';

const steps = [
  { name: 'Detect', metric: 'healDetect', field: 'detectMs', colour: 'var(--doubt)' },
  { name: 'Elect', metric: 'healElect', field: 'electMs', colour: 'var(--ink)' },
  { name: 'Replace', metric: 'healReplace', field: 'replaceMs', colour: 'var(--new)' },
  { name: 'Join', metric: 'healJoin', field: 'joinMs', colour: 'var(--honey)' },
] as const;

/** A single run with more replacements shows only their median. */
const MAX_ROWS = 16;

/** The time of each healing step: per variant for a study, and per replaced machine for a single run. */
export function healingCharts({ variants }: StudyResults, summary: StudySummary): Chart[] {
  const redeployments = variants.flatMap(countedRuns).flatMap((run) => run.redeployments);
  if (redeployments.length === 0) return [];
  const isPerMachine = summary.runs.planned === 1 && redeployments.length <= MAX_ROWS;
  const bars = isPerMachine
    ? redeployments.map((record) => ({
        name: `${record.slot}@${record.generation}`,
        times: steps.map(({ field }) => ({ value: record[field] ?? Infinity })),
      }))
    : summary.variants.map(({ name, metrics }) => ({
        name,
        times: steps.map(({ metric }) => metrics[metric]?.median),
      }));
  const scale = scaleOf([0, ...bars.flatMap(({ times }) => stack(times).map(({ to }) => to))], 'ms');
  const rows = bars.map(({ name, times }) => ({
    name,
    cells: times.map((time) => estimateCell(time, 'ms')),
    strip: h(StepBar, { scale, steps: stack(times) }),
  }));
  return [
    {
      id: 'healing-steps',
      title: 'Healing by step',
      note: `Time from a fault until the new machine serves.${isPerMachine ? '' : ' Each step shows its median.'}`,
      legend: steps,
      table: {
        headings: [isPerMachine ? 'New machine' : 'Variant', ...steps.map(({ name }) => name)],
        rows,
        scale,
      },
    },
  ];
}

function stack(times: readonly (Estimate | undefined)[]): Period[] {
  let to = 0;
  return steps.map(({ name, colour }, index) => {
    const from = to;
    to += times[index]?.value ?? 0;
    return { from, to, colour, title: `${name}: ${formatValue(times[index]?.value, 'ms')}` };
  });
}
