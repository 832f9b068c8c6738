/** Adapts a torrent to the file system that stores its content. */
import type { Files, Host, NameRules } from '@skep/host';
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
  if (rules === 'linux') return withAccentsOnDisk(host.files, contentRoot, info);
  // FAT has no links and no permissions, and Windows rarely allows them.
  return rename(rules === 'windows' ? withoutAttributes(info) : info, rules);
}

/**
 * Macs often write accents decomposed (Unicode NFD), and others composed (NFC). Linux sees two names there. If a
 * name is absent, and exactly one name in its folder differs only in this way, the result uses that one.
 */
async function withAccentsOnDisk(files: Files, root: string, info: TorrentInfo): Promise<TorrentInfo> {
  const renamed = new Map<string, string>();
  const nameOf = (parts: string[]) => parts[0]!;

  /** `paths` are split into names, and relative to `folder`. `onDisk` is the real path of that folder. */
  async function visit(folder: string, onDisk: string, paths: string[][]): Promise<void> {
    const children = Map.groupBy(
      paths.filter((parts) => parts.some((name) => /\P{ASCII}/u.test(name))),
      nameOf,
    );
    if (children.size === 0) return;
    // The store reports an unreadable folder when it opens the files.
    const entries = await files.list(onDisk).catch(() => []);
    if (entries.length === 0) return;
    const present = Map.groupBy(entries, ({ name }) => name.normalize());
    const wanted = Map.groupBy(new Set(paths.map(nameOf)), (name) => name.normalize());
    for (const [name, below] of children) {
      const matches = present.get(name.normalize()) ?? [];
      const isClear = matches.length === 1 && wanted.get(name.normalize())!.length === 1;
      const actual = isClear ? matches[0]!.name : name;
      if (actual !== name) renamed.set(folder + name, actual);
      const rest = below.filter((parts) => parts.length > 1).map((parts) => parts.slice(1));
      await visit(`${folder}${name}/`, `${onDisk}/${actual}`, rest);
    }
  }

  await visit(
    '',
    root,
    [...info.files, ...info.links].map(({ path }) => path.split('/')),
  );
  if (renamed.size === 0) return info;
  return mapPaths(info, (path) =>
    path
      .split('/')
      .map((name, at, parts) => renamed.get(parts.slice(0, at + 1).join('/')) ?? name)
      .join('/'),
  );
}

function mapPaths(info: TorrentInfo, newPath: (path: string) => string): TorrentInfo {
  return {
    ...info,
    name: newPath(info.name),
    files: info.files.map((file) => ({ ...file, path: newPath(file.path) })),
    links: info.links.map(({ path, target }) => ({ path: newPath(path), target: newPath(target) })),
  };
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
  return { ...mapPaths(info, newPath), warnings: [...info.warnings, warning] };
}
