/** The history of a workload, and the values in it. This file has no schemas, so that agents load it quickly. */

/** In a bundle: one `HistoryEntry` per line. */
export const HISTORY_FILE = 'history.ndjson';

interface Timing {
  /** The true time of the start and the end may differ from these by up to `clockErrorMs`. */
  readonly beganMs: number;
  readonly endedMs: number;
  readonly clockErrorMs: number;
}

interface Result extends Timing {
  /** Null if Skep has killed the command. */
  readonly code: number | null;
  /** The start of its standard output and standard error. */
  readonly output: string;
}

export interface AddEntry extends Result {
  readonly kind: 'add';
  readonly value: string;
  /** How long the limit on open adds has held this one back, and how many more adds were due meanwhile. */
  readonly heldMs?: number;
  readonly skipped?: number;
}

/** A read has only its difference from the node's previous successful read. Otherwise a history would grow too fast. */
export interface ReadEntry extends Result {
  readonly kind: 'read';
  /** Values, and ranges such as `A..B`. With the promise `ordered`, the added ones are in the order of the output. */
  readonly added?: readonly string[];
  readonly removed?: readonly string[];
  /** With `ordered`: the first value that appeared twice. */
  readonly repeated?: string;
  /** With `ordered`: the first value that has changed its place, or that is new but stands before an old one. */
  readonly moved?: string;
  /** In a node's first read on a lasting cluster: a sample of the values of earlier runs. */
  readonly older?: readonly string[];
  /** In a final read: how many of the owed values of earlier runs it lacks, and the first of them. */
  readonly lacksOlder?: { readonly count: number; readonly first?: string | undefined };
}

/** The node has ended all its adds, so its earlier entries are complete. It killed the open ones between these times. */
export interface StopEntry extends Timing {
  readonly kind: 'stop';
}

/** An entry as a node reports it. Its times are Unix times by the control API's clock. */
export type NodeEntry = AddEntry | ReadEntry | StopEntry;

/** An entry of a run. Its times count from the start of the timeline. */
export type HistoryEntry = NodeEntry & {
  readonly slot: string;
  /**
   * - `lost`: an acknowledged add whose value no final read has.
   * - `missing`: another add whose value a final read lacks, although it was acknowledged or another final read has it.
   * - `stale`: a read that lacks a value which was acknowledged before it.
   */
  readonly mark?: 'lost' | 'missing' | 'stale';
};

const NODE_DIGITS = 4;
const COUNT_DIGITS = 7;

/** The count after which a machine's values begin. If it repeated those of the machine before it, that could hide a loss. */
export function firstCountOf(generation: number): number {
  return ((generation - 1) % 10) * 10 ** (COUNT_DIGITS - 1);
}

/** All values of a run have the same length, so none is part of another. `prefix` has letters and digits. */
export function makeValue(prefix: string, nodeIndex: number, count: number): string {
  return prefix + String(nodeIndex).padStart(NODE_DIGITS, '0') + String(count).padStart(COUNT_DIGITS, '0');
}

/** The values in a text, in their order. */
export function valuesInText(prefix: string, text: string): string[] {
  return text.match(new RegExp(`${prefix}\\d{${NODE_DIGITS + COUNT_DIGITS}}`, 'g')) ?? [];
}

/** The limits of a sample of older values. The ranges are part of the commands of each node. */
export const MAX_OLDER_RANGES = 200;
const MAX_OLDER_VALUES = 100_000;

/** The values of all runs in a text. */
export const valuesOfAllRuns = (text: string): string[] => valuesInText('v[0-9a-f]{6}', text);

/** Returns the longest ranges among the values. The same values always give the same sample. */
export function sampleOfValues(values: ReadonlySet<string>): string[] {
  const countOf = (value: string) => Number(value.slice(-COUNT_DIGITS));
  const lengthOf = (range: string) => countOf(range) - countOf(range.split('..')[0]!);
  return toRanges([...values].sort().slice(0, MAX_OLDER_VALUES))
    .sort((one, other) => lengthOf(other) - lengthOf(one))
    .slice(0, MAX_OLDER_RANGES);
}

function nextValue(value: string): string {
  const count = Number(value.slice(-COUNT_DIGITS)) + 1;
  return value.slice(0, -COUNT_DIGITS) + String(count).padStart(COUNT_DIGITS, '0');
}

/** Replaces each series of consecutive values by `FIRST..LAST`. */
function toRanges(values: readonly string[]): string[] {
  const ranges: { first: string; last: string }[] = [];
  for (const value of values) {
    const range = ranges.at(-1);
    if (range !== undefined && nextValue(range.last) === value) range.last = value;
    else ranges.push({ first: value, last: value });
  }
  return ranges.map(({ first, last }) => (first === last ? first : `${first}..${last}`));
}

export function fromRanges(ranges: readonly string[] = []): string[] {
  return ranges.flatMap((range) => {
    const [first, last = first] = range.split('..') as [string, string?];
    const values = [first];
    while (values.at(-1)! < last) values.push(nextValue(values.at(-1)!));
    return values;
  });
}

/** The fields of a `ReadEntry` that lead from the `previous` read to the `output` of the next one. */
export function differenceOf(previous: ReadonlySet<string>, output: readonly string[], keepsOrder: boolean) {
  const current = new Set(output);
  const added = [...current].filter((value) => !previous.has(value));
  const removed = [...previous].filter((value) => !current.has(value));
  const fields: { -readonly [Key in 'added' | 'removed' | 'repeated' | 'moved']?: ReadEntry[Key] } = {};
  if (added.length > 0) fields.added = toRanges(keepsOrder ? added : added.toSorted());
  if (removed.length > 0) fields.removed = toRanges(removed.toSorted());
  if (!keepsOrder) return fields;
  const unique = [...current];
  const repeated = output.find((value, at) => value !== unique[at]);
  if (repeated !== undefined) fields.repeated = repeated;
  const kept = [...previous].filter((value) => current.has(value));
  const moved = unique.find((value, at) => at < kept.length && value !== kept[at]);
  if (moved !== undefined) fields.moved = moved;
  return fields;
}
