/** Turns files on this computer into a pack, which is a .tar.gz file named by its SHA-256. */
import { hash } from 'node:crypto';
import { readFileSync, type Stats } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import type { Packs } from '@skep/contract';
import { usageError } from '../basics/failure.ts';
import { formatBytes, printable } from '../basics/terminal/format.ts';
import { packed } from './upload.ts';

/** A file, a folder or a link. Its path is relative to the folder that is packed. */
export interface PackItem {
  readonly path: string;
  readonly stat: Stats;
  /** The target of a link. */
  readonly linkpath?: string;
}

const MAX_BYTES = 256 * 2 ** 20;
const NAMED_FILES = 5;

/** Throws `CliError` if the items are too large. `subject` begins its message, and `advice` ends it. */
export function requireSmallPack(items: readonly PackItem[], subject: string, advice: string): void {
  const files = items.filter(({ stat }) => stat.isFile());
  const bytes = files.reduce((sum, { stat }) => sum + stat.size, 0);
  if (bytes <= MAX_BYTES) return;
  const largest = files.sort((one, other) => other.stat.size - one.stat.size).slice(0, NAMED_FILES);
  const names = largest.map(({ path, stat }) => `${printable(path)} (${formatBytes(stat.size)})`);
  throw usageError(
    `${subject} have ${formatBytes(bytes)}, but the limit is ${formatBytes(MAX_BYTES)}. ` +
      `The largest are ${names.join(', ')}. ${advice}`,
  );
}

/**
 * Packs the items, and keeps the result in `packed`. The same content gives the same pack, because a pack has no times
 * and no owners. Of each mode, it keeps only whether the owner may execute the file. `umask` removes bits from the result.
 */
export async function pack(folder: string, items: readonly PackItem[], umask = 0): Promise<Packs[string]> {
  const { packTar } = await import('modern-tar');
  const entries = items.map(({ path, stat, linkpath }) => {
    const body = stat.isFile() ? readFileSync(join(folder, path)) : undefined;
    const type = body ? 'file' : linkpath ? 'symlink' : 'directory';
    const mode = (stat.mode & 0o100 ? 0o777 : 0o666) & ~umask;
    return {
      header: { name: path, type, mode, size: body?.length ?? 0, linkname: linkpath, mtime: new Date(0) },
      body,
    } as const;
  });
  const bytes = gzipSync(await packTar(entries), { level: 1 });
  const id = hash('sha256', bytes);
  packed.set(id, bytes);
  return { id, sha256: hash('sha256', entries[0]!.body ?? bytes) };
}
