/**
 * Reads the files and links of an info dictionary (BEP 3), with their attributes (BEP 47).
 *
 * Unsafe paths are sanitized. Invalid lengths are errors, because piece offsets depend on them.
 */
import { decodeFileName } from '@skep/host/bytes';
import {
  type BencodeDict,
  type BencodeValue,
  bytesOf,
  dictOf,
  integerOf,
  listOf,
  textOf,
} from '../wire/bencode.ts';
import { invalidInfo, listed } from './errors.ts';
import { type LinkCandidate, resolveNames, type TorrentLink, validateLinks } from './links.ts';
import { safeComponent, safePaths } from './safe-paths.ts';

/** One file of a torrent. Sizes and offsets are in bytes. */
export interface TorrentFile {
  /**
   * Sanitized, '/'-separated path relative to the content root. Starts with the torrent's name. The paths of
   * padding files are not unique and are never created on disk.
   */
  readonly path: string;
  /** The path in the torrent, if sanitizing has changed a name. Only for web seeds: it is not safe on a disk. */
  readonly originalPath?: string;
  readonly length: number;
  /** The file holds only zeros that align the next file. It is not stored on disk (BEP 47). */
  readonly isPadding?: true;
  /** The file has the executable bit (BEP 47). */
  readonly isExecutable?: true;
}

export interface FileList {
  /** The torrent's name, sanitized for use as a file name. */
  readonly name: string;
  readonly files: readonly TorrentFile[];
  readonly links: readonly TorrentLink[];
  /** Includes the links that were left out. */
  readonly linkIndexes: readonly number[];
}

/** An item of `files`, before sanitizing. */
interface Entry {
  readonly path: readonly string[];
  readonly length: number;
  readonly attributes: string;
  /** Target of a link. Empty for other entries. */
  readonly target: readonly string[];
}

/** PATH_MAX on Linux. */
const MAX_PATH_BYTES = 4096;
/** Max total path components. Checking more would block the event loop for seconds. */
export const MAX_NAMES = 600_000;
/** Limits on the sum of `nestingCost`. They allow 100,000 paths with seven levels and 200 characters. */
const nestingBudget = { base: 10_000_000, perFile: 3_000, max: 150_000_000 };
/** BitComet marks padding by this name, not by an attribute. */
const BITCOMET_PADDING = '_____padding_file_';

/** Reads `files`, or `length` for a single-file torrent. Throws MetainfoError. */
export function readFileList(info: BencodeDict, warnings: string[]): FileList {
  const name = nameOf(info);
  const files = info.get('files');
  const isSingle = files === undefined || (listOf(files) === undefined && info.has('length'));
  return isSingle ? singleFile(info, name) : severalFiles(readEntries(files, name), name, warnings);
}

function singleFile(info: BencodeDict, name: string): FileList {
  const path = safeComponent(name, 'linux');
  const isExecutable = attributesOf(info).includes('x');
  const file = {
    ...named(path, [name]),
    length: fileLengthOf(info, "'length'"),
    ...(isExecutable ? { isExecutable } : {}),
  };
  return { name: path, files: [file], links: [], linkIndexes: [] };
}

function severalFiles(entries: readonly Entry[], name: string, warnings: string[]): FileList {
  const root = safeComponent(name, 'linux');
  const stored = entries.filter((entry) => !isPadding(entry));
  const paths = safePaths(
    name,
    stored.map((entry) => entry.path),
    'linux',
  );
  // Link targets use the torrent's original paths, so map those to the sanitized paths.
  const pathsOnDisk = new Map<string | undefined, string>();
  for (const [index, entry] of (stored.some(isLink) ? stored : []).entries()) {
    const given = resolveNames([root], entry.path);
    if (given !== undefined && !pathsOnDisk.has(given)) pathsOnDisk.set(given, paths[index]!);
  }
  const files: TorrentFile[] = [];
  const candidates: LinkCandidate[] = [];
  let next = 0;
  for (const entry of entries) {
    const { length, attributes } = entry;
    if (isPadding(entry)) {
      files.push({ path: `${root}/.pad/${length}`, length, isPadding: true });
      continue;
    }
    const path = paths[next++]!;
    if (isLink(entry)) candidates.push({ path, targets: possibleTargets(root, entry, pathsOnDisk) });
    else
      files.push({
        ...named(path, [name, ...entry.path]),
        length,
        ...(attributes.includes('x') ? { isExecutable: true } : {}),
      });
  }
  const { links, leftOut } = validateLinks(
    files.filter((file) => !file.isPadding),
    candidates,
  );
  if (leftOut.length > 0)
    warnings.push(`Links whose target is not in the torrent were left out: ${listed(leftOut)}.`);
  const linkIndexes = entries.flatMap((entry, index) => (isLink(entry) && !isPadding(entry) ? [index] : []));
  return { name: root, files, links, linkIndexes };
}

/** Leaves out `..` and the like, because they would lead out of a web seed's folder. */
function named(path: string, names: readonly string[]): Pick<TorrentFile, 'path' | 'originalPath'> {
  const joined = names.join('/');
  const originalPath = joined === path ? path : joined.split('/').filter(isName).join('/');
  return originalPath === path || originalPath === '' ? { path } : { path, originalPath };
}

const isName = (name: string) => !['', '.', '..'].includes(name);

/** In BEP 47, targets are relative to the torrent's folder. libtorrent writes them relative to the link. */
function possibleTargets(
  root: string,
  { path, target }: Entry,
  pathsOnDisk: ReadonlyMap<string | undefined, string>,
): LinkCandidate['targets'] {
  if (target.length === 0) return [];
  const safe = (name: string) => (isName(name) ? safeComponent(name, 'linux') : name);
  return [target, [...path.filter(isName).slice(0, -1), ...target]].map(
    (names) => pathsOnDisk.get(resolveNames([root], names)) ?? resolveNames([root], names.map(safe)),
  );
}

const isLink = (entry: Entry): boolean => entry.attributes.includes('l');

const isPadding = (entry: Entry): boolean =>
  entry.attributes.includes('p') || isPaddingName(entry.path.at(-1)!);

/** Whether clients treat a file with this name as padding, regardless of its content. */
export const isPaddingName = (name: string): boolean => name.includes(BITCOMET_PADDING);

function readEntries(files: BencodeValue, root: string): Entry[] {
  const list = listOf(files);
  if (list === undefined || list.length === 0) throw invalidInfo("'files' is empty or not a list");
  const entries: Entry[] = [];
  const budget = Math.min(nestingBudget.max, nestingBudget.base + nestingBudget.perFile * list.length);
  let [names, cost] = [0, 0];
  for (const [index, item] of list.entries()) {
    const file = dictOf(item);
    if (file === undefined) throw invalidInfo(`file ${index} is not a dictionary`);
    const attributes = attributesOf(file);
    // Padding is never stored, so its path is optional.
    const path = attributes.includes('p') ? ['.pad'] : pathOf(file, index);
    const target = (attributes.includes('l') ? textsOf(file, 'symlink path', false) : undefined) ?? [];
    names += path.length + target.length;
    if (names > MAX_NAMES) throw invalidInfo(`it has more than ${MAX_NAMES} names of files and folders`);
    cost += nestingCost([root, ...path, ...target]);
    // Links have no content, although some programs write a length for them.
    const length = attributes.includes('l') ? 0 : fileLengthOf(file, `'length' of file ${index}`);
    entries.push({ path, length, attributes, target });
  }
  if (cost > budget) throw invalidInfo('its folders are nested too deeply');
  return entries;
}

/** Checking a path reads the path of each of its folders, so the work grows with depth × length. */
function nestingCost(names: readonly string[]): number {
  return names.length * names.reduce((sum, name) => sum + name.length + 1, 0);
}

/** One letter for each attribute; empty if the field is missing or invalid. */
export function attributesOf(dict: BencodeDict): string {
  return fileNameOf(dict.get('attr')) ?? '';
}

function fileLengthOf(dict: BencodeDict, what: string): number {
  const length = integerOf(dict.get('length'));
  if (length === undefined || length < 0) throw invalidInfo(`${what} is missing or not a size`);
  return length;
}

function pathOf(file: BencodeDict, index: number): string[] {
  const utf8 = textsOf(file, 'path.utf-8', true);
  const path = utf8?.some((name) => name !== '') ? utf8 : textsOf(file, 'path', false);
  if (path === undefined || path.length === 0)
    throw invalidInfo(`'path' of file ${index} is not a list of names`);
  let pathBytes = 0;
  for (const component of path) pathBytes += component.length + 1;
  if (pathBytes > MAX_PATH_BYTES) {
    throw invalidInfo(`'path' of file ${index} is too long`);
  }
  return path;
}

function textsOf(file: BencodeDict, key: string, strict: boolean): string[] | undefined {
  const list = listOf(file.get(key));
  if (list === undefined) return undefined;
  const texts: string[] = [];
  for (const item of list) {
    const text = strict ? textOf(item) : fileNameOf(item);
    if (text === undefined) return undefined;
    texts.push(text);
  }
  return texts;
}

/**
 * Prefers `name.utf-8`, which old clients add when `name` has another encoding. Empty if both are missing.
 */
function nameOf(info: BencodeDict): string {
  return textOf(info.get('name.utf-8')) || fileNameOf(info.get('name')) || '';
}

/** Decodes a file name, truncated to MAX_PATH_BYTES. */
function fileNameOf(value: BencodeValue | undefined): string | undefined {
  const bytes = bytesOf(value);
  return bytes === undefined ? undefined : decodeFileName(bytes.subarray(0, MAX_PATH_BYTES));
}
