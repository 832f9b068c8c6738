/**
 * Ends the processes that were started in a session. Background jobs, tunnels and the CDK have process groups of their
 * own and may lose their parent, so an inherited variable identifies them.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

/** Holds the session's temporary folder. */
export const SESSION_VARIABLE = 'SKEP_AWS_LOCAL';

const GRACE_MS = 5_000;
const POLL_MS = 100;

export async function endProcesses(session: string): Promise<void> {
  const remaining = () => processesWith(SESSION_VARIABLE, session);
  signalAll(remaining(), 'SIGTERM');
  const deadlineMs = performance.now() + GRACE_MS;
  while (remaining().length > 0 && performance.now() < deadlineMs) await sleep(POLL_MS);
  signalAll(remaining(), 'SIGKILL');
}

/** Returns the ids of the processes that started with this environment variable. */
export function processesWith(name: string, value: string): number[] {
  const pids = readdirSync('/proc').map(Number).filter(Number.isInteger);
  return pids.filter((pid) => {
    try {
      return readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0').includes(`${name}=${value}`);
    } catch {
      // The process has exited, or belongs to another user.
      return false;
    }
  });
}

function signalAll(pids: readonly number[], signal: NodeJS.Signals): void {
  for (const pid of pids) {
    try {
      process.kill(pid, signal);
    } catch {
      // The process has already exited.
    }
  }
}
