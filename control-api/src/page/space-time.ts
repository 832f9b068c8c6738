/**
 * Draws a cluster's merged log as a space-time diagram (Lamport 1978, figure 1). Time runs downward. Each
 * node is a line and each event is a dot. An arrow links an event to its known effect on another node.
 *
 * The SVG is self-contained and follows the viewer's light or dark theme. All text from machines is escaped.
 */
import {
  type ClusterEvent,
  CONTROL_API_NODE,
  causesOf,
  mergedOrder,
  originOf,
  traitsOf,
} from '@skep/contract';
import { type Change, type Life, storyOf } from '@skep/contract/events/story';

type Subject = 'membership' | 'death' | 'leadership' | 'redeployment' | 'other';

const subjects: readonly (readonly [Subject, RegExp])[] = [
  ['death', /^(member-dead|node-dead|generation-over)$/],
  ['membership', /^(member|node|configuration|ring|slot)-/],
  ['leadership', /^(agent-)?(election|elected|vote|leader|lease)/],
  ['redeployment', /^(redeployment|generation)-/],
];

/** The style of a slot's line in each life. A slot without a running machine has no line. */
const lineStyles: Partial<Record<Life, string>> = {
  starting: 'starting',
  joining: 'alive',
  serving: 'alive',
  ending: 'fenced',
};

const ROW_HEIGHT = 20;
const HEAD_HEIGHT = 150;
const TIME_X = 16;
const STAMP_X = 150;
const FIRST_LANE_X = 180;
const TEXT_WIDTH = 660;
const MAX_TEXT_LENGTH = 100;
const MAX_TOOLTIP_LENGTH = 600;
/** Arrows that span more rows than this are drawn faintly. */
const NEAR_ROWS = 40;

const STYLE = `
svg{--ink:#1c1917;--soft:#78716c;--line:#d6d3d1;--page:#fafaf9;--membership:#2563eb;--death:#b91c1c;--leadership:#b45309;--redeployment:#15803d;--other:#78716c}
@media (prefers-color-scheme:dark){svg{--ink:#f5f5f4;--soft:#a8a29e;--line:#44403c;--page:#171412;--membership:#60a5fa;--death:#f87171;--leadership:#f59e0b;--redeployment:#4ade80;--other:#a8a29e}}
text{font:12px system-ui,sans-serif;fill:var(--ink)}.soft{fill:var(--soft)}.count{font-variant-numeric:tabular-nums;text-anchor:end}.title{font-size:16px;font-weight:600}
.page{fill:var(--page)}.guide{stroke:var(--line);stroke-width:1}.band{fill:var(--ink);opacity:.03}
.alive{stroke:var(--ink);stroke-width:3}.starting{stroke:var(--ink);stroke-width:2;stroke-dasharray:2 4}.fenced{stroke:var(--death);stroke-width:3;stroke-dasharray:7 4}
.about{fill:var(--page);stroke:var(--soft)}.arrow{fill:none;stroke-width:1.5;opacity:.75}.far{opacity:.35}
.membership{--is:var(--membership)}.death{--is:var(--death)}.leadership{--is:var(--leadership)}.redeployment{--is:var(--redeployment)}.other{--is:var(--other)}
circle.dot,.head{fill:var(--is)}.arrow{stroke:var(--is)}tspan.kind{fill:var(--is);font-weight:600}`;

/**
 * Drops the events from the creation of the cluster until its nodes serve and it has a leader. Keeps them if
 * something failed in that time, or if nothing has happened since.
 */
export function withoutStartup(events: readonly ClusterEvent[]): readonly ClusterEvent[] {
  const [created] = events;
  if (created?.kind !== 'cluster-created') return events;
  const { bootstrap, index = 0, peers } = created.data;
  const lastServing = events.filter(({ kind }) => kind === 'node-serving')[bootstrap + index + peers - 1];
  if (lastServing === undefined) return events;
  // Nodes report the first election late, so its events can follow the last `node-serving`.
  const isAboutFirstLeader = (event: ClusterEvent) =>
    event.kind === 'configuration-adopted' || ('term' in event.data && event.data.term <= firstTerm);
  const firstTerm = events.find((event) => event.kind === 'lease-granted')?.data.term ?? 0;
  const first = events.findIndex(
    (event) =>
      subjectOf(event) === 'death' ||
      (event.generation ?? 1) > 1 ||
      (event.sequence > lastServing.sequence && !isAboutFirstLeader(event)),
  );
  return (events[first]?.sequence ?? 0) > lastServing.sequence ? events.slice(first) : events;
}

/** Draws a cluster's events, which can be in any order. `note` is the subtitle. */
export function spaceTimeDiagram(events: readonly ClusterEvent[], cluster: string, note = ''): string {
  const ordered = mergedOrder(events);
  const lanes = lanesOf(ordered);
  const laneWidth = lanes.length > 12 ? 30 : 44;
  const laneX = (lane: string) => FIRST_LANE_X + 24 + lanes.indexOf(lane) * laneWidth;
  const rowY = (row: number) => HEAD_HEIGHT + (row + 1) * ROW_HEIGHT;
  const textX = FIRST_LANE_X + 24 + lanes.length * laneWidth;
  const width = textX + TEXT_WIDTH;
  const height = rowY(ordered.length) + ROW_HEIGHT;
  const placeOf = (row: number) => ({ x: laneX(laneOf(ordered[row]!)), y: rowY(row) });

  const parts: string[] = [
    `<rect class="page" width="${width}" height="${height}"/>`,
    `<text class="title" x="${TIME_X}" y="28">${escaped(cluster)}: what happened where</text>`,
    `<text class="soft" x="${TIME_X}" y="46">${escaped(note)}</text>`,
    ...legend(lanes.some((lane) => traitsOf(lane).hasEngine)),
    `<text class="soft" x="${TIME_X}" y="${HEAD_HEIGHT}">time (UTC)</text>`,
    `<text class="soft count" x="${STAMP_X}" y="${HEAD_HEIGHT}">stamp</text>`,
  ];
  for (let row = 0; row < ordered.length; row += 2) {
    parts.push(
      `<rect class="band" x="0" y="${rowY(row) - ROW_HEIGHT / 2}" width="${width}" height="${ROW_HEIGHT}"/>`,
    );
  }
  // The row serves as the time. The ring's suspicions are left out, because they need real times.
  const { lives } = storyOf(
    ordered.flatMap((event, row) => (originOf(event) === CONTROL_API_NODE ? { ...event, atMs: row } : [])),
  );
  for (const lane of lanes) {
    const x = laneX(lane);
    const y = HEAD_HEIGHT;
    parts.push(
      `<text transform="translate(${x} ${y - 4}) rotate(-50)">${escaped(lane)}</text>`,
      vertical('guide', x, rowY(-0.6), rowY(ordered.length - 0.4)),
      ...lifeLines(lives.get(lane) ?? [], x, rowY, ordered.length),
    );
  }
  for (const { from, to } of causesOf(ordered)) {
    // Skip arrows from joins: the machine's line already shows when it joined.
    if (ordered[from]!.kind === 'node-joined') continue;
    const [cause, effect] = [placeOf(from), placeOf(to)];
    if (cause.x === effect.x) continue;
    parts.push(arrow(cause, effect, `${subjectOf(ordered[to]!)}${to - from > NEAR_ROWS ? ' far' : ''}`));
  }
  ordered.forEach((event, row) => {
    const { x, y } = placeOf(row);
    if (event.slot !== undefined && originOf(event) === CONTROL_API_NODE) {
      parts.push(`<circle class="about" cx="${laneX(event.slot)}" cy="${y}" r="3.5"/>`);
    }
    parts.push(
      `<g class="${subjectOf(event)}"><title>${escaped(shortened(described(event), MAX_TOOLTIP_LENGTH))}</title>`,
      `<circle class="dot" cx="${x}" cy="${y}" r="5"/>`,
      `<text class="soft" x="${TIME_X}" y="${y + 4}">${timeOf(event)}</text>`,
      `<text class="soft count" x="${STAMP_X}" y="${y + 4}">${event.lamport}</text>`,
      rowText(event, textX, y + 4),
      '</g>',
    );
  });
  const size = `width="${width}" height="${height}" viewBox="0 0 ${width} ${height}"`;
  return `<svg xmlns="http://www.w3.org/2000/svg" ${size} role="img"><title>${escaped(cluster)}: space-time diagram</title><style>${STYLE}</style>\n${parts.join('\n')}\n</svg>\n`;
}

/** The diagram's columns: the control API, then the slots by role and number. */
function lanesOf(events: readonly ClusterEvent[]): string[] {
  const slots = new Set(events.flatMap(({ slot }) => slot ?? []));
  return [CONTROL_API_NODE, ...[...slots].sort(new Intl.Collator('en', { numeric: true }).compare)];
}

function subjectOf({ kind }: ClusterEvent): Subject {
  return subjects.find(([, pattern]) => pattern.test(kind))?.[0] ?? 'other';
}

function laneOf(event: ClusterEvent): string {
  return originOf(event) === CONTROL_API_NODE ? CONTROL_API_NODE : event.slot!;
}

/** Draws two rows at the top that explain the dot colours and the line styles. */
function legend(hasEngine: boolean): string[] {
  const ofRing: Subject[] = hasEngine ? ['leadership', 'redeployment'] : [];
  const lines: readonly (readonly [string, string])[] = [
    ['alive', 'alive'],
    ['starting', 'starting'],
    ['fenced', 'replaced, not gone yet'],
  ];
  const parts: string[] = [];
  let x = TIME_X + 330;
  const label = (text: string, y: number) => {
    parts.push(`<text x="${x}" y="${y}">${text}</text>`);
    x += 24 + text.length * 6.5;
  };
  for (const subject of ['membership', 'death', ...ofRing, 'other']) {
    parts.push(`<g class="${subject}"><circle class="dot" cx="${x}" cy="24" r="5"/></g>`);
    x += 10;
    label(subject, 28);
  }
  x = TIME_X + 330;
  for (const [phase, text] of lines) {
    parts.push(`<line class="${phase}" x1="${x - 5}" y1="42" x2="${x + 23}" y2="42"/>`);
    x += 30;
    label(text, 46);
  }
  parts.push(arrow({ x: x - 10, y: 42 }, { x: x + 28, y: 42 }, 'leadership'));
  x += 34;
  label('caused', 46);
  parts.push(`<circle class="about" cx="${x}" cy="42" r="3.5"/>`);
  x += 10;
  label('reported by the control API', 46);
  return parts;
}

function vertical(className: string, x: number, y1: number, y2: number): string {
  return `<line class="${className}" x1="${x}" y1="${y1}" x2="${x}" y2="${y2}"/>`;
}

/** Draws the line of one lane. The `atMs` of a change is its row. */
function lifeLines(
  changes: readonly Change[],
  x: number,
  rowY: (row: number) => number,
  rows: number,
): string[] {
  // Unless the log shows its start, a machine was already running.
  const isNew = ['starting', 'failed', 'joining'].includes(changes[0]?.life ?? '');
  const all = isNew ? changes : [{ atMs: -0.6, life: 'serving' } as const, ...changes];
  return all.flatMap(({ atMs, life }, index) => {
    const style = lineStyles[life];
    return style ? vertical(style, x, rowY(atMs), rowY(all[index + 1]?.atMs ?? rows - 0.4)) : [];
  });
}

interface Point {
  readonly x: number;
  readonly y: number;
}

/** Draws an arrow between two dots, leaving a gap at each end. */
function arrow(cause: Point, effect: Point, className: string): string {
  const length = Math.sqrt((effect.x - cause.x) ** 2 + (effect.y - cause.y) ** 2);
  const [ux, uy] = [(effect.x - cause.x) / length, (effect.y - cause.y) / length];
  const at = (along: number, aside = 0) =>
    `${round(cause.x + ux * along - uy * aside)} ${round(cause.y + uy * along + ux * aside)}`;
  const tip = length - 6;
  return `<g class="${className}"><path class="arrow" d="M${at(6)}L${at(tip - 5)}"/><path class="head" d="M${at(tip)}L${at(tip - 8, 3.5)}L${at(tip - 8, -3.5)}Z"/></g>`;
}

const round = (value: number) => Math.round(value * 10) / 10;

function timeOf({ happenedAtMs, atMs }: ClusterEvent): string {
  return new Date(happenedAtMs ?? atMs).toISOString().slice(11, 23);
}

/** Returns the label of the machine that the event concerns. */
function machineOf({ slot, generation }: ClusterEvent): string {
  return slot === undefined ? '' : `${slot}@${generation} `;
}

function dataOf({ data }: ClusterEvent): string {
  return Object.entries(data)
    .map(([key, value]) => `${key} ${value}`)
    .join(', ');
}

function described(event: ClusterEvent): string {
  return `${timeOf(event)}, stamp ${event.lamport}, reported by ${originOf(event)}\n${machineOf(event)}${event.kind} ${dataOf(event)}`;
}

function rowText(event: ClusterEvent, x: number, y: number): string {
  const [machine, data] = [machineOf(event), dataOf(event)];
  const room = MAX_TEXT_LENGTH - machine.length - event.kind.length;
  const shown = shortened(data, room);
  return `<text x="${x}" y="${y}">${escaped(machine)}<tspan class="kind">${escaped(event.kind)}</tspan> <tspan class="soft">${escaped(shown)}</tspan></text>`;
}

function shortened(text: string, maxLength: number): string {
  return text.length > maxLength ? `${text.slice(0, Math.max(0, maxLength - 1))}…` : text;
}

const entities: Readonly<Record<string, string>> = { '&': '&amp;', '<': '&lt;', '>': '&gt;', '"': '&quot;' };

/**
 * Escapes text for XML. Also replaces control characters, which XML forbids, and text direction overrides.
 */
function escaped(text: string): string {
  return text.replace(/(?!\n)\p{C}/gu, '\ufffd').replace(/[&<>"]/g, (char) => entities[char]!);
}
