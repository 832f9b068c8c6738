/** Reaches the program of a running machine by the machine's process ID, for `skep exec`, `skep port-forward` and `--keep-data`. */
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { type AgentConfig, EXEC_SCRIPT, needsRoot } from '@skep/contract';
import { HostError } from '@skep/host';
import { commandIn, inNetworkOf, pathIn } from '@skep/linux/namespaces';

/** A machine works in its own directory. See directories.ts. */
function configOf(pid: string): AgentConfig {
  const path = `/proc/${pid}/cwd/agent.json`;
  if (!existsSync(path))
    throw new HostError('not-found', "The node's machine has just ended. See `skep nodes`.");
  return JSON.parse(readFileSync(path, 'utf8'));
}

/** Returns the start of a command line that runs a command beside the machine's program. */
export function execInProcess(pid: string): string[] {
  const config = configOf(pid);
  const enter = config.shapesInKernel ? commandIn(Number(pid), { needsRoot: needsRoot(config) }) : [];
  return [...enter, 'sh', join(config.dataDirectory, EXEC_SCRIPT)];
}

/**
 * Returns the start of a command line that runs a command in the machine's network. A machine without its own network
 * has only an address on this computer, which is then `host`.
 */
export function networkOfProcess(pid: string): { enter: string[]; host?: string } {
  const config = configOf(pid);
  if (!config.shapesInKernel) return { enter: [], host: config.listen.host };
  return { enter: inNetworkOf(Number(pid), { needsRoot: needsRoot(config) }) };
}

/** Returns the path at which this process can read the machine's SKEP_DATA. */
export function dataFolderInProcess(pid: string): string {
  const { dataDirectory, powerCuts } = configOf(pid);
  // Only the machine has mounted its disk for power cuts.
  return powerCuts
    ? join(pathIn(Number(pid), dataDirectory), 'disk/program')
    : join(realpathSync(dataDirectory), 'program');
}
