/**
 * What a node tells the run about its messages and observations, one entry for each. This file has no schemas, so that
 * agents load it quickly.
 */

export const MAX_MESSAGE_ID_LENGTH = 128;
/** An entry of the kind `dropped` covers this time after its `atMs`. */
export const DROPPED_SPAN_MS = 1_000;

/**
 * A node is `up` from when its program is ready, until Skep stops or pauses it. Those two entries have no id.
 * Several copies of a message can share one entry, which has the time of the first.
 */
export interface MessageEntry {
  readonly kind: 'sent' | 'received' | 'up' | 'down';
  readonly atMs: number;
  readonly copies: number;
  readonly id: string;
}

/** For `dropped`, `value` is the number of observations that came too fast to get their own entries. */
export interface ObservationEntry {
  readonly kind: 'observed' | 'dropped';
  readonly atMs: number;
  readonly value: number;
  readonly name: string;
}

export type Entry = MessageEntry | ObservationEntry;

/** One line of the event `entry-log`. An id has no line break. */
export function formatEntry(entry: Entry): string {
  const rest = 'id' in entry ? `${entry.copies} ${entry.id}` : `${entry.value} ${entry.name}`;
  return `${entry.kind} ${entry.atMs.toFixed(1)} ${rest}\n`;
}

/** Reads the lines that `formatEntry` has written. */
export function parseEntries(text: string): Entry[] {
  return [...text.matchAll(/(\w+) (\S+) (\S+) ([^\n]*)\n/g)].map(([, kind, atMs, number, word = '']) =>
    kind === 'observed' || kind === 'dropped'
      ? { kind, atMs: Number(atMs), value: Number(number), name: word }
      : { kind: kind as MessageEntry['kind'], atMs: Number(atMs), copies: Number(number), id: word },
  );
}
