import { completionCurve } from '../../statistics/completion.ts';
import type { StudyResults, VariantResults } from '../../statistics/results.ts';
import type { StudySummary } from '../../statistics/summary.ts';
import { countedRuns } from '../../statistics/values.ts';
import { type Chart, estimateCell, nearLimits } from '../chart.ts';
import { type Scale, scaleOf } from '../plots/axis.ts';
import type { TimePlotProps } from '../plots/time-plot.ts';
import { MAX_COLOURS, variantColour, variantDash } from '../styles.ts';
import { faultPeriods } from './faults.ts';

type Series = NonNullable<ReturnType<typeof seriesOf>>;

/** The completion curves: all in one plot, or a small plot for each if they are many. */
export function completionCharts({ variants, repeats }: StudyResults, { overview }: StudySummary): Chart[] {
  // The cases of an overview have different workloads, so their curves cannot be compared.
  if (overview !== undefined) return [];
  const all = variants.flatMap(
    (variant, index) =>
      seriesOf(variant, variantColour(index, variants.length), variantDash(index, variants.length)) ?? [],
  );
  const [first] = all;
  if (first === undefined) return [];
  const points = all.flatMap((series) => series.points);
  const times = points.flatMap(({ value, interval = [] }) => [value, ...interval]);
  const ends = times.some(Number.isFinite) ? times : all.map(({ runs }) => runs[0]!.durationMs ?? 0);
  const scale = scaleOf(
    [
      0,
      ...ends,
      ...nearLimits(
        all.map(({ limit }) => limit),
        ends,
      ),
    ],
    'ms',
  );
  const isSplit = variants.length > MAX_COLOURS;
  const reference = {
    name: first.name,
    colour: 'var(--faint)',
    points: first.points.map(({ share, value }) => ({ share, value })),
  };
  const panels = isSplit
    ? all.map((one) => ({ ...plotOf([one], scale, 110), title: one.name, curves: [reference, one] }))
    : [plotOf(all, scale, 300)];
  const notes = [
    'By time since each download started.',
    repeats > 1 && 'Line: the median of the runs.',
    points.some(({ interval }) => interval) && 'Band: its 95 % confidence interval.',
    isSplit && `Grey: ${first.name}.`,
    panels.some(({ limits }) => limits.some(({ label }) => label === 'bound')) &&
      'Bound: the minimum for the last download.',
    panels.some(({ faultLanes }) => faultLanes.length > 0) &&
      `Crosses: faults${repeats > 1 ? ' of the first run' : ''}, timed from the first download.`,
  ];
  return [
    {
      id: 'completion',
      title: 'Complete downloads',
      note: notes.filter(Boolean).join(' '),
      legend: isSplit || variants.length === 1 ? undefined : all,
      panels,
      numbers: {
        headings: ['Variant', ...Array.from({ length: 10 }, (_, index) => `${index + 1}0 %`)],
        rows: all.map(({ name, runs }) => ({
          name,
          cells: completionCurve(runs, 10).map((point) => estimateCell(point, 'ms')),
        })),
      },
    },
  ];
}

function seriesOf(variant: VariantResults, colour: string, dash: string | undefined) {
  const runs = countedRuns(variant);
  const points = completionCurve(runs);
  if (points.length === 0) return undefined;
  const { downloads } = runs[0]!;
  return {
    name: variant.name,
    colour,
    dash,
    runs,
    points,
    limit: variant.plan.expect.downloads?.withinMs,
    bound: downloads.length === 1 ? downloads[0]!.boundMs : undefined,
    faults: faultPeriods(runs[0]!, downloads[0]?.addedAtMs),
  };
}

function plotOf(curves: readonly Series[], scale: Scale, height: number): TimePlotProps {
  const bounds = new Set(curves.map(({ bound }) => bound));
  const marks = (label: string, values: Iterable<number | undefined>) =>
    [...new Set(values)].flatMap((value) => (value === undefined ? [] : [{ label, value }]));
  const timings = new Set(curves.map(({ faults }) => faults.map(({ from, to }) => [from, to]).join()));
  const lanes =
    timings.size === 1
      ? [curves[0]!.faults]
      : curves.map(({ faults, colour }) => faults.map((fault) => ({ ...fault, colour })));
  return {
    scale,
    height,
    curves,
    limits: [
      ...marks(
        'limit',
        curves.map(({ limit }) => limit),
      ),
      ...marks('bound', bounds.size === 1 ? bounds : []),
    ],
    faultLanes: lanes.filter((lane) => lane.some(({ from, to }) => to >= 0 && from <= scale.max)),
  };
}
