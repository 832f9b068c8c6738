/** Small files that only the user may read, such as tokens. */

import { randomBytes } from 'node:crypto';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { jsonOf } from '@skep/contract/unknown-values';

import type * as z from 'zod';

export function newToken(): string {
  return randomBytes(32).toString('hex');
}

/** Replaces a file atomically. Other users cannot read it at any time. */
export function writePrivately(path: string, text: string): void {
  const draft = `${path}.${process.pid}.new`;
  writeFileSync(draft, `${text}\n`, { mode: 0o600 });
  renameSync(draft, path);
}

/** Returns undefined if the JSON file cannot be read or does not match the schema. */
export function readRecord<T>(path: string, schema: z.ZodType<T>): T | undefined {
  // For one small record, zod would need longer to compile code for the schema than to interpret it.
  return schema.safeParse(jsonOf(readOrEmpty(path)), { jitless: true }).data;
}

/** Returns an empty text if the file cannot be read. */
export function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}
