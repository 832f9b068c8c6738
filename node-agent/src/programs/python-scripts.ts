/** Starts the Python scripts of this folder, which make the system calls that Node lacks. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { promisify } from 'node:util';

/** Resolves with the script's output when it has ended. Rejects if it fails. */
export function runPython(script: string, ...args: string[]) {
  // The system's Python starts much faster than the shim of a version manager.
  const env = { PATH: `/usr/sbin:/usr/bin:/sbin:/bin:${process.env.PATH}` };
  return promisify(execFile)('python3', ['-IS', join(import.meta.dirname, script), ...args], { env });
}

/**
 * Until `signal` aborts, each process that writes to `path` gets its own file in the same folder. Resolves when that
 * has begun. Rejects without Python, or if the file system has no leases. See skep-assertion-files.py.
 */
export async function separateWriters(path: string, signal: AbortSignal): Promise<void> {
  signal.throwIfAborted();
  const script = runPython('skep-assertion-files.py', path);
  signal.addEventListener('abort', () => script.child.kill());
  await Promise.race([script, once(script.child.stdout!, 'data')]);
}
