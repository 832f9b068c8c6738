/** The operations of a workload, as thin lanes below the row of each node. */
import type { HistoryEntry } from '@skep/contract/study/history';
import { type ComponentChild, h } from 'preact';

/** Later looks cover earlier ones, so the red ones come last. */
const looks = {
  'acknowledged add': { lane: 0, colour: 'v5' },
  'add with unknown result': { lane: 1, colour: 'v1' },
  'failed read': { lane: 2, colour: 'faint' },
  read: { lane: 2, colour: 'v4' },
  'add that some nodes lack': { lane: 0, colour: 'doubt' },
  'lost add': { lane: 0, colour: 'dead' },
  'stale read': { lane: 2, colour: 'dead' },
} as const;
type Look = keyof typeof looks;
const markedLooks = { lost: 'lost add', missing: 'add that some nodes lack', stale: 'stale read' } as const;
const lookNames = Object.keys(looks) as Look[];

/** All operations in a column of about two pixels share one mark, so a long run needs no larger page. */
const COLUMNS = 480;
const LANE_HEIGHT = 6;
export const LANES_HEIGHT = 3 * LANE_HEIGHT + 4;

/** For each look, a 1 in each column that has such an operation. */
type Columns = Map<Look, Uint8Array>;

function lookOf({ kind, code, mark }: Exclude<HistoryEntry, { kind: 'stop' }>): Look {
  if (mark !== undefined) return markedLooks[mark];
  if (kind === 'read') return code === 0 ? 'read' : 'failed read';
  return code === 0 ? 'acknowledged add' : 'add with unknown result';
}

export function columnsBySlot(history: Iterable<HistoryEntry>, toMs: number): Map<string, Columns> {
  const columnAt = (ms: number) => Math.max(0, Math.min(COLUMNS - 1, Math.floor((COLUMNS * ms) / toMs)));
  const bySlot = new Map<string, Columns>();
  for (const entry of history) {
    // An operation from before the timeline matters only if it has a mark.
    if (entry.kind === 'stop' || (entry.endedMs < 0 && entry.mark === undefined)) continue;
    const look = lookOf(entry);
    const columns: Columns = bySlot.get(entry.slot) ?? new Map();
    const filled = columns.get(look) ?? new Uint8Array(COLUMNS);
    filled.fill(1, columnAt(entry.beganMs), columnAt(entry.endedMs) + 1);
    columns.set(look, filled);
    bySlot.set(entry.slot, columns);
  }
  return bySlot;
}

export function drawOperations(columns: Columns | undefined, y: number): ComponentChild {
  const paths = lookNames.map((look) => {
    const filled = columns?.get(look);
    if (filled === undefined) return null;
    const { lane, colour } = looks[look];
    const stretches = [...filled.join('').matchAll(/1+/g)];
    const d = stretches
      .map((ones) => `M${ones.index} ${(lane + 0.5) * LANE_HEIGHT}h${ones[0].length}`)
      .join('');
    const style = `stroke:var(--${colour});stroke-width:${LANE_HEIGHT - 1}`;
    return h('path', { d, style }, h('title', null, look));
  });
  const viewBox = `0 0 ${COLUMNS} ${LANES_HEIGHT}`;
  return h('svg', { y, width: '100%', height: LANES_HEIGHT, viewBox, preserveAspectRatio: 'none' }, paths);
}

/** Names the looks that occur, from the top lane to the bottom one. */
export function operationsLegend(bySlot: ReadonlyMap<string, Columns>): ComponentChild {
  const used = lookNames.filter((look) => [...bySlot.values()].some((columns) => columns.has(look)));
  used.sort((one, other) => looks[one].lane - looks[other].lane);
  const entries = used.map((look) => [
    h('span', { style: `color:var(--${looks[look].colour});margin-left:8px` }, ' ■\u00a0'),
    look,
  ]);
  return (
    entries.length > 0 && h('p', { class: 'note' }, 'Below each node are its adds, then its reads:', entries)
  );
}
