/** The supervisor is the process that restarts the daemon after a crash. */
import { spawn } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';
import { join } from 'node:path';
import {
  commandLineOf,
  identifyProcess,
  isAlive,
  type ProcessIdentity,
  signalProcess,
} from '@skep/host/process-identity';
import { logFile, readIdentity } from '../../api/records.ts';
import { withoutInheritedFiles } from '../../basics/inherited-files.ts';
import { writePrivately } from '../../basics/private-files.ts';
import { buildOf, SUPERVISOR } from './builds.ts';

const supervisorFile = (directory: string): string => join(directory, 'supervisor.json');

/** Returns the supervisor if it runs, and is not this process. */
function otherSupervisor(directory: string): ProcessIdentity | undefined {
  const known = readIdentity(supervisorFile(directory));
  return known !== undefined && known.pid !== process.pid && isAlive(known) ? known : undefined;
}

/** The command line of the `skep service run` that supervises the daemon, if one does. Only its restart can upgrade the daemon. */
export function serviceCommandLine(directory: string): string | undefined {
  const supervisor = otherSupervisor(directory);
  return supervisor && buildOf(supervisor) === undefined ? commandLineOf(supervisor.pid) : undefined;
}

/** Starts the supervisor of a build, unless it runs. It replaces that of another build, which would bring its own control API back. */
export function ensureSupervisor(directory: string, build: string): void {
  if (isSelf(directory)) return;
  const running = otherSupervisor(directory);
  if (running !== undefined && (buildOf(running) ?? build) === build) return;
  if (running !== undefined) signalProcess(running, 'SIGKILL');
  const log = openSync(logFile(directory), 'a', 0o600);
  const child = withoutInheritedFiles(['ignore', 'ignore', log], (stdio) =>
    spawn(process.execPath, [join(build, SUPERVISOR), directory], { detached: true, stdio }),
  );
  closeSync(log);
  // Ignore a failed start. Without the supervisor, the next command restarts a crashed daemon.
  child.on('error', () => undefined);
  child.unref();
  const identity = child.pid === undefined ? undefined : identifyProcess(child.pid);
  if (identity !== undefined) writePrivately(supervisorFile(directory), JSON.stringify(identity));
}

function isSelf(directory: string): boolean {
  const known = readIdentity(supervisorFile(directory));
  return known?.pid === process.pid && isAlive(known);
}

/** Records this process as the supervisor, so that no other one starts. */
export function becomeSupervisor(directory: string): void {
  writePrivately(supervisorFile(directory), JSON.stringify(identifyProcess(process.pid)));
}

export function stopSupervisor(directory: string): void {
  const supervisor = otherSupervisor(directory);
  if (supervisor !== undefined) signalProcess(supervisor, 'SIGTERM');
}
