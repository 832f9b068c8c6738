/** What a node tells the run about its messages. This file has no schemas, so that agents load it quickly. */

export const MAX_MESSAGE_ID_LENGTH = 128;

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

/** One line of the event `message-log`. An id has no line break. */
export function formatMessageEntry({ kind, atMs, copies, id }: MessageEntry): string {
  return `${kind} ${atMs.toFixed(1)} ${copies} ${id}\n`;
}

/** Reads the lines that `formatMessageEntry` has written. */
export function parseMessageEntries(text: string): MessageEntry[] {
  return [...text.matchAll(/(\w+) (\S+) (\d+) ([^\n]*)\n/g)].map(([, kind, atMs, copies, id]) => ({
    kind: kind as MessageEntry['kind'],
    atMs: Number(atMs),
    copies: Number(copies),
    id: id!,
  }));
}
