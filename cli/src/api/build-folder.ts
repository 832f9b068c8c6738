/** Packs the context of a build. Every builder gets this pack, so all of them build the same files. */
import {
  existsSync,
  lstatSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  statSync,
} from 'node:fs';
import { join, relative } from 'node:path';
import type { NewBuild } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import { targetOf } from '@skep/host';
import { CliError, usageError } from '../basics/failure.ts';
import { printable } from '../basics/terminal/format.ts';
import { isResult } from './own-results.ts';
import { type PackItem, pack, requireSmallPack } from './packs.ts';

export interface PackedContext {
  /** The SHA-256 of the pack. `packed` has its bytes. */
  readonly pack: string;
  /** The path of the Dockerfile in the pack. */
  readonly dockerfile: string;
  readonly items: readonly PackItem[];
}

/** All that a builder needs. */
export interface BuildSource extends PackedContext, Pick<NewBuild, 'args' | 'target' | 'rebuild'> {
  /** Names the image in messages, as in "the image of redis". */
  readonly title: string;
}

/** The name in the pack of a Dockerfile that lies outside its context. */
const OUTSIDE_DOCKERFILE = '.skep.Dockerfile';
/** Docker keeps the modes of the files that it copies into an image. */
const UMASK = 0o022;

/**
 * Packs the content of `folder` and its Dockerfile. Leaves out what Docker would ignore, Skep's results, and the absolute paths
 * in `skipped`. Rejects with `CliError` if a file cannot be read, if a link leads out of the folder, or if the files are too large.
 */
export async function packBuildFolder(
  folder: string,
  dockerfilePath = join(folder, 'Dockerfile'),
  skipped: readonly string[] = [],
): Promise<PackedContext> {
  // As in BuildKit, a Dockerfile's own rules replace those of the context.
  const ownRules = `${dockerfilePath}.dockerignore`;
  const ignoreFile = existsSync(ownRules) ? ownRules : join(folder, '.dockerignore');
  try {
    const items = await listItems(folder, ignoreFile, skipped);
    const source = realpathSync(dockerfilePath);
    const inContext = relative(realpathSync(folder), source);
    const dockerfile = inContext.startsWith('../') ? OUTSIDE_DOCKERFILE : inContext;
    // Docker reads the Dockerfile even if its rules exclude it.
    if (!items.some(({ path }) => path === dockerfile))
      items.push({ path: dockerfile, stat: statSync(source), source });
    const outside = await linkToOutside(items);
    if (outside !== undefined) {
      const advice = `Replace it with a copy, or list it in ${ignoreFile}.`;
      throw usageError(
        printable(`The link ${outside} leads out of ${folder}, so a build cannot use it. ${advice}`),
      );
    }
    requireSmallPack(
      items,
      `The files in ${folder}`,
      `List those that the build does not need in ${ignoreFile}.`,
    );
    const { id } = await pack(folder, items, UMASK);
    return { pack: id, dockerfile, items };
  } catch (error) {
    if (error instanceof CliError) throw error;
    throw usageError(
      printable(`${folder} cannot be read (${messageOf(error)}). List that file in ${ignoreFile}.`),
    );
  }
}

async function listItems(
  folder: string,
  ignoreFile: string,
  skipped: readonly string[],
): Promise<PackItem[]> {
  const patterns = existsSync(ignoreFile) ? readFileSync(ignoreFile, 'utf8').split(/\r?\n/) : [];
  const { default: dockerignore } = await import('@balena/dockerignore');
  const rules = (dockerignore as unknown as typeof dockerignore.default)({ ignorecase: false }).add(patterns);
  const exceptions = patterns.flatMap((line) => /^\s*!\s*(?:\.?\/)*([^*?[\\]*)/.exec(line)?.[1] ?? []);
  /** An exception such as `!lib/*.js` can include files in an excluded folder. This compares its part before a wildcard. */
  const mayHaveException = (path: string) =>
    exceptions.some((start) => start.startsWith(`${path}/`) || path.startsWith(start));

  /** Returns undefined for a result of Skep, and for a folder that has only results. */
  function itemsAt(path: string): PackItem[] | undefined {
    const place = join(folder, path);
    const isIgnored = rules.ignores(path);
    if (isIgnored && !mayHaveException(path)) return [];
    const stat = lstatSync(place);
    if (skipped.includes(place) || isResult(place, stat.isDirectory())) return undefined;
    if (stat.isDirectory()) {
      const parts = partsOf(path);
      if (parts.length > 0 && parts.every((part) => part === undefined)) return undefined;
      const content = parts.flatMap((part) => part ?? []);
      return isIgnored && content.length === 0 ? [] : [{ path, stat }, ...content];
    }
    if (isIgnored) return [];
    if (stat.isSymbolicLink()) return [{ path, stat, linkpath: readlinkSync(place) }];
    // Docker skips sockets too.
    return stat.isFile() ? [{ path, stat }] : [];
  }

  function partsOf(path: string) {
    const names = readdirSync(join(folder, path)).sort();
    return names.map((name) => itemsAt(join(path, name)));
  }

  return partsOf('.').flatMap((part) => part ?? []);
}

/** The path of a link that leads out of the pack. The way of one link can lead through others. */
async function linkToOutside(items: readonly PackItem[]): Promise<string | undefined> {
  // `targetOf` keeps a link inside its top folder, which is `.` here.
  const links = new Map<string, string>(
    items.flatMap(({ path, linkpath }) => (linkpath ? [[`./${path}`, linkpath] as const] : [])),
  );
  for (const [path, linkpath] of links) {
    if ((await targetOf(path, linkpath, async (other) => links.get(other))) === undefined)
      return path.slice(2);
  }
  return undefined;
}
