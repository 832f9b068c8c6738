/** Inspects the files and symbolic links of a torrent on disk. */
import { type FileStat, type Host, HostError, isTextOf } from '@skep/host';
import { forEachLimit } from '@skep/host/timing';
import type { TorrentInfo } from '../../metainfo/index.ts';
import type { ForeignFile } from '../status.ts';
import type { FilePlace } from './file-places.ts';

const STAT_CONCURRENCY = 16;

/** File stats by index in `info.files`. A missing file is undefined. */
type FileStats = readonly (FileStat | undefined)[];

/** With `ignoreErrors`, an inaccessible file counts as missing. Otherwise it rejects with HostError. */
export async function statFiles(
  host: Host,
  root: string,
  places: readonly FilePlace[],
  ignoreErrors = false,
): Promise<FileStats> {
  const files: (FileStat | undefined)[] = [];
  await forEachLimit(places, STAT_CONCURRENCY, async ({ index, path }) => {
    const stat = await host.files.stat(`${root}/${path}`).catch((error: unknown) => {
      if (!ignoreErrors) throw error;
      return undefined;
    });
    files[index] = stat?.kind === 'file' ? stat : undefined;
  });
  return files;
}

/** Returns the missing links, and the obstacles: files or different links at the path of a link. */
export async function checkLinks(
  { files }: Pick<Host, 'files'>,
  root: string,
  links: TorrentInfo['links'],
): Promise<{ readonly missing: string[]; readonly obstacles: ForeignFile[] }> {
  const missing: string[] = [];
  const obstacles: ForeignFile[] = [];
  const readLink = (path: string) => files.readLink(`${root}/${path}`).catch(() => undefined);
  for (const link of links) {
    const place = `${root}/${link.path}`;
    const target = await readLink(link.path);
    const isOther = target !== undefined && !(await isTextOf(link, target, readLink));
    const isFile = target === undefined && (await files.stat(place))?.kind === 'file';
    if (isOther || isFile) obstacles.push({ path: link.path, length: 0, sizeBytes: 0, matchingBytes: 0 });
    else if (target === undefined) missing.push(link.path);
  }
  return { missing, obstacles };
}

/** Removes an obstacle. Rejects with `unsafe-path` if it is in a linked folder, which could be anywhere. */
export async function removeObstacle(
  { files }: Pick<Host, 'files'>,
  root: string,
  path: string,
): Promise<void> {
  let folder = root;
  for (const name of path.split('/').slice(0, -1)) {
    folder += `/${name}`;
    if ((await files.readLink(folder).catch(() => undefined)) !== undefined)
      throw new HostError(
        'unsafe-path',
        `Cannot replace ${path}, because ${folder} is a link. Remove that link, or choose another folder.`,
      );
  }
  await files.remove(`${root}/${path}`);
}
