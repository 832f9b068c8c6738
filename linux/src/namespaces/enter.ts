/** Reaches into the namespaces of a running holder from outside. */
import { realpathSync } from 'node:fs';
import { join } from 'node:path';
import { python } from '../computer/tools.ts';

/** The options of `nsenter` for the namespaces that the holder with this process ID keeps. */
export const namespacesOf = (pid: number): string[] => [
  `--target=${pid}`,
  '--net',
  '--uts',
  '--ipc',
  '--mount',
  `--pid=/proc/${pid}/ns/pid_for_children`,
];

/** Returns the start of a command line that runs a user's command in a holder's node. It works on a terminal too. */
export function commandIn(pid: number, { needsRoot }: { needsRoot: boolean }): string[] {
  const enter = ['nsenter', '--preserve-credentials', ...namespacesOf(pid)];
  const inChild = ['--no-fork', ...python(join(import.meta.dirname, 'skep-exec.py'))];
  if (needsRoot) return [...enter, ...inChild];
  // The holder's user namespace owns the others, so only it gives the right to enter them.
  const becomeUser = ['nsenter', '--target=1', '--preserve-credentials', '--user'];
  return [...enter, '--user', ...inChild, ...becomeUser];
}

/** Returns the start of a command line that runs a command in a holder's network, but in no other of its namespaces. */
export function inNetworkOf(pid: number, { needsRoot }: { needsRoot: boolean }): string[] {
  return ['nsenter', `--target=${pid}`, '--preserve-credentials', '--net', ...(needsRoot ? [] : ['--user'])];
}

/** Returns the path at which this process sees `folder` with the mounts of the process `pid`. */
export function pathIn(pid: number, folder: string): string {
  // A link with an absolute target would lead out of those mounts.
  return `/proc/${pid}/root${realpathSync(folder)}`;
}
