/**
 * The files and links that an info dictionary lists (BEP 3), with their attributes (BEP 47).
 *
 * Names come from strangers, so every path is made safe. Lengths must be exact, because pieces depend on them.
 */
import { decodeFileName } from '../bytes.ts';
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
import { type LinkCandidate, resolveNames, soundLinks, type TorrentLink } from './links.ts';
import { safeComponent, safePaths } from './safe-paths.ts';

export interface TorrentFile {
  /**
   * Safe, '/'-separated, relative to the content root; begins with the torrent's name. The path of a padding file
   * is not unique, and nothing on disk has it.
   */
  readonly path: string;
  readonly length: number;
  /** The file is zeros between other files, and is never on disk (BEP 47). */
  readonly isPadding?: true;
  /** The file is a program that its owner may run (BEP 47). */
  readonly isExecutable?: true;
}

export interface FileList {
  /** Safe as a file name. */
  readonly name: string;
  readonly files: readonly TorrentFile[];
  readonly links: readonly TorrentLink[];
}

/** One item of 'files' as found. */
interface Entry {
  readonly path: readonly string[];
  readonly length: number;
  readonly attributes: string;
  /** Where a link leads. */
  readonly target: readonly string[];
}

/** The longest path of Linux. */
const MAX_PATH_BYTES = 4096;
/** Components of all paths together; checking more would hold everything else up for seconds. */
const MAX_NAMES = 600_000;
/** BitComet marks padding by this name, not by an attribute. */
const BITCOMET_PADDING = '_____padding_file_';

/** Reads `files`, or `length` where there are none. Throws MetainfoError. */
export function readFileList(info: BencodeDict, warnings: string[]): FileList {
  const name = nameOf(info);
  const files = info.get('files');
  const isSingle = files === undefined || (listOf(files) === undefined && info.has('length'));
  return isSingle ? singleFile(info, name) : severalFiles(readEntries(files), name, warnings);
}

function singleFile(info: BencodeDict, name: string): FileList {
  const path = safeComponent(name, 'linux');
  const isExecutable = attributesOf(info).includes('x');
  const file = { path, length: fileLengthOf(info, "'length'"), ...(isExecutable ? { isExecutable } : {}) };
  return { name: path, files: [file], links: [] };
}

function severalFiles(entries: readonly Entry[], name: string, warnings: string[]): FileList {
  const root = safeComponent(name, 'linux');
  const stored = entries.filter((entry) => !isPadding(entry));
  const paths = safePaths(
    name,
    stored.map((entry) => entry.path),
    'linux',
  );
  // Links name their targets as the torrent does, but a target may have another name on disk.
  const pathsOnDisk = new Map<string | undefined, string>();
  for (const [index, entry] of (stored.some(isLink) ? stored : []).entries()) {
    const named = resolveNames([root], entry.path);
    if (named !== undefined && !pathsOnDisk.has(named)) pathsOnDisk.set(named, paths[index]!);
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
    else files.push({ path, length, ...(attributes.includes('x') ? { isExecutable: true } : {}) });
  }
  const { links, leftOut } = soundLinks(files, candidates);
  if (leftOut.length > 0)
    warnings.push(`Links that lead to nothing in the torrent were left out: ${listed(leftOut)}.`);
  return { name: root, files, links };
}

/** BEP 47 wants targets relative to the torrent's folder. libtorrent writes them relative to the link. */
function possibleTargets(
  root: string,
  { path, target }: Entry,
  pathsOnDisk: ReadonlyMap<string | undefined, string>,
): LinkCandidate['targets'] {
  if (target.length === 0) return [];
  const isName = (name: string) => !['', '.', '..'].includes(name);
  const safe = (name: string) => (isName(name) ? safeComponent(name, 'linux') : name);
  return [target, [...path.filter(isName).slice(0, -1), ...target]].map(
    (names) => pathsOnDisk.get(resolveNames([root], names)) ?? resolveNames([root], names.map(safe)),
  );
}

const isLink = (entry: Entry): boolean => entry.attributes.includes('l');

const isPadding = (entry: Entry): boolean =>
  entry.attributes.includes('p') || isPaddingName(entry.path.at(-1)!);

/** Whether clients take a file of this name in a folder for padding, whatever is in it. */
export const isPaddingName = (name: string): boolean => name.includes(BITCOMET_PADDING);

function readEntries(files: BencodeValue): Entry[] {
  const list = listOf(files);
  if (list === undefined || list.length === 0)
    throw invalidInfo("'files' is not a list with something in it");
  const entries: Entry[] = [];
  let names = 0;
  for (const [index, item] of list.entries()) {
    const file = dictOf(item);
    if (file === undefined) throw invalidInfo(`file ${index} is not a dictionary`);
    const attributes = attributesOf(file);
    // Nothing on disk has the path of padding, so it may be missing.
    const path = attributes.includes('p') ? ['.pad'] : pathOf(file, index);
    const target = (attributes.includes('l') ? textsOf(file, 'symlink path', false) : undefined) ?? [];
    names += path.length + target.length;
    if (names > MAX_NAMES) throw invalidInfo(`it has more than ${MAX_NAMES} names of files and folders`);
    // A link takes no bytes. Some programs write a length all the same.
    const length = attributes.includes('l') ? 0 : fileLengthOf(file, `'length' of file ${index}`);
    entries.push({ path, length, attributes, target });
  }
  return entries;
}

/** One letter for each attribute; empty if the field is missing or invalid. */
function attributesOf(dict: BencodeDict): string {
  return textOf(dict.get('attr')) ?? '';
}

function fileLengthOf(dict: BencodeDict, what: string): number {
  const length = integerOf(dict.get('length'));
  if (length === undefined || length < 0) throw invalidInfo(`${what} is missing or not a size`);
  return length;
}

function pathOf(file: BencodeDict, index: number): string[] {
  const path = textsOf(file, 'path.utf-8', true) ?? textsOf(file, 'path', false);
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

/** The torrent's name as UTF-8, first where old clients put it if `name` held another encoding. Empty if there is none. */
function nameOf(info: BencodeDict): string {
  return textOf(info.get('name.utf-8')) ?? fileNameOf(info.get('name')) ?? '';
}

/** Cuts names that are too long for any path. */
function fileNameOf(value: BencodeValue | undefined): string | undefined {
  const bytes = bytesOf(value);
  return bytes === undefined ? undefined : decodeFileName(bytes.subarray(0, MAX_PATH_BYTES));
}
