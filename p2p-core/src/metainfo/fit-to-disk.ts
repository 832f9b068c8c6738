/** Adapts a torrent to the file system that stores its content. */
import type { Host, NameRules } from '@skep/host';
import { listed } from './errors.ts';
import type { TorrentInfo } from './info.ts';
import { safeComponent, safePaths } from './safe-paths.ts';

/** Returns `info` with names that the file system of `contentRoot` can store. Rejects with HostError. */
export async function fitToDisk(
  host: Pick<Host, 'files'>,
  contentRoot: string,
  info: TorrentInfo,
): Promise<TorrentInfo> {
  const rules = await host.files.nameRules(contentRoot);
  if (rules === 'linux') return info;
  // FAT has no links and no permissions, and Windows rarely allows them.
  return rename(rules === 'windows' ? withoutAttributes(info) : info, rules);
}

function withoutAttributes(info: TorrentInfo): TorrentInfo {
  const files = info.files.map(({ isExecutable, ...file }) => file);
  if (info.links.length === 0) return { ...info, files };
  const names = listed(info.links.map(({ path }) => path));
  const warning = `Links were left out, because the file system may not support them: ${names}.`;
  return { ...info, files, links: [], warnings: [...info.warnings, warning] };
}

function rename(info: TorrentInfo, rules: NameRules): TorrentInfo {
  const old = [...info.files.filter((file) => !file.isPadding), ...info.links].map(({ path }) => path);
  const paths = safePaths(
    undefined,
    old.map((path) => path.split('/')),
    rules,
  );
  const renamed = new Map(old.map((path, index) => [path, paths[index]!]));
  const changed = old.filter((path) => renamed.get(path) !== path);
  if (changed.length === 0) return info;
  // A link target may be a folder. Folders never get a number suffix, so sanitizing each name is enough.
  const newPath = (path: string) =>
    renamed.get(path) ??
    path
      .split('/')
      .map((name) => safeComponent(name, rules))
      .join('/');
  const warning = `Names that the file system cannot store were changed: ${listed(changed)}.`;
  return {
    ...info,
    name: safeComponent(info.name, rules),
    files: info.files.map((file) => ({ ...file, path: newPath(file.path) })),
    links: info.links.map(({ path, target }) => ({ path: newPath(path), target: newPath(target) })),
    warnings: [...info.warnings, warning],
  };
}
