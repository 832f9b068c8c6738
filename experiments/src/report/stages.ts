/** The stages of a rehearsal with their results, and the version of each node over time. */
import { prefixOf, type RunRecord, type StageRecord } from '@skep/contract';
import {
  drawRows,
  failuresOf,
  type NodeRow,
  nodeRowsOf,
  ROW_HEIGHT,
  topOfRow,
} from '@skep/contract/events/node-rows';
import { inOrderOfTime } from '@skep/contract/events/story';
import { Readings } from '@skep/contract/study/readings';
import { type ComponentChild, h } from 'preact';
import { describeStage } from '../statistics/changes.ts';
import { formatValue } from '../statistics/format.ts';
import type { StudyResults } from '../statistics/results.ts';
import { badge } from './badge.ts';
import { examplesOf, MAX_ROWS, RowsCanvas, WIDTH } from './node-timeline.ts';

interface Block {
  readonly fromMs: number;
  readonly untilMs: number;
  readonly title: string;
  /** The first of these that fits stands in the block. */
  readonly labels: readonly string[];
  readonly style: string;
}

const CHARACTER_WIDTH = 6.5;
const outcomeWords = { passed: 'passed', failed: 'failed', 'not-judged': 'has no result' };
const tinted = (colour: string, opacity: number) => `fill:var(--${colour});fill-opacity:${opacity}`;
const versionStyles = { old: tinted('v0', 0.2), new: tinted('new', 0.4) };
const stageStyles = {
  passed: tinted('honey', 0.4),
  failed: tinted('dead', 0.3),
  'not-judged': tinted('doubt', 0.2),
};

/** Shows the same runs as `NodeTimelines`. */
export function Stages(results: StudyResults): ComponentChild {
  return examplesOf(results).map(({ which, run, events }) => {
    const { stages = [] } = run;
    if (stages.length === 0) return null;
    const groups = new Set(stages.flatMap(({ slots }) => slots.map(prefixOf)));
    const nodes = nodeRowsOf(inOrderOfTime([...events()])).filter(({ slot }) => groups.has(prefixOf(slot)));
    const notes = [
      'Each stage starts with a rolling update, and lasts until the next stage.',
      'The picture shows which version each node ran, or tried to start.',
      nodes.length > MAX_ROWS && `Only ${MAX_ROWS} of ${nodes.length} nodes are shown.`,
    ];
    return h(
      'section',
      { class: 'stages' },
      h('h2', null, `Stages and versions${which}`),
      h('p', { class: 'note' }, notes.filter(Boolean).join(' ')),
      h('ul', null, stages.map(stageItem)),
      // An update begins with the last node of a group.
      nodes.length > 0 && drawVersions(run, nodes.slice(-MAX_ROWS)),
    );
  });
}

function stageItem(stage: StageRecord, at: number): ComponentChild {
  const { outcome, tookMs, detail } = stage;
  const time = tookMs === undefined ? '' : `, in ${formatValue(tookMs, 'ms')}`;
  return h(
    'li',
    null,
    badge(outcome === 'not-judged' ? 'inconclusive' : outcome, 16),
    h(
      'p',
      null,
      h('b', null, `Stage ${at + 1} ${outcomeWords[outcome]}:`),
      ` ${describeStage(stage)}${time}`,
      detail && h('small', null, detail),
    ),
  );
}

function stageBlocks({ stages = [] }: RunRecord): Block[] {
  return stages.flatMap((stage, at) => {
    if (stage.atMs === undefined) return [];
    const name = `stage ${at + 1}`;
    const result = `${name} ${outcomeWords[stage.outcome]}`;
    return {
      fromMs: stage.atMs,
      untilMs: stages[at + 1]?.atMs ?? Infinity,
      title: `${result}: ${describeStage(stage)}`,
      labels: [result, name, `${at + 1}`],
      style: `${stageStyles[stage.outcome]};stroke:var(--soft);stroke-width:.5`,
    };
  });
}

function versionBlocks({ versionChanges = [] }: RunRecord, { slot, outages }: NodeRow): Block[] {
  const changes = [{ atMs: 0, to: 'old' as const }, ...versionChanges.filter((each) => each.slot === slot)];
  const versions = changes.map(({ atMs, to }, at) => ({
    fromMs: atMs,
    untilMs: changes[at + 1]?.atMs ?? Infinity,
    title: `${slot}: ${to} version`,
    labels: [`${to} version`, to],
    style: versionStyles[to],
  }));
  // An update can add or remove a node. These blocks cover the versions while it does not exist.
  const absences = outages
    .filter(({ label }) => label === 'removed')
    .map((span) => ({
      ...span,
      title: `${slot}: not in the cluster`,
      labels: [],
      style: tinted('paper', 1),
    }));
  return [...versions, ...absences];
}

/** The time axis matches that of the timeline, because both come from `drawRows`. */
function drawVersions(run: RunRecord, nodes: readonly NodeRow[]): ComponentChild {
  const toMs = Math.max(1_000, run.durationMs ?? 0);
  const rows = ['', ...nodes.map(({ slot }) => slot)].map((slot) => ({ slot, outages: [], events: [] }));
  const [failure] = failuresOf(run.expectations, toMs);
  const frame = { rows, readings: new Readings(), failure, zeroMs: 0, fromMs: 0, toMs, width: WIDTH };
  const share = (ms: number) => Math.max(0, Math.min(1, ms / toMs));
  const percent = (part: number) => `${(100 * part).toFixed(2)}%`;
  const draw = ({ fromMs, untilMs, title, labels, style }: Block, y: number) => {
    const x = percent(share(fromMs));
    const length = share(untilMs) - share(fromMs);
    if (length <= 0) return null;
    const label = labels.find((each) => (each.length + 1) * CHARACTER_WIDTH <= length * WIDTH);
    return [
      h(
        'rect',
        { x, y: y + 1, width: percent(length), height: ROW_HEIGHT - 2, style },
        h('title', null, title),
      ),
      label && h('text', { x, y: y + 15, dx: 6, style: 'fill:var(--ink)' }, label),
    ];
  };
  const blocks = [stageBlocks(run), ...nodes.map((node) => versionBlocks(run, node))];
  return h(
    RowsCanvas,
    { rows, label: 'The version of each node' },
    drawRows<ComponentChild>(h, frame),
    blocks.map((row, place) => row.map((block) => draw(block, topOfRow(place, 0)))),
  );
}
