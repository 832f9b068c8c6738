/** The timeline at the top of a report on programs, with one row per node. */
import {
  bandColour,
  drawRows,
  failuresOf,
  flagsOf,
  heightOfRows,
  NAME_WIDTH,
  nodeRowsOf,
  ROW_HEIGHT,
  topOfRow,
} from '@skep/contract/events/node-rows';
import { inOrderOfTime } from '@skep/contract/events/story';
import { Readings } from '@skep/contract/study/readings';
import { type ComponentChild, h } from 'preact';
import type { StudyResults } from '../study/results.ts';
import { columnsBySlot, drawOperations, LANES_HEIGHT, operationsLegend } from './operation-marks.ts';

const MAX_TIMELINES = 3;
const MAX_ROWS = 60;
/** A narrower page scrolls, because the words in the rows are cut for this width. */
const WIDTH = 960;

/** Shows one run of each of the first variants. Failed runs come first. */
export function NodeTimelines({ variants, repeats }: StudyResults): ComponentChild {
  const examples = variants.flatMap(({ name, example }) => (example?.run.logs ? { name, ...example } : []));
  examples.sort(
    (one, other) => Number(other.run.verdict === 'failed') - Number(one.run.verdict === 'failed'),
  );
  return examples.slice(0, MAX_TIMELINES).map(({ name, run, samples, events, history }) => {
    const all = nodeRowsOf(inOrderOfTime([...events()]));
    if (all.length === 0) return null;
    const readings = new Readings();
    for (const { slot, atMs, metrics } of samples()) readings.add(slot, atMs, metrics);
    const toMs = Math.max(1_000, run.durationMs ?? 0);
    const [failure] = failuresOf(run.expectations, toMs);
    const rows = all.filter(({ slot }, place) => place < MAX_ROWS || slot === failure?.slot);
    const operations = columnsBySlot(history?.() ?? [], toMs);
    const gap = operations.size > 0 ? LANES_HEIGHT : 0;
    const lanes = rows.map(({ slot }, place) =>
      drawOperations(operations.get(slot), topOfRow(place, gap) + ROW_HEIGHT),
    );
    const picture = drawRows<ComponentChild>(h, {
      rows,
      readings,
      failure,
      zeroMs: 0,
      fromMs: 0,
      toMs,
      width: WIDTH,
      gap,
    });
    const which = variants.length * repeats > 1 ? `: ${name}, seed ${run.seed}` : '';
    const rest = all.length > rows.length ? ` ${all.length - rows.length} more nodes are not shown.` : '';
    const legend = flagsOf(readings).map((flag, place) => [
      h('span', { style: `color:var(--${bandColour(place)});opacity:.6;margin-left:8px` }, ' ■\u00a0'),
      flag,
    ]);
    const style = `width:calc(100% - ${NAME_WIDTH + 8}px);min-width:${WIDTH}px;margin:8px 0 0 ${NAME_WIDTH}px`;
    return h(
      'section',
      null,
      h('h2', null, `What each node did${which}`),
      h(
        'p',
        { class: 'note' },
        `A mark is an event of the program.${rest}`,
        legend.length > 0 && [' A band shows that a metric is 1:', legend],
      ),
      operationsLegend(operations),
      h(
        'div',
        { class: 'scroll', tabindex: 0 },
        h(
          'svg',
          { height: heightOfRows(rows, gap), style, role: 'img', 'aria-label': 'A row for each node' },
          gap > 0 && lanes,
          picture,
        ),
      ),
    );
  });
}
