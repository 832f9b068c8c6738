import { clusterKindOf, formatMetric, type RunRecord } from '@skep/contract';
import { h } from 'preact';
import { faultTitle, periodOf } from '../../statistics/first-failure.ts';
import type { StudyResults } from '../../statistics/results.ts';
import { countedRuns } from '../../statistics/values.ts';
import { type Chart, valueCell } from '../chart.ts';
import { scaleOf } from '../plots/axis.ts';
import { FaultMarks, type Period, StepBar } from '../plots/strips.ts';

const FAULT_COLOUR = 'var(--ink)';
const REPAIR_COLOUR = 'var(--honey)';
/** Keeps the report of a run with thousands of faults small. */
const MAX_FAULTS = 100;

/** The faults of a run, timed from `originMs`. */
export function faultPeriods(run: RunRecord, originMs = 0): Period[] {
  return run.faults.map((fault) => ({
    from: periodOf(fault).fromMs - originMs,
    to: periodOf(fault).untilMs - originMs,
    title: faultTitle(fault),
    colour: FAULT_COLOUR,
  }));
}

/** The faults and replacements in the first run of each variant. */
export function faultCharts({ variants, repeats }: StudyResults): Chart[] {
  const examples = variants.flatMap((variant) =>
    countedRuns(variant)
      .slice(0, 1)
      .map((run) => ({ name: variant.name, run, faults: faultPeriods(run) })),
  );
  if (examples.every(({ faults }) => faults.length === 0)) return [];
  const scale = scaleOf([0, ...examples.map(({ run }) => run.durationMs ?? 0)], 'ms');
  const electsLeader = variants.some(({ plan }) => clusterKindOf(plan.cluster).electsLeader);
  const withRing = <T>(item: T) => (electsLeader ? [item] : []);
  const rows = examples.map(({ name, run, faults }) => ({
    name,
    cells: [
      {
        text: String(run.faults.length),
        detail: [...new Set(run.faults.map(({ words }) => words))].join(', '),
      },
      valueCell(run.faults[0]?.atMs, 'ms'),
      ...withRing(valueCell(run.redeployments.length, 'count')),
    ],
    strip: [h(StepBar, { scale, steps: backdrop(run) }), h(FaultMarks, { scale, faults })],
  }));
  const isCut = examples.some(({ run }) => run.faults.length > MAX_FAULTS);
  return [
    {
      id: 'faults',
      title: 'Faults',
      note:
        `By time since the cluster was ready${repeats > 1 ? ', in the first run of each variant' : ''}.` +
        (isCut ? ` Only the first ${MAX_FAULTS} faults are listed.` : ''),
      legend: [
        { name: 'fault', colour: FAULT_COLOUR },
        ...withRing({ name: 'waiting for a replacement', colour: REPAIR_COLOUR }),
      ],
      table: { headings: ['Variant', 'Faults', 'First at', ...withRing('Replacements')], rows, scale },
      numbers: {
        headings: ['Variant', 'Fault', 'At', 'For'],
        rows: examples.flatMap(({ name, faults }) =>
          faults.slice(0, MAX_FAULTS).map(({ title, from, to }) => ({
            name,
            cells: [{ text: title }, valueCell(from, 'ms'), valueCell(to - from || undefined, 'ms')],
          })),
        ),
      },
    },
  ];
}

function backdrop({ durationMs = 0, redeployments }: RunRecord): Period[] {
  return [
    {
      from: 0,
      to: durationMs,
      title: `The run took ${formatMetric(durationMs, 'ms')}`,
      colour: 'var(--sunk)',
    },
    ...redeployments.slice(0, MAX_FAULTS).map(({ slot, atMs, detectMs, electMs, replaceMs = 0, joinMs }) => ({
      from: atMs,
      to: joinMs === undefined ? durationMs : atMs + detectMs + electMs + replaceMs + joinMs,
      title: `Replacement of ${slot}`,
      colour: REPAIR_COLOUR,
    })),
  ];
}
