/** File operations that stay safe after a crash, and when several computers share the folder. */

import { randomBytes } from 'node:crypto';
import {
  appendFileSync,
  closeSync,
  fstatSync,
  openSync,
  readFileSync,
  readSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { type Format, parseStored } from '@skep/contract';

/** Results are missing, or belong to another study. */
export class ResultsError extends Error {
  readonly code: 'not-found' | 'different-studies' | 'no-data';

  constructor(code: ResultsError['code'], message: string) {
    super(message);
    this.name = 'ResultsError';
    this.code = code;
  }
}

/** The name that a draft gets when it is finished, or undefined if `name` is not a draft. */
export const finalName = (name: string): string | undefined => /^\.(.+)\.partial-\w+$/.exec(name)?.[1];

/** A hidden name next to `path`. It is random, because process ids repeat across computers. */
export function draftOf(path: string): string {
  return join(dirname(path), `.${basename(path)}.partial-${randomBytes(6).toString('hex')}`);
}

export const numbered = (path: string, number: number): string => (number === 1 ? path : `${path}-${number}`);
export const jsonText = (value: unknown): string => `${JSON.stringify(value, undefined, 2)}\n`;
export const remove = (path: string): void => rmSync(path, { recursive: true, force: true });
const hasCode = (error: unknown, ...codes: string[]): boolean =>
  codes.includes((error as NodeJS.ErrnoException).code ?? '');

/** Readers see the old content or the new one, never a part. */
export function replaceFile(path: string, text: string): void {
  const draft = draftOf(path);
  try {
    writeFileSync(draft, text, { flush: true });
    renameSync(draft, path);
  } finally {
    remove(draft);
  }
}

/** Moves a folder, and returns false if the name is taken. Of several processes, only one succeeds. */
export function moveIfFree(from: string, to: string): boolean {
  try {
    renameSync(from, to);
    return true;
  } catch (error) {
    if (hasCode(error, 'ENOTEMPTY', 'EEXIST', 'ENOTDIR')) return false;
    throw error;
  }
}

/** Removes a draft of `path` that its owner may still fill. The rename stops the owner from adding files. */
export function takeAndRemove(draft: string, path: string): void {
  const own = draftOf(path);
  try {
    renameSync(draft, own);
    remove(own);
  } catch (error) {
    if (!hasCode(error, 'ENOENT')) throw error;
  }
}

/** Returns undefined if the file is missing. Throws `UnreadableData`. */
export function readJson<T>(path: string, format: Format<T>): T | undefined {
  try {
    return parseStored(format, readFileSync(path, 'utf8'), path);
  } catch (error) {
    if (hasCode(error, 'ENOENT', 'ENOTDIR')) return undefined;
    throw error;
  }
}

/** Yields a file from the byte `from` on, in parts. Each part is valid only until the next one. */
export function* readChunks(path: string, from = 0): Generator<Buffer> {
  const file = openSync(path, 'r');
  try {
    const buffer = Buffer.allocUnsafe(Math.min(2 ** 20, fstatSync(file).size + 1));
    for (let at = from; ; ) {
      const length = readSync(file, buffer, 0, buffer.length, at);
      if (length === 0) return;
      at += length;
      yield buffer.subarray(0, length);
    }
  } finally {
    closeSync(file);
  }
}

const FLUSH_CHARS = 65_536;

/** A buffered writer for lines of text. */
export class LineFile {
  #file: number | undefined;
  #text = '';

  constructor(path: string) {
    this.#file = openSync(path, 'w');
  }

  add(line: string): void {
    this.#text += `${line}\n`;
    if (this.#text.length >= FLUSH_CHARS) this.#flush();
  }

  /** Safe to call twice. */
  close(): void {
    if (this.#file === undefined) return;
    try {
      this.#flush();
    } finally {
      const file = this.#file;
      this.#file = undefined;
      closeSync(file);
    }
  }

  #flush(): void {
    const text = this.#text;
    this.#text = '';
    if (this.#file !== undefined) appendFileSync(this.#file, text);
  }
}
