/** Finds the files of a finished bundle that were cut or changed. A figure from such a file could look better than the truth. */
import { createHash } from 'node:crypto';
import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { BUNDLE_CHECKSUMS, BUNDLE_LOGS } from '@skep/contract';
import { damaged } from '@skep/contract/stored/format';
import * as z from 'zod';
import { jsonText, readChunks, readJson, replaceFile } from './files.ts';

const REMEDY =
  'Copy the bundle again. In a study, you can also move the run’s folder away, and repeat that run.';
const Checksums = z.record(z.string(), z.object({ bytes: z.int(), sha256: z.string() }));
const LINE_FEED = 10;

const checksumsOf = (bundle: string) =>
  readJson(join(bundle, BUNDLE_CHECKSUMS), { schema: Checksums, remedy: REMEDY });

function checksumOf(path: string) {
  const hash = createHash('sha256');
  for (const chunk of readChunks(path)) hash.update(chunk);
  return { bytes: statSync(path).size, sha256: hash.digest('hex') };
}

export const damagedFile = (path: string, reason: string) => damaged(path, reason, REMEDY);

/** Records those of the files that exist. */
export function saveChecksums(bundle: string, files: readonly string[]): void {
  const present = files.filter((file) => existsSync(join(bundle, file)));
  const entries = present.map((file) => [file, checksumOf(join(bundle, file))]);
  replaceFile(join(bundle, BUNDLE_CHECKSUMS), jsonText(Object.fromEntries(entries)));
}

/** Replaces a file of a finished bundle. The file has no checksum meanwhile, so a crash cannot make it look damaged. */
export function replaceInBundle(bundle: string, file: string, text: string): void {
  const { [file]: _, ...others } = checksumsOf(bundle) ?? {};
  const [list, path] = [join(bundle, BUNDLE_CHECKSUMS), join(bundle, file)];
  replaceFile(list, jsonText(others));
  replaceFile(path, text);
  replaceFile(list, jsonText({ ...others, [file]: checksumOf(path) }));
}

function requireLength(path: string, bytes: number): void {
  const { size } = statSync(path);
  if (size !== bytes) throw damagedFile(path, `it has ${size} bytes, but the run wrote ${bytes}`);
}

/** Throws `UnreadableData` if a file has another length than the run wrote. It reads no data, and users may delete or shorten logs. */
export function requireLengths(bundle: string): void {
  for (const [file, { bytes }] of Object.entries(checksumsOf(bundle) ?? {}))
    if (!file.startsWith(BUNDLE_LOGS) && existsSync(join(bundle, file)))
      requireLength(join(bundle, file), bytes);
}

/** Returns the path of a file, which may be missing if the run has not written it. Throws `UnreadableData` if it has changed. */
export function intactFile(bundle: string, file: string): string {
  const path = join(bundle, file);
  const checksums = checksumsOf(bundle);
  const written = checksums?.[file];
  if (written !== undefined) {
    if (!existsSync(path)) throw damagedFile(path, 'it is missing');
    requireLength(path, written.bytes);
    if (checksumOf(path).sha256 !== written.sha256) throw damagedFile(path, 'it has changed since the run');
  } else if (checksums === undefined && /\.(csv|ndjson)$/.test(file) && isLastLineCut(path)) {
    throw damagedFile(path, 'its last line is cut off');
  }
  return path;
}

function isLastLineCut(path: string): boolean {
  const size = statSync(path, { throwIfNoEntry: false })?.size ?? 0;
  if (size === 0) return false;
  const [end] = readChunks(path, size - 1);
  return end![0] !== LINE_FEED;
}
