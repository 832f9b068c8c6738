/**
 * Sanitizes the file paths of a torrent.
 *
 * A malicious torrent may try to write outside the download folder, or write two files to one path. This
 * module drops `.`, `..` and empty components, and adds a number to conflicting names. The result is
 * deterministic, so a node finds the same paths after a restart.
 *
 * Other names change only if the file system cannot store them, because a seed must find its files under
 * their original names.
 */

import type { NameRules } from '@skep/host';
import { decodeFileName, encodeFileName } from '@skep/host/bytes';

/** Max length of a file name that ext4, APFS and NTFS all accept. */
const MAX_COMPONENT_BYTES = 255;
/** Length of a truncated name. It leaves room for a suffix such as ` (1234567)`. */
const SHORTENED_BYTES = 240;
/** Truncation preserves extensions up to this length. */
const MAX_EXTENSION_LENGTH = 16;

const forbiddenEverywhere = /[/\0]/g;
/** Reserved characters, control characters, and marks that change the direction of text or are invisible. */
const forbiddenOnWindows =
  // biome-ignore lint/suspicious/noControlCharactersInRegex: the pattern must match control characters
  /[/\\<>:"|?*\u0000-\u001f\u007f-\u009f\u200e\u200f\u2028-\u202e\u2066-\u2069\ufeff]/g;
// The escapes are superscript digits. Written as such, they would make V8 store a bundle with two bytes per letter.
const windowsDevice =
  /^(con|prn|aux|nul|conin\$|conout\$|com[0-9\xb9\xb2\xb3]|lpt[0-9\xb9\xb2\xb3])(?=[ .]|$)/i;
/** Simple ASCII names, which need no character replacement or Unicode normalization. */
const plain = /^[\w()-]*$/;

/** Sanitizes one path component. Returns `_` if nothing remains. */
export function safeComponent(name: string, rules: NameRules): string {
  if (name === '' || name === '.' || name === '..') return '_';
  const safe = allowedName(name, rules);
  const short = isLonger(safe, MAX_COMPONENT_BYTES) ? shortened(safe) : safe;
  return rules === 'windows' ? trimDotsAndSpaces(short) || '_' : short;
}

function allowedName(name: string, rules: NameRules): string {
  if (plain.test(name)) return rules === 'windows' && windowsDevice.test(name) ? `_${name}` : name;
  if (rules === 'linux') return name.replace(forbiddenEverywhere, '_');
  const text = name.toWellFormed();
  if (rules === 'macos') return text.replace(forbiddenEverywhere, '_');
  const safe = text.replace(forbiddenOnWindows, '_');
  return windowsDevice.test(safe) ? `_${safe}` : safe;
}

/** Windows ignores dots and spaces at the end of a name. */
function trimDotsAndSpaces(name: string): string {
  let end = name.length;
  while (end > 0 && (name[end - 1] === '.' || name[end - 1] === ' ')) end--;
  return name.slice(0, end);
}

/**
 * Returns sanitized, '/'-separated paths in the input order. No path is empty, is absolute, contains a `..`
 * component, or conflicts with another file or folder.
 *
 * @param root the torrent's name, to prepend to every path; undefined to prepend nothing
 */
export function safePaths(
  root: string | undefined,
  paths: readonly (readonly string[])[],
  rules: NameRules,
): string[] {
  const start = root === undefined ? [] : [safeComponent(root, rules)];
  const cleaned = paths.map((path) => {
    const kept = path.filter((name) => name !== '' && name !== '.' && name !== '..');
    return [...start, ...(kept.length === 0 ? ['_'] : kept.map((name) => safeComponent(name, rules)))];
  });
  return makeUnique(cleaned, rules === 'linux' ? (name) => name : comparisonKey);
}

/** Adds a number to conflicting file names. `keyOf` returns the same key for names that conflict. */
function makeUnique(paths: readonly (readonly string[])[], keyOf: (name: string) => string): string[] {
  const folders = new Set<string>();
  const keys = paths.map((path) => path.map(keyOf).join('/'));
  for (const key of keys) {
    let slash = key.lastIndexOf('/');
    while (slash > 0) {
      const folder = key.slice(0, slash);
      if (folders.has(folder)) break; // Its parents are already in the set.
      folders.add(folder);
      slash = key.lastIndexOf('/', slash - 1);
    }
  }

  const taken = new Set<string>();
  // The last number used for each name. Without it, many equal names would take quadratic time.
  const lastNumbers = new Map<string, number>();
  return paths.map((path, index) => {
    let key = keys[index]!;
    if (!taken.has(key) && !folders.has(key)) {
      taken.add(key);
      return path.join('/');
    }
    const folderKey = key.slice(0, key.lastIndexOf('/') + 1);
    const name = path.at(-1)!;
    const base = isLonger(name, SHORTENED_BYTES) ? shortened(name) : name;
    const baseKey = folderKey + keyOf(base);
    let number = lastNumbers.get(baseKey) ?? 0;
    let numbered: string;
    do {
      number++;
      numbered = withNumber(base, number);
      key = folderKey + keyOf(numbered);
    } while (taken.has(key) || folders.has(key));
    lastNumbers.set(baseKey, number);
    taken.add(key);
    return [...path.slice(0, -1), numbered].join('/');
  });
}

/** Returns the same key for names that differ only by case or Unicode normalization. */
function comparisonKey(name: string): string {
  // Fast path for the common case.
  if (plain.test(name)) return name.toLowerCase();
  return name.normalize('NFC').toUpperCase().toLowerCase().normalize('NFC');
}

function withNumber(name: string, number: number): string {
  const { stem, extension } = splitExtension(name);
  return `${stem} (${number})${extension}`;
}

function shortened(name: string): string {
  const { stem, extension } = splitExtension(name);
  const bytes = encodeFileName(stem);
  let end = SHORTENED_BYTES - encodeFileName(extension).length;
  // Do not split a UTF-8 character: move back to its first byte.
  for (let back = 0; back < 3 && isContinuation(bytes[end]); back++) end--;
  return decodeFileName(bytes.subarray(0, end)) + extension;
}

const isContinuation = (byte = 0): boolean => byte >> 6 === 2;

function splitExtension(name: string): { stem: string; extension: string } {
  const dot = name.lastIndexOf('.');
  if (dot <= 0 || name.length - dot > MAX_EXTENSION_LENGTH) return { stem: name, extension: '' };
  return { stem: name.slice(0, dot), extension: name.slice(dot) };
}

/**
 * Whether the encoded name exceeds `bytes`. Skips encoding for short names: a code unit needs at most 3
 * bytes.
 */
function isLonger(name: string, bytes: number): boolean {
  return name.length * 3 > bytes && encodeFileName(name).length > bytes;
}
