/** The operations of a workload, as thin lanes below the row of each node. */
import type { HistoryEntry } from '@skep/contract/study/history';
import { type ComponentChild, h } from 'preact';
import type { Add, Read } from '../evidence/workload/checks.ts';

/** Later looks cover earlier ones, so those that can fail a run come last. */
const looks = {
  'acknowledged add': { lane: 0, colour: 'v5' },
  'add with unknown result': { lane: 1, colour: 'v1' },
  'read without an answer': { lane: 2, colour: 'v1' },
  'failed read': { lane: 2, colour: 'faint' },
  read: { lane: 2, colour: 'v4' },
  'add that some nodes lack': { lane: 0, colour: 'doubt' },
  'lost add': { lane: 0, colour: 'ink' },
  'stale read': { lane: 2, colour: 'doubt' },
} as const;
type Look = keyof typeof looks;
const markedLooks = { lost: 'lost add', missing: 'add that some nodes lack', stale: 'stale read' } as const;
const lookNames = Object.keys(looks) as Look[];

/** The checks that each look can fail. It is red only in a run in which one of them failed. */
const checksOf: Partial<Record<Look, readonly string[]>> = {
  'add that some nodes lack': ['converges', 'durable'],
  'lost add': ['durable'],
  'stale read': ['linearizable'],
};
const isBlamed = (look: Look, failed: readonly string[]) =>
  checksOf[look]?.some((check) => failed.includes(check));
const colourOf = (look: Look, failed: readonly string[]) =>
  `var(--${isBlamed(look, failed) ? 'dead' : looks[look].colour})`;

/** All operations in a column of about two pixels share one mark, so a long run needs no larger page. */
const COLUMNS = 480;
const LANE_HEIGHT = 6;
export const LANES_HEIGHT = 3 * LANE_HEIGHT + 4;

/** Operations that overlap in the picture. They cover the columns from `from` to just before `until`. */
interface Mark {
  readonly first: Add | Read;
  readonly from: number;
  until: number;
  count: number;
}
/** For each look, a sparse list with the operations that begin in each column. */
type Columns = Map<Look, Mark[]>;

function lookOf({ kind, code, mark }: Exclude<HistoryEntry, { kind: 'stop' }>): Look {
  if (mark !== undefined) return markedLooks[mark];
  if (kind === 'read' && code === null) return 'read without an answer';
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
    const marks = columns.get(look) ?? [];
    const from = columnAt(entry.beganMs);
    marks[from] ??= { first: entry, from, until: from, count: 0 };
    extend(marks[from], columnAt(entry.endedMs) + 1, 1);
    columns.set(look, marks);
    bySlot.set(entry.slot, columns);
  }
  return bySlot;
}

function extend(mark: Mark, until: number, count: number): void {
  mark.until = Math.max(mark.until, until);
  mark.count += count;
}

/** Joins the marks that touch each other. */
function joinMarks(marks: readonly Mark[]): Mark[] {
  const joined: Mark[] = [];
  for (const mark of Object.values(marks)) {
    const last = joined.at(-1);
    if (last !== undefined && mark.from <= last.until) extend(last, mark.until, mark.count);
    else joined.push({ ...mark });
  }
  return joined;
}

/** For example "lost add: v17 on store-1, 2.104 to 2.110 s, and 3 more after it". */
function titleOf(look: Look, { first, count }: Mark): string {
  const value = first.kind === 'add' ? `: ${first.value}` : '';
  const times = [first.beganMs, first.endedMs].map((ms) => (ms / 1_000).toFixed(3)).join(' to ');
  const more = count > 1 ? `, and ${count - 1} more after it` : '';
  return `${look}${value} on ${first.slot}, ${times} s${more}`;
}

/** Draws the lanes of one node. `failed` has the names of the run's failed checks. */
export function drawOperations(
  columns: Columns | undefined,
  y: number,
  failed: readonly string[],
): ComponentChild {
  const paths = lookNames.map((look) => {
    const marks = joinMarks(columns?.get(look) ?? []).map((mark) => {
      const d = `M${mark.from} ${(looks[look].lane + 0.5) * LANE_HEIGHT}h${mark.until - mark.from}`;
      return h('path', { d }, h('title', null, titleOf(look, mark)));
    });
    const height = isBlamed(look, failed) ? 2 * LANE_HEIGHT : LANE_HEIGHT - 1;
    const style = `stroke:${colourOf(look, failed)};stroke-width:${height}`;
    return marks.length > 0 && h('g', { class: 'operations', style }, marks);
  });
  const viewBox = `0 0 ${COLUMNS} ${LANES_HEIGHT}`;
  return h('svg', { y, width: '100%', height: LANES_HEIGHT, viewBox, preserveAspectRatio: 'none' }, paths);
}

/** Names the looks that occur, from the top lane to the bottom one. */
export function operationsLegend(
  bySlot: ReadonlyMap<string, Columns>,
  failed: readonly string[],
): ComponentChild {
  const used = lookNames.filter((look) => [...bySlot.values()].some((columns) => columns.has(look)));
  used.sort((one, other) => looks[one].lane - looks[other].lane);
  const entries = used.map((look) => [
    h('span', { style: `color:${colourOf(look, failed)};margin-left:8px` }, ' ■\u00a0'),
    look,
  ]);
  return (
    entries.length > 0 && h('p', { class: 'note' }, 'Below each node are its adds, then its reads:', entries)
  );
}
