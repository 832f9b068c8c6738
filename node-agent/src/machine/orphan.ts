/**
 * Cleans up an ephemeral cluster after the command that created it was killed. Its agents are then orphaned:
 * the control API no longer responds. Each agent removes its own data, and the last agent also removes the
 * cluster's directory.
 */
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { AgentConfig } from '@skep/contract';
import { isAlive } from '@skep/host/process-identity';

/** Each of these files holds the pid and start time of a process that uses the cluster's directory. */
const identityFiles = new Set(['machine.json', 'owner.json']);

/** Does nothing unless the cluster is ephemeral. */
export function removeEphemeralData(
  config: Pick<AgentConfig, 'dataDirectory' | 'secretsDirectory' | 'ephemeralDirectory' | 'ephemeralRoot'>,
): void {
  const { ephemeralDirectory: own, ephemeralRoot: root } = config;
  // The data directory of a program is a link to a place inside its own directory.
  for (const path of own === undefined
    ? []
    : [config.secretsDirectory ?? [], config.dataDirectory, own].flat())
    rmSync(path, { recursive: true, force: true });
  if (root === undefined) return;
  if (!isInUse(root)) rmSync(root, { recursive: true, force: true });
}

/** Ignores errors, because other agents may be removing their directories. */
function isInUse(directory: string): boolean {
  try {
    return readdirSync(directory, { withFileTypes: true }).some((entry) => {
      const path = join(directory, entry.name);
      if (entry.isDirectory()) return entry.name !== 'content' && isInUse(path);
      return identityFiles.has(entry.name) && namesAnotherProcess(path);
    });
  } catch {
    return false;
  }
}

function namesAnotherProcess(path: string): boolean {
  try {
    const { pid, startTime } = JSON.parse(readFileSync(path, 'utf8'));
    return pid !== process.pid && typeof startTime === 'string' && isAlive({ pid, startTime });
  } catch {
    return false;
  }
}
