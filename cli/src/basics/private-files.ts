/** Small files that only the user may read, such as tokens. */

import { randomBytes } from 'node:crypto';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { parseStored, UnreadableData } from '@skep/contract/stored/format';
import type * as z from 'zod';

export function newToken(): string {
  return randomBytes(32).toString('hex');
}

/** Replaces a file atomically. Other users cannot read it at any time. */
export function writePrivately(path: string, text: string): void {
  const draft = `${path}.${process.pid}.new`;
  writeFileSync(draft, `${text}\n`, { mode: 0o600, flush: true });
  renameSync(draft, path);
}

/**
 * Returns undefined only if the JSON file does not exist. Throws `UnreadableData`, with `remedy` if the file
 * is damaged.
 */
export function readRecord<T>(path: string, schema: z.ZodType<T>, remedy: string): T | undefined {
  try {
    return parseStored({ schema, remedy }, readFileSync(path, 'utf8'), path);
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes(Object(error).code)) return undefined;
    throw error;
  }
}

/**
 * Reads a file that matters only while its writer runs, such as a lock. Returns undefined also for a damaged
 * one, which a crash can leave.
 */
export function readProcessRecord<T>(path: string, schema: z.ZodType<T>): T | undefined {
  try {
    return readRecord(path, schema, '');
  } catch (error) {
    if (error instanceof UnreadableData && error.code === 'damaged') return undefined;
    throw error;
  }
}

/** Returns an empty text if the file cannot be read. */
export function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}
