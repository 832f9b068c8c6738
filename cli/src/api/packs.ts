/** Turns files on this computer into a pack, which is a .tar.gz file named by its SHA-256. */
import { hash } from 'node:crypto';
import { readFileSync, type Stats } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import type { Packs } from '@skep/contract';
import { countOf } from '@skep/contract/words';
import { usageError } from '../basics/failure.ts';
import { formatBytes, printable } from '../basics/terminal/format.ts';
import { packed } from './upload.ts';

/** A file, a folder or a link. Its path is relative to the folder that is packed. */
export interface PackItem {
  readonly path: string;
  readonly stat: Stats;
  /** The file that has the content, if that is not at `path`. */
  readonly source?: string;
  /** The target of a link. */
  readonly linkpath?: string;
}

const MAX_BYTES = 256 * 2 ** 20;
const NAMED_PARTS = 5;
/** A message names a part of a folder instead of the folder, if it has this share of the bytes. */
const MAIN_SHARE = 0.8;

const bytesIn = (items: readonly PackItem[]): number =>
  items.reduce((sum, { stat }) => sum + (stat.isFile() ? stat.size : 0), 0);

/** For example "12 files, 1.5 MiB". */
export const describeItems = (items: readonly PackItem[]): string =>
  `${countOf(items.filter(({ stat }) => !stat.isDirectory()).length, 'file')}, ${formatBytes(bytesIn(items))}`;

/** The files and folders that lie `depth` levels below the top, largest first. */
function largestParts(items: readonly PackItem[], depth = 1): { path: string; bytes: number }[] {
  const parts = Map.groupBy(items, ({ path }) => path.split('/').slice(0, depth).join('/'));
  const sizes = [...parts].map(([path, content]) => {
    const bytes = bytesIn(content);
    const [largest] = largestParts(
      content.filter((each) => each.path !== path),
      depth + 1,
    );
    return largest && largest.bytes >= MAIN_SHARE * bytes ? largest : { path, bytes };
  });
  return sizes.sort((one, other) => other.bytes - one.bytes);
}

/** Throws `CliError` if the items are too large. `subject` begins its message, and `advice` ends it. */
export function requireSmallPack(items: readonly PackItem[], subject: string, advice: string): void {
  if (bytesIn(items) <= MAX_BYTES) return;
  const names = largestParts(items)
    .slice(0, NAMED_PARTS)
    .map(({ path, bytes }) => `${printable(path)} (${formatBytes(bytes)})`);
  throw usageError(
    `${subject} have ${formatBytes(bytesIn(items))}, but the limit is ${formatBytes(MAX_BYTES)}. ` +
      `The largest are ${names.join(', ')}. ${advice}`,
  );
}

/**
 * Packs the items, and keeps the result in `packed`. The same content gives the same pack, because a pack has no times
 * and no owners. Of each mode, it keeps only whether the owner may execute the file. `umask` removes bits from the result.
 */
export async function pack(folder: string, items: readonly PackItem[], umask = 0): Promise<Packs[string]> {
  const { packTar } = await import('modern-tar');
  const entries = items.map(({ path, stat, linkpath, source = join(folder, path) }) => {
    const body = stat.isFile() ? readFileSync(source) : undefined;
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

/** Returns the pack of these items as a .tar file that has the times of their last changes. */
export async function withTimes(id: string, items: readonly PackItem[]): Promise<Uint8Array> {
  const { packTar, unpackTar } = await import('modern-tar');
  const entries = await unpackTar(gunzipSync(packed.get(id)!));
  return packTar(
    entries.map(({ header, data }, at) => ({
      header: { ...header, mtime: items[at]!.stat.mtime },
      body: data,
    })),
  );
}
