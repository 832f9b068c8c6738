/** The guest's cgroups of version 2. Docker mounts them read-only or not at all, so the guest has its own mount. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const ROOT = '/run/cgroups';

/** Creates a cgroup unless it exists, and returns its folder. */
export function createCgroup(name: string): string {
  mkdirSync(ROOT, { recursive: true });
  if (!existsSync(join(ROOT, 'cgroup.procs'))) execFileSync('mount', ['--types', 'cgroup2', 'cgroup2', ROOT]);
  mkdirSync(join(ROOT, name), { recursive: true });
  return join(ROOT, name);
}

/** Moves this process into a cgroup. Its later children are born there. */
export function joinCgroup(name: string): void {
  writeFileSync(join(createCgroup(name), 'cgroup.procs'), String(process.pid));
}
