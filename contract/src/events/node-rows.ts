/**
 * The timeline of a cluster of programs, with one row per node. The dashboard and the report draw the same shapes.
 * It imports no schemas, which keeps zod out of the dashboard.
 */

import { type StatusName, statuses } from '../cluster/node-status.ts';
import { runsProgram } from '../cluster/roles.ts';
import { faultWords, stateDuring } from '../faults/kinds.ts';
import type { ExpectationOutcome } from '../study/bundle.ts';
import { unitOf } from '../study/metric-format.ts';
import { type Readings, roundStep } from '../study/readings.ts';
import { type Statuses, statusesOf } from './node-statuses.ts';
import { type FaultSpan, type StoryEvent, storyOf } from './story.ts';

interface Span<Label = string> {
  readonly label: Label;
  /** Shown in place of the label. */
  readonly words?: string | undefined;
  readonly fromMs: number;
  readonly untilMs: number;
}

export interface NodeRow {
  readonly slot: string;
  /** The times in which it did not serve, and then those in which it served despite a slow network. */
  readonly outages: Span<StatusName>[];
  readonly events: { readonly atMs: number; readonly text: string }[];
}

/** `events` must be in order of time. A caller that has their story and statuses passes them on. */
export function nodeRowsOf(
  events: readonly StoryEvent[],
  story = storyOf(events),
  all: Statuses = statusesOf(events, story),
): NodeRow[] {
  const slots = [...all.keys()]
    .filter(runsProgram)
    .sort((a, b) => a.localeCompare(b, 'en', { numeric: true }));
  const rows = new Map<string, NodeRow>();
  for (const slot of slots) {
    const changes = [{ state: 'removed', atMs: -Infinity } as const, ...all.get(slot)!].filter(
      ({ state }, at, list) => state !== list[at - 1]?.state,
    );
    const outages = changes
      .map(({ state, atMs }, at) => ({
        label: state,
        words: state === 'cut' ? cutWords(story.faults, slot, atMs) : undefined,
        fromMs: atMs,
        untilMs: changes[at + 1]?.atMs ?? Infinity,
      }))
      .filter(({ label }) => label !== 'serving');
    rows.set(slot, { slot, outages, events: [] });
  }
  for (const event of events) {
    const text = markOf(event, story.faults);
    if (text !== undefined) rows.get(event.slot ?? '')?.events.push({ atMs: event.atMs, text });
  }
  for (const fault of story.faults.filter((each) => stateDuring(each) === 'slowed down'))
    for (const slot of fault.slots)
      rows.get(slot)?.outages.push({
        label: 'serving',
        words: faultWords(fault),
        fromMs: fault.fromMs,
        untilMs: fault.untilMs,
      });
  return [...rows.values()];
}

function cutWords(faults: readonly FaultSpan[], slot: string, atMs: number): string | undefined {
  const cut = faults.findLast(
    (fault) => fault.fromMs <= atMs && stateDuring(fault) === 'cut off' && fault.slots.includes(slot),
  );
  return cut && faultWords(cut);
}

/** The text of an event that gets a mark in its node's row. A reset or a custom fault gives its node no state. */
function markOf({ kind, data }: StoryEvent, faults: readonly FaultSpan[]): string | undefined {
  if (kind === 'program-event') return data.message;
  if (kind === 'power-cut') return 'power cut';
  if (kind === 'node-moved') return `moved to ${data.address}`;
  if (kind !== 'fault-started' || data.problem !== undefined) return undefined;
  const fault = faults.find(({ id }) => id === data.fault);
  return fault && faultWords(fault);
}

/** The metrics that have been 1, and never anything but 0 or 1. A quantity with a unit, such as a share, is no flag. */
export function flagsOf({ lines }: Readings): string[] {
  return [...lines].flatMap(([name, bySlot]) => {
    if (unitOf(name) !== 'count') return [];
    const values = new Set([...bySlot.values()].flatMap((points) => points.map(([, value = 0]) => value)));
    return values.has(1) && [...values].every((value) => value === 0 || value === 1) ? name : [];
  });
}

const bandColours = ['honey', 'v5', 'v4', 'v3', 'doubt', 'v0'];

/** The palette's colour for a band, by the place of its metric in `flagsOf`. */
export const bandColour = (place: number): string => bandColours[place % bandColours.length]!;

/**
 * The failed expectations, earliest first. One that names no time fails at `endMs`. If none has failed, these are the failures for which the
 * program is not to blame, so that an inconclusive run shows the same evidence.
 */
export function failuresOf(outcomes: readonly ExpectationOutcome[], endMs: number) {
  const failed = outcomes.filter(({ outcome }) => outcome === 'failed');
  return (failed.length > 0 ? failed : outcomes.filter(({ causedBy }) => causedBy !== undefined))
    .map((each) => ({
      ...each,
      slot: each.violation?.slot,
      atMs: Math.min(endMs, each.violation?.atMs ?? endMs),
    }))
    .sort((one, other) => one.atMs - other.atMs);
}

export interface RowsPicture {
  readonly rows: readonly NodeRow[];
  readonly readings: Readings;
  readonly failure: ReturnType<typeof failuresOf>[number] | undefined;
  /** The time that the axis calls 0. */
  readonly zeroMs: number;
  readonly fromMs: number;
  readonly toMs: number;
  /** The approximate width in pixels. It decides which words fit. */
  readonly width: number;
  /** Free pixels below each row, for the caller's own marks. */
  readonly gap?: number;
  /** Takes the place of red in the rows. */
  readonly red?: string;
  /** The address to which the name of a node links, by slot. */
  readonly links?: ReadonlyMap<string, string>;
}

export const ROW_HEIGHT = 22;
const MIN_NAME_WIDTH = 78;
export const AXIS_HEIGHT = 16;
const CHARACTER_WIDTH = 6;
const MAX_EVENTS_PER_ROW = 100;

/** The names of the nodes stand left of the SVG element, so it needs a margin of this many pixels. */
export const nameWidthOf = (rows: readonly Pick<NodeRow, 'slot'>[]): number =>
  rows.reduce((most, { slot }) => Math.max(most, 7 * slot.length + 8), MIN_NAME_WIDTH);

/** Draws the rows into an SVG element of any width. `h` is the function of Preact that creates an element. */
export function drawRows<T>(
  h: (tag: string, attributes: object | null, ...children: (T | string)[]) => T,
  { rows, readings, failure, zeroMs, fromMs, toMs, width, gap = 0, red = 'dead', links }: RowsPicture,
): T {
  const share = (ms: number) => Math.max(0, Math.min(1, (ms - fromMs) / (toMs - fromMs)));
  const percent = (part: number) => `${(100 * part).toFixed(2)}%`;
  const seconds = (ms: number) => `${Number(((ms - zeroMs) / 1_000).toFixed(1))} s`;
  const text = (x: string, y: number, words: string, style = '', dx = 0) =>
    h('text', { x, y, dx, style: `font-size:11px;fill:var(--ink);text-anchor:start;${style}` }, words);
  const bar = (ms: number, y: number, height: number, style: string, title: string) =>
    h(
      'line',
      { x1: percent(share(ms)), x2: percent(share(ms)), y1: y, y2: y + height, style },
      h('title', null, title),
    );
  const flags = flagsOf(readings);

  /** Keeps a word off the red line. If it does not fit before the line, it takes the side with more room. */
  function placeWord(word: string, startMs: number, endMs: number) {
    const between = (from: number, until: number, margin = 4) => ({
      startMs: from,
      length: Math.floor(((share(until) - share(from)) * width - margin) / CHARACTER_WIDTH),
    });
    if (!failure || failure.atMs <= startMs || failure.atMs > endMs) return between(startMs, endMs);
    const [before, after] = [between(startMs, failure.atMs, 8), between(failure.atMs, endMs)];
    return before.length >= Math.min(word.length, after.length) ? before : after;
  }

  function drawRow({ slot, outages: spans, events }: NodeRow, place: number): T[] {
    const outages = spans.map((span) => ({ ...span, words: span.words ?? statuses[span.label].word }));
    const top = topOfRow(place, gap);
    const own = flags.filter((name) => readings.lines.get(name)!.has(slot));
    const box = (
      { label, words = label, fromMs, untilMs }: Span,
      y: number,
      height: number,
      style: string,
    ) => {
      const size = { x: percent(share(fromMs)), y, width: percent(share(untilMs) - share(fromMs)), height };
      return share(untilMs) > share(fromMs)
        ? h('rect', { ...size, style }, h('title', null, `${slot}: ${words}`))
        : [];
    };
    const bands = own.flatMap((label, lane) =>
      readings.lines
        .get(label)!
        .get(slot)!
        .flatMap(([fromMs, value], at, points) =>
          value === 1 ? { label, lane, fromMs, untilMs: points[at + 1]?.[0] ?? toMs } : [],
        ),
    );
    const shown = events.filter(({ atMs }) => atMs >= fromMs && atMs <= toMs).slice(-MAX_EVENTS_PER_ROW);
    // A band is named again after each outage. It leaves its room to an event that comes just before it.
    const bandWords = bands
      .flatMap((band) => [
        band,
        ...outages
          .map(({ untilMs }) => ({ ...band, fromMs: untilMs }))
          .filter(({ fromMs }) => fromMs > band.fromMs),
      ])
      .filter(
        ({ fromMs }) =>
          !shown.some(({ atMs }) => atMs <= fromMs && (share(fromMs) - share(atMs)) * width < MIN_NAME_WIDTH),
      );
    const words = [
      ...bandWords,
      ...outages.flatMap((span) => (span.label === 'removed' ? [] : { ...span, label: span.words })),
      ...shown.map(({ atMs, text }) => ({ label: text, fromMs: atMs, untilMs: toMs })),
    ]
      .filter(({ fromMs, untilMs }) => share(untilMs) > share(fromMs))
      .sort((one, other) => one.fromMs - other.fromMs);
    const laneHeight = (ROW_HEIGHT - 8) / (own.length || 1);
    const name = text('0', top + 15, slot, 'text-anchor:end', -6);
    const href = links?.get(slot);
    return [
      href === undefined ? name : h('a', { href }, name),
      box({ label: 'runs', fromMs, untilMs: toMs }, top + 1, ROW_HEIGHT - 2, 'fill:var(--sunk)'),
      bands.map((band) =>
        box(
          band,
          top + 4 + band.lane * laneHeight,
          laneHeight,
          `fill:var(--${bandColour(flags.indexOf(band.label))});opacity:.45`,
        ),
      ),
      outages.map((span) => {
        const colour = `var(--${statuses[span.label].colour.replace('dead', red)})`;
        const style =
          span.label === 'removed' ? 'fill:var(--paper)' : `fill:${colour};fill-opacity:.2;stroke:${colour}`;
        return box(span, top + 1.5, ROW_HEIGHT - 3, style);
      }),
      shown.map(({ atMs, text }) =>
        bar(atMs, top + 3, ROW_HEIGHT - 6, 'stroke:var(--ink);stroke-width:2', text),
      ),
      // A word may use the room up to the next one.
      words.map(({ label, fromMs, untilMs }, at) => {
        const { startMs, length } = placeWord(
          label,
          fromMs,
          Math.min(untilMs, words[at + 1]?.fromMs ?? toMs),
        );
        const fitting = label.length <= length ? label : length > 8 && `${label.slice(0, length - 1)}…`;
        return fitting ? text(percent(share(startMs)), top + 15, fitting, '', 4) : [];
      }),
    ].flat(2) as T[];
  }

  const stepMs = roundStep(toMs - fromMs, Math.max(2, width / 70));
  const ticks: T[] = [];
  for (let ms = zeroMs + stepMs * Math.ceil((fromMs - zeroMs) / stepMs); share(ms) < 0.97; ms += stepMs)
    ticks.push(text(percent(share(ms)), 11, seconds(ms), 'fill:var(--soft);text-anchor:middle'));
  const alarm = (failure ? [failure] : []).flatMap(({ atMs, slot, expectation }) => {
    const [title, place] = [
      `${expectation} fails at ${seconds(atMs)}`,
      rows.findIndex((row) => row.slot === slot),
    ];
    const bottom = topOfRow(rows.length, gap);
    const style = `fill:var(--dead);font-weight:600;text-anchor:${share(atMs) > 0.5 ? 'end' : 'start'}`;
    return [
      bar(atMs, AXIS_HEIGHT, bottom - AXIS_HEIGHT, 'stroke:var(--dead);stroke-width:1.5', title),
      ...(place < 0
        ? []
        : [bar(atMs, topOfRow(place, gap), ROW_HEIGHT, 'stroke:var(--dead);stroke-width:6', title)]),
      text(percent(share(atMs)), bottom + 12, title, style),
    ];
  });
  return h('g', null, ...ticks, ...rows.flatMap(drawRow), ...alarm);
}

export const topOfRow = (place: number, gap: number): number => AXIS_HEIGHT + place * (ROW_HEIGHT + gap);
export const heightOfRows = (rows: readonly NodeRow[], gap = 0): number =>
  topOfRow(rows.length, gap) + AXIS_HEIGHT;
