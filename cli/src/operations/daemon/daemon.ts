/**
 * The daemon is the user's local control API. `skep up` starts it, and `skep down` stops it after the last
 * cluster. Its URL and token are in the state directory, where only the user can read them.
 * On Kubernetes, the control API runs in a pod, and the daemon is the tunnel to it.
 */

import { existsSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { ApiClient } from '@skep/contract';
import { isTooOld } from '@skep/contract/cluster/compatibility';
import { isEarlier } from '@skep/contract/versions';
import type { Clock } from '@skep/host';
import { identifyProcess, isAlive } from '@skep/host/process-identity';
import { version } from '@skep/host/version';
import { startControlApi, stopControlApi } from '../../api/control-api-process.ts';
import { recordDiskPlace } from '../../api/disk-places.ts';
import {
  addressFile,
  type DaemonRecord,
  logFile,
  readAddress,
  readDaemonRecord,
  readIdentity,
  tokenFile,
} from '../../api/records.ts';
import { RunnerChoice, runnerEnvironment, withImageOf } from '../../api/runner-choice.ts';
import { supervise } from '../../api/supervise.ts';
import { downgradeRefusal, tooOldRefusal, versionAt } from '../../api/versions.ts';
import type { Context } from '../../basics/context.ts';
import { type CliError, usageError } from '../../basics/failure.ts';
import { newToken, readOrEmpty, readRecord, writePrivately } from '../../basics/private-files.ts';
import { awaitRestart } from '../../runners/kubernetes/pod-status.ts';
import { describeTarget } from '../../runners/kubernetes/target.ts';
import { endSilentTunnels, openTunnel, readAdminToken, statusOf } from '../../runners/kubernetes/tunnel.ts';
import { CONTROL_API, isBuild, ownBuild } from './builds.ts';
import { locked } from './lock.ts';
import { keepReserve, reserveFile } from './reserve.ts';
import { ensureSupervisor, stopSupervisor } from './supervision.ts';

export interface DaemonStart {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Gets each line about a migration, or about a pod that does not start. */
  readonly onNote?: (line: string) => void;
}

export function daemonStartOf({ host, interrupts, output }: Context): DaemonStart {
  return { clock: host.clock, signal: interrupts.signal, onNote: (line) => output.note(line) };
}

/** A build of Skep with its settings. */
export interface DaemonSetup {
  readonly folder: string;
  readonly runner: RunnerChoice;
}

/**
 * Returns the running daemon, or starts one with the saved state and runner. Rejects with `CliError` if the
 * requested runner settings differ from the saved ones. Otherwise, it first calls `prepare`.
 */
export async function ensureDaemon(
  directory: string,
  requested: RunnerChoice | undefined,
  start: DaemonStart,
  prepare?: () => Promise<void>,
): Promise<DaemonRecord> {
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  return locked(directory, start.clock, start.signal, async () => {
    const saved = readRunner(directory);
    const running = await currentDaemon(directory, start.clock);
    // The default image belongs to the version of Skep, and is no choice of the user's.
    if (
      saved &&
      requested &&
      !isDeepStrictEqual(withImageOf(version, requested), withImageOf(version, saved))
    )
      throw otherRunner(saved);
    await prepare?.();
    keepReserve(directory);
    if (running !== undefined) return running;
    const setup = saved
      ? savedSetup(directory)
      : { folder: ownBuild(directory), runner: requested ?? { name: 'process' } };
    return startDaemon(directory, setup, start);
  });
}

/** The build that ran last, or else this command's own. Throws `CliError` if that would be a downgrade. */
function savedSetup(directory: string): DaemonSetup {
  const runner = readRunner(directory) ?? { name: 'process' };
  const last = readAddress(addressFile(directory));
  if (isBuild(last?.folder)) return { folder: last.folder, runner };
  if (last?.version !== undefined && isEarlier(version, last.version)) throw downgradeRefusal(last.version);
  return { folder: ownBuild(directory), runner: withImageOf(version, runner) };
}

/** Like `readDaemonRecord`, but first ends a tunnel that no longer reaches its pod. It also follows a change of the release's token. */
export async function usableDaemon(directory: string, clock: Clock): Promise<DaemonRecord | undefined> {
  const record = readDaemonRecord(directory);
  const target = record && readRunner(directory)?.kubernetes;
  if (record === undefined || target === undefined) return record;
  const status = await statusOf(`${record.url}/v1/session`, { authorization: `Bearer ${record.token}` });
  if (status === 401) writePrivately(tokenFile(directory), await readAdminToken(target));
  if (status !== undefined) return readDaemonRecord(directory);
  await stopControlApi(record.process, clock, AbortSignal.abort());
  return undefined;
}

/** Returns the daemon if it runs. Rejects with `CliError` if it is too old for this command. */
export async function currentDaemon(directory: string, clock: Clock): Promise<DaemonRecord | undefined> {
  const record = await usableDaemon(directory, clock);
  if (record !== undefined) await refuseTooOld(record);
  return record;
}

/** Such a control API can take a request in another sense. The first one even deletes the disks with their cluster. */
async function refuseTooOld(record: DaemonRecord): Promise<void> {
  const running = record.version ?? (await versionAt(record.url))?.version;
  if (running !== undefined && isTooOld(running)) throw tooOldRefusal('the control API');
}

/** Whether the daemon was started and has not been stopped on purpose. */
export const isWanted = (directory: string): boolean => existsSync(addressFile(directory));

/**
 * Restarts the daemon if it exited unexpectedly. Its nodes keep running. Resolves with undefined if no daemon
 * should run. Rejects with `CliError`.
 */
export async function restartDaemon(
  directory: string,
  start: DaemonStart,
): Promise<DaemonRecord | undefined> {
  if (!isWanted(directory)) return undefined;
  const target = readRunner(directory)?.kubernetes;
  // This wait must not hold the lock. The supervisor would otherwise block all commands for as long as there is no pod.
  if (target !== undefined)
    await awaitRestart(target, start.clock, start.signal, start.onNote).catch((error) => {
      if (error.code !== 'not-installed') throw error;
    });
  return locked(directory, start.clock, start.signal, async () => {
    if (!isWanted(directory)) return undefined;
    return readDaemonRecord(directory) ?? startDaemon(directory, savedSetup(directory), start);
  });
}

/** The caller must hold the lock. A start that fails leaves the records and the supervisor as they are. */
export async function startDaemon(
  directory: string,
  { folder, runner }: DaemonSetup,
  start: DaemonStart,
): Promise<DaemonRecord> {
  const record: DaemonRecord = runner.kubernetes
    ? await startTunnel(directory, runner, start)
    : await startLocally(directory, { folder, runner }, start);
  const ofBuild = runner.kubernetes ? undefined : { folder, ...(await versionAt(record.url)) };
  writePrivately(runnerFile(directory), JSON.stringify(runner));
  writePrivately(addressFile(directory), JSON.stringify({ url: record.url, ...record.process, ...ofBuild }));
  ensureSupervisor(directory, folder);
  if (runner.kubernetes) await refuseTooOld(record);
  return { ...record, version: ofBuild?.version };
}

async function startTunnel(directory: string, runner: RunnerChoice, { clock, signal, onNote }: DaemonStart) {
  const { url } = readAddress(addressFile(directory)) ?? {};
  const options = { url, logFile: logFile(directory), exitWithParent: false, note: onNote };
  const tunnel = await openTunnel(runner.kubernetes!, options, clock, signal).catch((error) => {
    // After `helm uninstall`, the saved settings would only block other runners.
    if (error.code === 'not-installed') {
      recordDiskPlace(directory, runner, true);
      forgetDaemon(directory);
    }
    throw error;
  });
  writePrivately(tokenFile(directory), tunnel.token);
  return tunnel;
}

async function startLocally(
  directory: string,
  { folder, runner }: DaemonSetup,
  { clock, signal, onNote }: DaemonStart,
): Promise<DaemonRecord> {
  const token = ensureToken(directory);
  const stateDirectory = join(directory, 'control-api');
  // A command that was killed during a long start has left its control API without a record, and with the
  // store's lock.
  const unrecorded = readIdentity(join(stateDirectory, 'owner.json'));
  if (unrecorded !== undefined) await stopControlApi(unrecorded, clock, signal);
  const api = await startControlApi(
    {
      stateDirectory,
      signal,
      port: runner.apiPort ?? 0,
      adminTokenFile: tokenFile(directory),
      logFile: logFile(directory),
      exitWithParent: false,
      runner: runnerEnvironment(runner),
      onNote,
    },
    join(folder, CONTROL_API),
  );
  return { url: api.url, token, process: api.process };
}

/** Restarts the daemon after each crash, until it is stopped on purpose. Rejects when `signal` aborts. */
export function superviseDaemon(directory: string, clock: Clock, signal: AbortSignal): Promise<void> {
  const daemon = {
    isWanted: () => isWanted(directory),
    isRunning: () => readDaemonRecord(directory) !== undefined,
    restart: () => restartDaemon(directory, { clock, signal }),
    onError: (message: string) => console.error(`${new Date(clock.wallTime()).toISOString()} ${message}`),
  };
  const tunnel = () => readRunner(directory)?.kubernetes && readDaemonRecord(directory);
  return Promise.race([supervise(daemon, clock, signal), endSilentTunnels(tunnel, clock, signal)]);
}

/**
 * Stops a daemon that has no clusters, and waits for it to exit. Keeps its token, log and stored data. On
 * Kubernetes, it resolves with a sentence that says what happened to the control API.
 */
export function stopDaemon(directory: string, clock: Clock, hurry: AbortSignal): Promise<string | undefined> {
  return locked(directory, clock, hurry, () => stopUnderLock(directory, clock, hurry));
}

async function stopUnderLock(directory: string, clock: Clock, hurry: AbortSignal) {
  const target = readRunner(directory)?.kubernetes;
  const record = readDaemonRecord(directory);
  if (record !== undefined) await stopControlApi(record.process, clock, hurry);
  forgetDaemon(directory);
  return target && (await import('../../runners/kubernetes/release.ts')).retireRelease(target, hurry);
}

/**
 * Records that this command needs the daemon even while it has no clusters. The claim lasts until the command
 * exits or calls `releaseDaemon`.
 */
export function claimDaemon(directory: string): void {
  mkdirSync(claimsFolder(directory), { recursive: true, mode: 0o700 });
  pruneClaims(directory);
  writePrivately(ownClaimFile(directory), JSON.stringify(identifyProcess(process.pid)));
}

/**
 * Ends this command's claim, and stops the daemon if nothing else needs it. In that case, it resolves with a
 * sentence that says what happened to the control API.
 */
export function releaseDaemon(
  directory: string,
  api: ApiClient,
  clock: Clock,
  hurry: AbortSignal,
): Promise<string | undefined> {
  return locked(directory, clock, hurry, async () => {
    rmSync(ownClaimFile(directory), { force: true });
    // Read the claims first. Otherwise a command could create a cluster and exit between the two checks.
    if (pruneClaims(directory) > 0) return undefined;
    if (!(await isIdle(api, directory).catch(() => false))) return undefined;
    const retired = await stopUnderLock(directory, clock, hurry);
    return retired ?? 'Stopped the control API, because no clusters remain.';
  });
}

/** Removes the claims of commands that have exited, and returns the number of the others. */
function pruneClaims(directory: string): number {
  let living = 0;
  for (const name of readdirSync(claimsFolder(directory))) {
    const path = join(claimsFolder(directory), name);
    const owner = readIdentity(path);
    if (owner === undefined) continue;
    if (isAlive(owner)) living += 1;
    else rmSync(path, { force: true });
  }
  return living;
}

/**
 * Unfinished studies on Kubernetes keep their control API. Local ones continue after the next start. Also records whether disks
 * stay, because nobody could ask for that later.
 */
async function isIdle(api: ApiClient, directory: string): Promise<boolean> {
  if ((await api.listClusters({})).length > 0) return false;
  const runner = readRunner(directory);
  const disks = await api.listDisks({});
  if (runner !== undefined) recordDiskPlace(directory, runner, disks.length > 0);
  // Without the control API, an unknown machine would end itself, and `helm uninstall` would end it at once.
  if (disks.some(({ state }) => state === 'unknown-machine')) return false;
  if (runner?.kubernetes === undefined) return true;
  // Every command loads this module, but not the schemas of studies.
  const { listUnfinishedStudies } = await import('../../api/client.ts');
  return (await listUnfinishedStudies(api)).length === 0;
}

function forgetDaemon(directory: string): void {
  for (const file of [addressFile, runnerFile, reserveFile]) rmSync(file(directory), { force: true });
  stopSupervisor(directory);
}

/** Returns the daemon's runner settings. There are none after `stopDaemon`, or if its first start has failed. */
export function readRunner(directory: string): RunnerChoice | undefined {
  const remedy = 'Delete it, and run `skep up` with the --runner and the options that your clusters have.';
  return isWanted(directory) ? readRecord(runnerFile(directory), RunnerChoice, remedy) : undefined;
}

function otherRunner({ name, image, content = [], seedbox, kubernetes }: RunnerChoice): CliError {
  if (seedbox !== undefined) {
    const message = 'The seedbox is running with other network options. Run `skep ui --stop` first.';
    return usageError(message);
  }
  const paths = content.map((path) => ` with ${path}`).join('');
  const place = kubernetes ? `in ${describeTarget(kubernetes)}` : `on the ${name} runner`;
  const how = image === undefined ? place : `as containers of ${image}${paths}`;
  return usageError(
    `Your existing clusters run ${how}. Omit --runner and its options, stop the clusters with \`skep down\`, or set SKEP_STATE to another folder.`,
  );
}

const claimsFolder = (directory: string): string => join(directory, 'claims');
const ownClaimFile = (directory: string): string => join(claimsFolder(directory), `${process.pid}.json`);
const runnerFile = (directory: string): string => join(directory, 'runner.json');

function ensureToken(directory: string): string {
  const path = tokenFile(directory);
  const known = readOrEmpty(path).trim();
  if (known !== '') return known;
  const token = newToken();
  writePrivately(path, token);
  return token;
}
