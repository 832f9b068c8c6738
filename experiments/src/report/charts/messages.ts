/** Who got the messages, and when. */
import { formatMetric, type MessageSummary, messageMetrics } from '@skep/contract';
import { h } from 'preact';
import { quantile } from '../../basics/quantiles.ts';
import { estimate } from '../../statistics/bootstrap.ts';
import { formatValue } from '../../statistics/format.ts';
import type { StudyResults, VariantResults } from '../../statistics/results.ts';
import { countedRuns } from '../../statistics/values.ts';
import { type Chart, estimateCell, valueCell } from '../chart.ts';
import { distributionScaleOf, position, runScaleOf, scaleOf } from '../plots/axis.ts';
import { DotStrip } from '../plots/strips.ts';
import type { Point } from '../plots/time-plot.ts';
import { variantColour } from '../styles.ts';
import { shareCurves } from './distributions.ts';
import { faultPeriods } from './faults.ts';

type Series = ReturnType<typeof seriesOf>;

/** The spread of a message, then reach and delay over the run, and the delay by region. */
export function messageCharts({ variants }: StudyResults): Chart[] {
  const all = variants.map((variant, index) => seriesOf(variant, variantColour(index, variants.length)));
  if (all.every(({ runs }) => runs.length === 0)) return [];
  return [spreadChart(all), ...runCharts(all), ...regionCharts(all)];
}

function seriesOf(variant: VariantResults, colour: string) {
  const runs = countedRuns(variant).flatMap((run) =>
    run.messages?.measured ? { run, ...run.messages } : [],
  );
  const example = runs.find(({ run }) => run === variant.example?.run) ?? runs[0];
  return { name: variant.name, colour, runs, example };
}

const delaysIn = ({ curve }: MessageSummary) => curve.map(({ delayMs }) => delayMs);
const shareAt = ({ curve }: MessageSummary, ms: number) =>
  curve.findLast(({ delayMs }) => delayMs <= ms)?.share ?? 0;

function spreadChart(all: readonly Series[]): Chart {
  const scale = distributionScaleOf(
    all.flatMap(({ runs }) => runs.map(delaysIn)),
    'ms',
  );
  const curves = all.map(({ name, colour, runs }) => {
    const delays = runs.flatMap(delaysIn).sort((one, other) => one - other);
    const lastAtPosition = new Map(delays.map((ms) => [position(scale, ms), ms]));
    const medianAt = (ms: number) =>
      quantile(
        runs.map((run) => shareAt(run, ms)),
        0.5,
      );
    const points = [...lastAtPosition.values()].map((value) => ({ value, share: medianAt(value) }));
    if (runs.length === 0) return { name: `${name}: no result`, colour, stretches: [] };
    const reach = `reach ${formatMetric(medianAt(Infinity), 'share')}`;
    return { name: all.length > 1 ? `${name}: ${reach}` : reach, colour, points };
  });
  const errorMs = Math.max(...all.flatMap(({ runs }) => runs.map(({ clockErrorMs }) => clockErrorMs)));
  const notes = [
    'The share of the audience, by time since a message was sent. A curve ends at its reach.',
    all.some(({ runs }) => runs.length > 1) && 'Line: the median of the runs.',
    errorMs > 0 && `The clocks of the nodes can change a delay by ${formatMetric(errorMs, 'ms')}.`,
  ];
  const counts: Record<string, (run: MessageSummary) => number> = {
    'Measured messages': ({ measured }) => measured,
    'Expected deliveries': ({ expected }) => expected,
    'Missing deliveries': ({ expected, delivered }) => expected - delivered,
    'Left out: warm-up': ({ leftOut }) => leftOut.warmUp,
    'Left out: no audience': ({ leftOut }) => leftOut.noAudience,
    'Left out: open at the end': ({ leftOut }) => leftOut.open,
  };
  const rows = all.map(({ name, runs }) => {
    const totals = Object.values(counts).map((count) => runs.reduce((sum, run) => sum + count(run), 0));
    return { name, cells: totals.map((total) => valueCell(total, 'count')) };
  });
  return {
    id: 'messages',
    title: 'Nodes that have the message',
    ...shareCurves(curves, scale, notes.filter(Boolean).join(' ')),
    numbers: { headings: ['All runs of', ...Object.keys(counts)], rows },
  };
}

const lines = {
  reach: { name: 'reach', colour: 'var(--v5)' },
  medianMs: { name: 'median', colour: 'var(--v4)' },
  p90Ms: { name: '90th percentile', colour: 'var(--v2)' },
};
type Field = keyof typeof lines;

function runCharts(all: readonly Series[]): Chart[] {
  const examples = all.flatMap(({ name, example }) => (example ? { name, ...example } : []));
  const scale = runScaleOf(examples.map(({ run }) => run));
  const panelsOf = (...fields: Field[]) =>
    examples.map(({ name, run, overTime }) => ({
      scale,
      limits: [],
      height: 130,
      title: all.length > 1 || all[0]!.runs.length > 1 ? `${name}, seed ${run.seed}` : undefined,
      curves: fields.map((field) => ({ ...lines[field], stretches: stretchesOf(overTime, field) })),
      faultLanes: run.faults.length > 0 ? [faultPeriods(run)] : [],
    }));
  const delays = examples.flatMap(({ overTime }) => overTime.map((each) => each.p90Ms ?? each.medianMs ?? 0));
  const delayLevels = scaleOf([0, ...delays], 'ms');
  const crosses = examples.some(({ run }) => run.faults.length > 0) ? ' Crosses: faults.' : '';
  const note = `By the time at which the messages were sent. A time without measured messages is a gap.${crosses}`;
  return [
    {
      id: 'messages-reach',
      title: 'Reach over the run',
      note,
      panels: panelsOf('reach').map((panel) => ({ ...panel, levels: scaleOf([0, 1], 'share') })),
    },
    {
      id: 'messages-delay',
      title: 'Delay over the run',
      note: `${note} A line also has a gap where its percentile was not reached.`,
      legend: [lines.medianMs, lines.p90Ms],
      panels: panelsOf('medianMs', 'p90Ms').map((panel) => ({ ...panel, levels: delayLevels })),
    },
  ];
}

/** A line has a gap where no message was measured for this many usual steps between its points, and for this time. */
const GAP_STEPS = 4;
const MIN_GAP_MS = 2_000;

function stretchesOf(periods: MessageSummary['overTime'], field: Field): Point[][] {
  const stepsMs = periods.map(({ atMs }, at) => atMs - (periods[at - 1]?.atMs ?? atMs));
  const longestMs = Math.max(MIN_GAP_MS, GAP_STEPS * quantile(stepsMs, 0.5));
  const stretches: Point[][] = [[]];
  for (const [at, { atMs, [field]: value }] of periods.entries()) {
    if (value === undefined || stepsMs[at]! > longestMs) stretches.push([]);
    if (value !== undefined) stretches.at(-1)!.push([atMs, value]);
  }
  return stretches.filter(({ length }) => length > 0);
}

function regionCharts(all: readonly Series[]): Chart[] {
  const entries = all.flatMap((series) =>
    series.runs.flatMap(({ run, byRegion }) => byRegion.map((each) => ({ ...each, series, seed: run.seed }))),
  );
  if (entries.length === 0) return [];
  entries.sort((one, other) => one.region.localeCompare(other.region, 'en'));
  const scale = scaleOf([0, ...entries.map(({ medianMs = 0 }) => medianMs)], 'ms');
  const { delayMedian, delayP90 } = messageMetrics;
  const groups = Map.groupBy(entries, ({ region, series }) => `${region} ${series.name}`);
  const rows = [...groups.values()].map((runs) => {
    const { region, series } = runs[0]!;
    const medianOf = (field: Field) => estimate(runs.map((run) => run[field] ?? Infinity));
    const median = medianOf('medianMs');
    const dots = runs.map(({ seed, medianMs: value = Infinity }) => ({
      value,
      title: `Seed ${seed}: ${formatValue(value, delayMedian)}`,
    }));
    return {
      name: region,
      detail: all.length > 1 ? series.name : undefined,
      colour: series.colour,
      cells: [
        estimateCell(medianOf('reach'), 'share'),
        estimateCell(median, delayMedian),
        estimateCell(medianOf('p90Ms'), delayP90),
      ],
      strip: h(DotStrip, { scale, median, dots }),
    };
  });
  const note = 'By the region of the receiver. Each dot is the median delay of a run.';
  const table = { headings: ['Region', 'Reach', 'Median', '90th percentile'], rows, scale };
  return [{ id: 'messages-regions', title: 'Delay by region', note, table }];
}
