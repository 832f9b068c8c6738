/** Looks at the places on disk where the files and links of a torrent belong. */
import { forEachLimit } from '../host/for-each-limit.ts';
import type { FileStat, Host } from '../host/host.ts';
import { relativeTarget } from '../host/relative-target.ts';
import type { TorrentInfo } from '../metainfo/index.ts';
import type { FilePlace } from './file-places.ts';
import type { FilesNow, ForeignFile } from './known-pieces.ts';

const STATS_AT_ONCE = 16;

export async function statFiles(host: Host, root: string, places: readonly FilePlace[]): Promise<FilesNow> {
  const files: (FileStat | undefined)[] = [];
  await forEachLimit(places, STATS_AT_ONCE, async ({ index, path }) => {
    const stat = await host.files.stat(`${root}/${path}`);
    files[index] = stat?.kind === 'file' ? stat : undefined;
  });
  return files;
}

/** Paths of links that are missing, and of those in whose place something else is. */
export async function lookAtLinks(
  { files }: Pick<Host, 'files'>,
  root: string,
  links: TorrentInfo['links'],
): Promise<{ readonly missing: string[]; readonly obstacles: ForeignFile[] }> {
  const missing: string[] = [];
  const obstacles: ForeignFile[] = [];
  for (const link of links) {
    const place = `${root}/${link.path}`;
    const target = await files.readLink(place).catch(() => undefined);
    const isOther = target !== undefined && target !== relativeTarget(link);
    const isFile = target === undefined && (await files.stat(place))?.kind === 'file';
    if (isOther || isFile) obstacles.push({ path: link.path, length: 0, sizeBytes: 0, matchingBytes: 0 });
    else if (target === undefined) missing.push(link.path);
  }
  return { missing, obstacles };
}
