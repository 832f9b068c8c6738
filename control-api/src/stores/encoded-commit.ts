/** Encodes a commit as JSON and checks it against `commitLimits`. All stores use this. */
import { commitLimits, type NewEvent, type Write } from '../ports/store.ts';

export interface EncodedWrite {
  readonly key: string;
  readonly expectedVersion: number;
  /** JSON of the value to put. */
  readonly text?: string;
  readonly remove?: true;
}

export interface EncodedEvent {
  readonly clusterUid: string;
  readonly lamport: number;
  /** JSON of the `ClusterEvent`, without its sequence number. */
  readonly text: string;
}

export interface EncodedCommit {
  readonly writes: readonly EncodedWrite[];
  readonly events: readonly EncodedEvent[];
}

const MAX_BYTES_PER_CODE_UNIT = 3;
const encoder = new TextEncoder();

/** Throws `RangeError` if the commit exceeds `commitLimits` or contains a row twice. */
export function encodeCommit(writes: readonly Write[], events: readonly NewEvent[]): EncodedCommit {
  checkLimit(commitLimits.writes, writes.length, 'rows');
  checkLimit(commitLimits.events, events.length, 'events');
  checkLimit(
    commitLimits.clusters,
    new Set(events.map(({ clusterUid }) => clusterUid)).size,
    'clusters with events',
  );
  if (new Set(writes.map(({ key }) => key)).size < writes.length) {
    throw new RangeError('a commit may write or check each row only once');
  }
  const encoded: EncodedCommit = {
    writes: writes.map(({ key, expectedVersion, put, remove }) => ({
      key,
      expectedVersion,
      ...(remove ? { remove } : put === undefined ? {} : { text: JSON.stringify(put) }),
    })),
    events: events.map(({ clusterUid, ...event }) => ({
      clusterUid,
      lamport: event.lamport,
      text: JSON.stringify(event),
    })),
  };
  const texts = [...encoded.writes, ...encoded.events].flatMap(({ text }) => text ?? []);
  for (const text of texts) {
    checkLimit(commitLimits.valueBytes, bytesOf([text], commitLimits.valueBytes), 'bytes in a row or event');
  }
  checkLimit(commitLimits.bytes, bytesOf(texts, commitLimits.bytes), 'bytes');
  return encoded;
}

/**
 * Returns the total UTF-8 length. To save time, returns an upper bound instead if that is within
 * `limitBytes`.
 */
function bytesOf(texts: readonly string[], limitBytes: number): number {
  const maxBytes = texts.reduce((sum, text) => sum + text.length * MAX_BYTES_PER_CODE_UNIT, 0);
  if (maxBytes <= limitBytes) return maxBytes;
  return texts.reduce((sum, text) => sum + encoder.encode(text).length, 0);
}

function checkLimit(max: number, found: number, what: string): void {
  if (found > max)
    throw new RangeError(`a commit may have at most ${max} ${what}, but this one has ${found}: split it`);
}
