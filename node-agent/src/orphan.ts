/**
 * Cleans up an ephemeral cluster after the command that created it was killed. Its agents are then orphaned:
 * the control API no longer responds. Each agent removes its own data, and the last agent also removes the
 * cluster's directory.
 */
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { AgentConfig } from '@skep/contract';
import { isAlive, type ProcessIdentity } from '@skep/host/process-identity';

/** Each of these files holds the pid and start time of a process that uses the cluster's directory. */
const identityFiles = new Set(['machine.json', 'owner.json']);

/** Does nothing unless the cluster is ephemeral. */
export function removeEphemeralData(
  config: Pick<AgentConfig, 'dataDirectory' | 'ephemeralDirectory' | 'ephemeralRoot'>,
): void {
  const { ephemeralDirectory: own, ephemeralRoot: root } = config;
  // The data directory of a program is a link to a place inside its own directory.
  for (const path of own === undefined ? [] : [config.dataDirectory, own])
    rmSync(path, { recursive: true, force: true });
  if (root === undefined) return;
  const others = identitiesBelow(root).filter((identity) => identity.pid !== process.pid);
  if (!others.some(isAlive)) rmSync(root, { recursive: true, force: true });
}

function identitiesBelow(root: string): ProcessIdentity[] {
  return filesBelow(root).flatMap((path) => {
    try {
      const { pid, startTime } = JSON.parse(readFileSync(path, 'utf8'));
      return typeof pid === 'number' && typeof startTime === 'string' ? [{ pid, startTime }] : [];
    } catch {
      return [];
    }
  });
}

/** Finds identity files. Ignores errors because other agents may be removing their directories. */
function filesBelow(directory: string): string[] {
  try {
    return readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
      const path = join(directory, entry.name);
      if (entry.isDirectory() && entry.name !== 'content') return filesBelow(path);
      return identityFiles.has(entry.name) ? [path] : [];
    });
  } catch {
    return [];
  }
}
