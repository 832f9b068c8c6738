/** The timeline in a report on programs, with one row per node. */
import { bundleLog } from '@skep/contract';
import {
  bandColour,
  drawRows,
  failuresOf,
  flagsOf,
  heightOfRows,
  type NodeRow,
  nameWidthOf,
  nodeRowsOf,
  ROW_HEIGHT,
  topOfRow,
} from '@skep/contract/events/node-rows';
import { inOrderOfTime } from '@skep/contract/events/story';
import { Readings } from '@skep/contract/study/readings';
import { type ComponentChild, h, type RenderableProps } from 'preact';
import type { StudyResults } from '../statistics/results.ts';
import { columnsBySlot, drawOperations, LANES_HEIGHT, operationsLegend } from './operation-marks.ts';

const MAX_TIMELINES = 3;
export const MAX_ROWS = 30;
/** A cluster up to this size also has rows for the nodes to which nothing happened. */
const FEW_NODES = 12;
/** A narrower page scrolls, because the words in the rows are cut for this width. */
export const WIDTH = 960;

/** One run of each of the first variants. Failed runs come first. `which` names the run at the end of a heading. */
export function examplesOf({ variants, repeats }: StudyResults) {
  const examples = variants.flatMap(({ name, example }) => (example?.run.logs ? { name, ...example } : []));
  examples.sort(
    (one, other) => Number(other.run.verdict === 'failed') - Number(one.run.verdict === 'failed'),
  );
  return examples.slice(0, MAX_TIMELINES).map((example) => ({
    ...example,
    which: variants.length * repeats > 1 ? `: ${example.name}, seed ${example.run.seed}` : '',
  }));
}

/** The SVG element for `drawRows`. */
export function RowsCanvas({
  rows,
  gap,
  label,
  children,
}: RenderableProps<{ rows: readonly NodeRow[]; gap?: number; label: string }>): ComponentChild {
  const [height, margin] = [heightOfRows(rows, gap), nameWidthOf(rows)];
  const style = `width:calc(100% - ${margin + 8}px);min-width:${WIDTH}px;margin:8px 0 0 ${margin}px`;
  const svg = h('svg', { height, style, role: 'group', 'aria-label': label }, children);
  return h('div', { class: 'scroll', tabindex: 0 }, svg);
}

export function NodeTimelines(results: StudyResults): ComponentChild {
  return examplesOf(results).map(({ which, run, samples, events, history, folder = '.' }) => {
    const all = nodeRowsOf(inOrderOfTime([...events()]));
    const readings = new Readings();
    for (const { slot, atMs, metrics } of samples()) readings.add(slot, atMs, metrics);
    const toMs = Math.max(1_000, run.durationMs ?? 0);
    const failures = failuresOf(run.expectations, toMs);
    const [failure] = failures;
    const failed = failures.map(({ expectation }) => expectation);
    const operations = columnsBySlot(history?.() ?? [], toMs);
    const flags = flagsOf(readings);
    const isEventful = ({ slot, outages, events }: NodeRow) =>
      slot === failure?.slot ||
      operations.has(slot) ||
      outages.some(({ fromMs, untilMs }) => untilMs > 0 && fromMs < toMs) ||
      events.some(({ atMs }) => atMs >= 0 && atMs <= toMs) ||
      flags.some((flag) =>
        readings.lines
          .get(flag)!
          .get(slot)
          ?.some(([, value]) => value === 1),
      );
    const wanted = all.length <= FEW_NODES ? all : all.filter(isEventful);
    const rows = wanted.filter(({ slot }, place) => place < MAX_ROWS || slot === failure?.slot);
    if (rows.length === 0) return null;
    const gap = operations.size > 0 ? LANES_HEIGHT : 0;
    const lanes = rows.map(({ slot }, place) =>
      drawOperations(operations.get(slot), topOfRow(place, gap) + ROW_HEIGHT, failed),
    );
    const bundle = folder.split('/').map(encodeURIComponent).join('/');
    const links = new Map(run.logs!.map((slot) => [slot, `${bundle}/${bundleLog(slot)}`]));
    const picture = drawRows<ComponentChild>(h, {
      rows,
      readings,
      failure,
      zeroMs: 0,
      fromMs: 0,
      toMs,
      width: WIDTH,
      gap,
      // In a report, red is only for the failure.
      red: 'ink',
      links,
    });
    const notes = [
      'A mark in a row is an event of the program, or a short fault. Point at any mark for details. In the saved report, a name opens its log.',
      all.length > wanted.length &&
        `Nothing happened to ${all.length - wanted.length} of the ${all.length} nodes.`,
      wanted.length > rows.length && `Only ${rows.length} of ${wanted.length} rows are shown.`,
    ];
    const legend = flags.map((flag, place) => [
      h('span', { style: `color:var(--${bandColour(place)});opacity:.6;margin-left:8px` }, ' ■\u00a0'),
      flag,
    ]);
    return h(
      'section',
      null,
      h('h2', null, `What each node did${which}`),
      h(
        'p',
        { class: 'note' },
        notes.filter(Boolean).join(' '),
        legend.length > 0 && [' A band shows that a metric is 1:', legend],
      ),
      operationsLegend(operations, failed),
      h(RowsCanvas, { rows, gap, label: 'A row for each node' }, gap > 0 && lanes, picture),
    );
  });
}
