/** Runs the system's tools, and the Python scripts that make the system calls which Node lacks. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';

/** The system's Python starts much faster than the shim of a version manager. */
export const SYSTEM_PATH = '/usr/sbin:/usr/bin:/sbin:/bin';

export const toolsPath = () => `${SYSTEM_PATH}:${process.env.PATH}`;

/** A tool that starts a user's command needs its whole path, because the user's variables can replace PATH. */
export function pathOfTool(name: string): string {
  const paths = toolsPath()
    .split(delimiter)
    .map((folder) => join(folder, name));
  return paths.find((path) => existsSync(path)) ?? name;
}

/** The start of a command line that runs a command as the root of a new user namespace, in a new network. */
export const UNSHARE = 'unshare --user --map-root-user --net';

/** The command line of a Python script. It ignores the user's variables and packages. */
export const python = (path: string) => ['python3', '-IS', path];

/** Resolves with the output of a system tool when it has ended. Rejects if it fails. */
export function runTool([command, ...args]: readonly string[]) {
  return promisify(execFile)(command!, args, { env: { PATH: toolsPath() } });
}

/** Makes `user` the owner of a path. */
export async function giveTo(user: string, path: string, ...options: '--recursive'[]): Promise<void> {
  await runTool(['chown', ...options, `${user}:`, path]);
}
