/** Maps byte ranges of the content to its files. */
import { type ContentFile, type ContentLayout, HostError, type Protection } from '../../host.ts';
import { checkRelativePath } from './paths.ts';

export type Mode = 'read' | 'write';

export interface LayoutFile extends ContentFile {
  readonly start: number;
  /** Keys in the `OpenFiles` cache. */
  readonly keys: Readonly<Record<Mode, string>>;
  /** Set by `protect`. */
  protection?: Protection;
  /** File ID recorded by `createFiles`. Once it is set, writes to a file with another ID fail. */
  expectedId?: string;
  /** Whether the file had no other hard links when its ID was recorded. */
  hasOneName?: boolean;
}

/** A part of one file. */
export interface Span {
  readonly file: LayoutFile;
  readonly position: number;
  readonly length: number;
}

/** The ID recorded for a missing file. It matches no real file. */
export const NO_FILE = 'none';

/**
 * Computes the offset of each file. `id` must be unique in this process. Throws `unsafe-path` for duplicate
 * paths and paths that could escape the root.
 */
export function layOutFiles(
  { files, links = [] }: ContentLayout,
  id: number,
): { files: LayoutFile[]; length: number } {
  const paths = new Set<string>();
  const claim = (path: string): void => {
    checkRelativePath(path);
    if (paths.has(path)) throw new HostError('unsafe-path', `${path} appears twice in the layout`);
    paths.add(path);
  };
  let start = 0;
  const laid = files.map((given, index) => {
    const { path, length } = given;
    if (!given.isPadding) claim(path);
    if (!Number.isSafeInteger(length) || length < 0)
      throw new RangeError(`${path} cannot have ${length} bytes`);
    const file = { ...given, start, keys: { read: `${id}:${index}:r`, write: `${id}:${index}:w` } };
    start += length;
    return file;
  });
  for (const { path, target } of links) {
    claim(path);
    checkRelativePath(target);
  }
  return { files: laid, length: start };
}

/** Splits a range into one span per file, using binary search. Omits empty spans, and stops at `limit`. */
export function spansOf(
  files: readonly LayoutFile[],
  offset: number,
  length: number,
  limit = Infinity,
): Span[] {
  let low = 0;
  let high = files.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const file = files[middle]!;
    if (file.start + file.length <= offset) low = middle + 1;
    else high = middle;
  }
  const spans: Span[] = [];
  const end = offset + length;
  for (let index = low; index < files.length && files[index]!.start < end && spans.length < limit; index++) {
    const file = files[index]!;
    const from = Math.max(offset, file.start);
    const to = Math.min(end, file.start + file.length);
    if (to > from) spans.push({ file, position: from - file.start, length: to - from });
  }
  return spans;
}
