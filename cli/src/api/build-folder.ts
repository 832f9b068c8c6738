/** Packs a folder with a Dockerfile. Every builder gets this pack as its context, so all of them build the same files. */
import { existsSync, lstatSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '@skep/contract/unknown-values';
import { targetOf } from '@skep/host';
import { CliError, usageError } from '../basics/failure.ts';
import { printable } from '../basics/terminal/format.ts';
import { type PackItem, pack, requireSmallPack } from './packs.ts';

/** A packed folder with a Dockerfile. */
export interface BuildSource {
  /** Names the image in messages, as in "the image of redis". */
  readonly title: string;
  /** The SHA-256 of the pack. `packed` has its bytes. */
  readonly sha256: string;
}

/** Docker reads these two files even if .dockerignore lists them. */
const alwaysPacked = ['Dockerfile', '.dockerignore'];
/** Docker keeps the modes of the files that it copies into an image. */
const UMASK = 0o022;

/**
 * Packs the content of `folder` without what its .dockerignore excludes, and without the absolute paths in `skipped`.
 * Resolves with the pack's SHA-256. Rejects with `CliError` if a file cannot be read, if a link leads out of the
 * folder, or if the files are too large.
 */
export async function packBuildFolder(folder: string, skipped: readonly string[] = []): Promise<string> {
  const ignoreFile = join(folder, '.dockerignore');
  try {
    const items = await listItems(folder, skipped);
    for (const { path, linkpath } of items) {
      if (linkpath === undefined || (await staysInside(items, path, linkpath))) continue;
      const advice = `Replace it with a copy, or list it in ${ignoreFile}.`;
      throw usageError(
        printable(`The link ${path} leads out of ${folder}, so a build cannot use it. ${advice}`),
      );
    }
    requireSmallPack(
      items,
      `The files in ${folder}`,
      `List those that the build does not need in ${ignoreFile}.`,
    );
    const { id } = await pack(folder, items, UMASK);
    return id;
  } catch (error) {
    if (error instanceof CliError) throw error;
    throw usageError(
      printable(`${folder} cannot be read (${messageOf(error)}). List that file in ${ignoreFile}.`),
    );
  }
}

async function listItems(folder: string, skipped: readonly string[]): Promise<PackItem[]> {
  const ignoreFile = join(folder, '.dockerignore');
  const patterns = existsSync(ignoreFile) ? readFileSync(ignoreFile, 'utf8').split(/\r?\n/) : [];
  const { default: dockerignore } = await import('@balena/dockerignore');
  const rules = (dockerignore as unknown as typeof dockerignore.default)({ ignorecase: false }).add(patterns);
  const exceptions = patterns.flatMap((line) => /^\s*!\s*(?:\.?\/)*([^*?[\\]*)/.exec(line)?.[1] ?? []);
  /** An exception such as `!lib/*.js` can include files in an excluded folder. This compares its part before a wildcard. */
  const mayHaveException = (path: string) =>
    exceptions.some((start) => start.startsWith(`${path}/`) || path.startsWith(start));

  function itemsAt(path: string): PackItem[] {
    const place = join(folder, path);
    const isIgnored = rules.ignores(path) && !alwaysPacked.includes(path);
    if (skipped.includes(place) || (isIgnored && !mayHaveException(path))) return [];
    const stat = lstatSync(place);
    if (stat.isDirectory()) {
      const content = contentOf(path);
      return isIgnored && content.length === 0 ? [] : [{ path, stat }, ...content];
    }
    if (isIgnored) return [];
    if (stat.isSymbolicLink()) return [{ path, stat, linkpath: readlinkSync(place) }];
    // Docker skips sockets too.
    return stat.isFile() ? [{ path, stat }] : [];
  }

  function contentOf(path: string): PackItem[] {
    const names = readdirSync(join(folder, path)).sort();
    return names.flatMap((name) => itemsAt(join(path, name)));
  }

  return contentOf('.');
}

/** The way of one link can lead through others. */
async function staysInside(items: readonly PackItem[], path: string, linkpath: string): Promise<boolean> {
  const readLink = async (other: string) => items.find((item) => `./${item.path}` === other)?.linkpath;
  // `targetOf` keeps a link inside its top folder, which is `.` here.
  return (await targetOf(`./${path}`, linkpath, readLink)) !== undefined;
}
