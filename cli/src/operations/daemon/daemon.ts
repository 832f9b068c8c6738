/**
 * The daemon is the user's local control API. `skep up` starts it, and `skep down` stops it after the last
 * cluster. Its URL and token are in the state directory, where only the user can read them.
 * On Kubernetes, the control API runs in a pod, and the daemon is the tunnel to it.
 */

import { spawn, spawnSync } from 'node:child_process';
import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  rmSync,
  statSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { ApiClient } from '@skep/contract';
import type { Clock } from '@skep/host';
import { identifyProcess, isAlive, type ProcessIdentity, signalProcess } from '@skep/host/process-identity';
import { sleep } from '@skep/host/timing';
import { version } from '@skep/host/version';
import * as z from 'zod';
import { startControlApi, stopControlApi } from '../../api/control-api-process.ts';
import { recordDiskPlace } from '../../api/disk-places.ts';
import {
  addressFile,
  type DaemonRecord,
  readAddress,
  readDaemonRecord,
  tokenFile,
} from '../../api/records.ts';
import { RunnerChoice, runnerEnvironment } from '../../api/runner-choice.ts';
import { supervise } from '../../api/supervise.ts';
import type { Context } from '../../basics/context.ts';
import { type CliError, notFoundError, usageError } from '../../basics/failure.ts';
import { withoutInheritedFiles } from '../../basics/inherited-files.ts';
import {
  newToken,
  readOrEmpty,
  readProcessRecord,
  readRecord,
  writePrivately,
} from '../../basics/private-files.ts';
import { builtFile } from '../../basics/programs.ts';
import { describeTarget, upgradeCommand } from '../../runners/kubernetes/target.ts';
import { endSilentTunnels, openTunnel, responds } from '../../runners/kubernetes/tunnel.ts';
import { format1Refusal, hasFormat1 } from './format-1.ts';
import { keepReserve, reserveFile } from './reserve.ts';

const Identity = z.object({ pid: z.int(), startTime: z.string() });

export interface DaemonStart {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Gets each line about a migration. */
  readonly onNote?: (line: string) => void;
  /** Lets the command replace a local control API that has the format 1, which restarts all nodes. */
  readonly mayUpgrade?: boolean;
}

export function daemonStartOf({ host, interrupts, output }: Context, mayUpgrade = false): DaemonStart {
  return { clock: host.clock, signal: interrupts.signal, onNote: (line) => output.note(line), mayUpgrade };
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
    const running = await usableDaemon(directory, start.clock);
    const isOld = running !== undefined && (await hasFormat1(running));
    // A control API that starts anyway can take another image of Skep.
    const mayChangeImage = saved?.image !== undefined && (running === undefined || isOld);
    const allowed = mayChangeImage ? { ...saved, image: requested?.image ?? saved.image } : saved;
    if (saved !== undefined && requested !== undefined && !isDeepStrictEqual(requested, allowed))
      throw otherRunner(saved);
    await prepare?.();
    keepReserve(directory);
    if (running !== undefined && !isOld) return running;
    const runner = allowed ?? requested ?? { name: 'process' };
    if (running !== undefined) await retireFormat1(directory, running, runner, start);
    return startDaemon(directory, runner, start);
  });
}

/** Like `readDaemonRecord`, but first ends a tunnel that no longer reaches its pod. */
async function usableDaemon(directory: string, clock: Clock): Promise<DaemonRecord | undefined> {
  const record = readDaemonRecord(directory);
  if (record === undefined || !readRunner(directory)?.kubernetes || (await responds(record.url)))
    return record;
  await stopControlApi(record.process, clock, AbortSignal.abort());
  return undefined;
}

/**
 * Returns the daemon if it runs and this version can use it. With `mayUpgrade`, it replaces one of format 1.
 * Rejects with `CliError`.
 */
export async function currentDaemon(
  directory: string,
  start: DaemonStart,
): Promise<DaemonRecord | undefined> {
  const record = await usableDaemon(directory, start.clock);
  return record && (await hasFormat1(record)) ? ensureDaemon(directory, undefined, start) : record;
}

/**
 * Stops a control API of format 1, so that the next one migrates its store. Its nodes run until that one
 * stops them.
 */
async function retireFormat1(
  directory: string,
  old: DaemonRecord,
  { name, image, dockerHost, kubernetes }: RunnerChoice,
  { clock, signal, onNote, mayUpgrade }: DaemonStart,
): Promise<void> {
  if (kubernetes) throw format1Refusal(upgradeCommand(kubernetes));
  if (!mayUpgrade) throw format1Refusal();
  // Without its image, the new control API would not start, and the nodes would end themselves.
  const engine = dockerHost === undefined ? [] : ['--host', dockerHost];
  if (name === 'docker' && spawnSync('docker', [...engine, 'image', 'inspect', image!]).status !== 0)
    throw notFoundError(
      `The upgrade needs the image ${image}. Nothing was changed. Build it with \`docker build -t ${image} .\` in Skep's folder.`,
    );
  onNote?.('Replacing the control API of an earlier Skep.');
  // The old supervisor would start the old control API again.
  const supervisor = readSupervisor(directory);
  if (supervisor !== undefined) await stopControlApi(supervisor, clock, AbortSignal.abort());
  await stopControlApi(old.process, clock, signal);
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
  return locked(directory, start.clock, start.signal, async () => {
    if (!isWanted(directory)) return undefined;
    const runner = readRunner(directory) ?? { name: 'process' };
    return readDaemonRecord(directory) ?? startDaemon(directory, runner, start);
  });
}

async function startDaemon(
  directory: string,
  runner: RunnerChoice,
  start: DaemonStart,
): Promise<DaemonRecord> {
  const record: DaemonRecord = runner.kubernetes
    ? await startTunnel(directory, runner, start)
    : await startLocally(directory, runner, start);
  writePrivately(
    addressFile(directory),
    JSON.stringify({ url: record.url, ...record.process, version: record.version }),
  );
  ensureSupervisor(directory);
  if (runner.kubernetes && (await hasFormat1(record)))
    throw format1Refusal(upgradeCommand(runner.kubernetes));
  return record;
}

async function startTunnel(directory: string, runner: RunnerChoice, { clock, signal }: DaemonStart) {
  const { url } = readAddress(addressFile(directory)) ?? {};
  const options = { url, logFile: logFile(directory), exitWithParent: false };
  const tunnel = await openTunnel(runner.kubernetes!, options, clock, signal).catch((error) => {
    // After `helm uninstall`, the saved settings would only block other runners.
    if (error.code === 'not-installed') {
      recordDiskPlace(directory, runner, true);
      forgetDaemon(directory);
    }
    throw error;
  });
  writePrivately(runnerFile(directory), JSON.stringify(runner));
  writePrivately(tokenFile(directory), tunnel.token);
  return tunnel;
}

async function startLocally(
  directory: string,
  runner: RunnerChoice,
  { clock, signal, onNote }: DaemonStart,
): Promise<DaemonRecord> {
  writePrivately(runnerFile(directory), JSON.stringify(runner));
  const token = ensureToken(directory);
  const stateDirectory = join(directory, 'control-api');
  // A command that was killed during a long start has left its control API without a record, and with the
  // store's lock.
  const unrecorded = readProcessRecord(join(stateDirectory, 'owner.json'), Identity);
  if (unrecorded !== undefined) await stopControlApi(unrecorded, clock, signal);
  const api = await startControlApi({
    stateDirectory,
    signal,
    // 0 picks a free port. But if clusters exist, the control API reuses the port that their agents know.
    port: runner.apiPort ?? 0,
    adminTokenFile: tokenFile(directory),
    logFile: logFile(directory),
    exitWithParent: false,
    runner: runnerEnvironment(runner),
    onNote,
  });
  return { url: api.url, token, process: api.process, version };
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

/** Starts the supervisor process unless it is already running. */
function ensureSupervisor(directory: string): void {
  if (readSupervisor(directory) !== undefined) return;
  const log = openSync(logFile(directory), 'a', 0o600);
  const child = withoutInheritedFiles(['ignore', 'ignore', log], (stdio) =>
    spawn(process.execPath, [builtFile('supervisor.mjs'), directory], { detached: true, stdio }),
  );
  closeSync(log);
  // Ignore a failed start. Without the supervisor, the next command restarts a crashed daemon.
  child.on('error', () => undefined);
  child.unref();
  const identity = child.pid === undefined ? undefined : identifyProcess(child.pid);
  if (identity !== undefined) writePrivately(supervisorFile(directory), JSON.stringify(identity));
}

/** Records this process as the supervisor, so that no other one starts. */
export function becomeSupervisor(directory: string): void {
  writePrivately(supervisorFile(directory), JSON.stringify(identifyProcess(process.pid)));
}

function readSupervisor(directory: string): ProcessIdentity | undefined {
  const known = readProcessRecord(supervisorFile(directory), Identity);
  return known !== undefined && isAlive(known) ? known : undefined;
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
    if (isClaimed(directory)) return undefined;
    if (!(await isIdle(api, directory).catch(() => false))) return undefined;
    const retired = await stopUnderLock(directory, clock, hurry);
    return retired ?? 'Stopped the control API, because no clusters remain.';
  });
}

/** Also removes the claims of commands that have exited. */
function isClaimed(directory: string): boolean {
  for (const name of readdirSync(claimsFolder(directory))) {
    const path = join(claimsFolder(directory), name);
    const owner = readProcessRecord(path, Identity);
    if (owner === undefined) continue;
    if (isAlive(owner)) return true;
    rmSync(path, { force: true });
  }
  return false;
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
  const supervisor = readSupervisor(directory);
  if (supervisor !== undefined && supervisor.pid !== process.pid) signalProcess(supervisor, 'SIGTERM');
}

/** Returns the daemon's runner settings. There are none after `stopDaemon`, or if its first start has failed. */
export function readRunner(directory: string): RunnerChoice | undefined {
  const remedy = 'Delete it, and run `skep up` with the --runner and the options that your clusters have.';
  const saved = isWanted(directory) ? readRecord(runnerFile(directory), RunnerChoice, remedy) : undefined;
  // The default image belongs to the version of Skep, and is no choice of the user's.
  return /^skep:\d+\.\d+\.\d+$/.test(saved?.image ?? '') ? { ...saved!, image: `skep:${version}` } : saved;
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
const logFile = (directory: string): string => join(directory, 'control-api.log');
const runnerFile = (directory: string): string => join(directory, 'runner.json');
const supervisorFile = (directory: string): string => join(directory, 'supervisor.json');

function ensureToken(directory: string): string {
  const path = tokenFile(directory);
  const known = readOrEmpty(path).trim();
  if (known !== '') return known;
  const token = newToken();
  writePrivately(path, token);
  return token;
}

const LOCK_STALE_MS = 60_000;

/** Runs `work` under a lock file, so that concurrent commands start and stop the daemon one at a time. */
async function locked<T>(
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
  const holder = readProcessRecord(path, Identity);
  if (holder !== undefined) return !isAlive(holder);
  // The owner may have created the lock file but not written it yet, so only an old file is abandoned.
  const modifiedMs = statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? Number.POSITIVE_INFINITY;
  return clock.wallTime() - modifiedMs > LOCK_STALE_MS;
}
