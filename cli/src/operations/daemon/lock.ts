/** Lets concurrent commands start and stop the daemon one at a time. */
import { existsSync, rmSync, statSync, unlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Clock } from '@skep/host';
import { identifyProcess, isAlive } from '@skep/host/process-identity';
import { sleep } from '@skep/host/timing';
import { readIdentity } from '../../api/records.ts';

const LOCK_STALE_MS = 60_000;

/** Runs `work` under a lock file. The lock of a process that has ended counts as free. */
export async function locked<T>(
  directory: string,
  clock: Clock,
  signal: AbortSignal,
  work: () => Promise<T>,
): Promise<T> {
  const path = join(directory, 'starting.lock');
  for (;;) {
    try {
      writeFileSync(path, JSON.stringify(identifyProcess(process.pid)), { flag: 'wx', mode: 0o600 });
      break;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    }
    if (isAbandoned(path, clock)) rmSync(path, { force: true });
    await sleep(clock, 50, signal);
  }
  try {
    return await work();
  } finally {
    if (existsSync(path)) unlinkSync(path);
  }
}

function isAbandoned(path: string, clock: Clock): boolean {
  const holder = readIdentity(path);
  if (holder !== undefined) return !isAlive(holder);
  // The owner may have created the lock file but not written it yet, so only an old file is abandoned.
  const modifiedMs = statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? Number.POSITIVE_INFINITY;
  return clock.wallTime() - modifiedMs > LOCK_STALE_MS;
}
