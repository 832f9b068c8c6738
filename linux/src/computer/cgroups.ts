/** Finds the files of this process's control groups. See cgroups(7). */
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** Returns no text if the file cannot be read. */
export type ReadFile = (path: string) => string;

export const readOrEmpty: ReadFile = (path) => {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
};

/** The folders of this process's cgroup for a controller and of all cgroups above it, from the top. */
export function cgroupFolders(controller: string, read: ReadFile): string[] {
  // A line for version 1 names its controllers, and comes before the line for version 2.
  const pattern = new RegExp(`^\\d+:((?:\\w+,)*${controller}(?:,\\w+)*|):(/.*)`, 'm');
  const [, controllers = '', own = '/'] = pattern.exec(read('/proc/self/cgroup')) ?? [];
  const groups = [own];
  while (groups[0] !== '/') groups.unshift(dirname(groups[0]!));
  return groups.map((group) => join('/sys/fs/cgroup', controllers, group));
}
