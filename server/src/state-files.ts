/** The small files beside a control API's store. A damaged one is never taken for a missing one. */
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { damaged } from '@skep/contract/stored/format';
import type { Host } from '@skep/host';
import { toHex } from '@skep/host/bytes';

const SECRET_BYTES = 32;

/** Atomically writes a file that only its owner can read. */
export function writeAtomic(path: string, text: string): void {
  writeFileSync(`${path}.new`, text, { mode: 0o600, flush: true });
  renameSync(`${path}.new`, path);
}

/** Returns undefined if the file is missing. Throws `UnreadableData` unless its text has this form. */
export function readStateFile(path: string, form: RegExp, ifDeleted: string): string | undefined {
  if (!existsSync(path)) return undefined;
  const text = readFileSync(path, 'utf8').trim();
  if (form.test(text)) return text;
  const reason = text === '' ? 'it is empty' : 'it is cut off, or has another form';
  throw damaged(path, reason, `Restore it from a backup. If you delete it, ${ifDeleted}.`);
}

/** Reads random bytes as hex digits, and generates them on first use. Throws `UnreadableData`. */
export function secretFile(host: Host, path: string, ifDeleted: string, bytes = SECRET_BYTES): string {
  if (!existsSync(path)) writeAtomic(path, toHex(host.random.bytes(bytes)));
  return readStateFile(path, new RegExp(`^[0-9a-f]{${2 * bytes}}$`), ifDeleted)!;
}

/** Like `secretFile`, but a user may put a token of their own there. */
export function tokenFile(host: Host, path: string): string {
  if (!existsSync(path)) writeAtomic(path, toHex(host.random.bytes(SECRET_BYTES)));
  return readStateFile(path, /^.{16,}$/s, 'Skep makes a new token')!;
}
