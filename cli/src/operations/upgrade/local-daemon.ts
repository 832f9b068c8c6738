/** Replaces a control API on this computer, while its nodes keep running. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { messageOf } from '@skep/contract/unknown-values';
import { build, version } from '@skep/host/version';
import * as z from 'zod';
import { stopControlApi } from '../../api/control-api-process.ts';
import { addressFile, readAddress, readDaemonRecord } from '../../api/records.ts';
import { isDefaultImage, type RunnerChoice, withImageOf } from '../../api/runner-choice.ts';
import { describeVersion } from '../../api/versions.ts';
import type { Context } from '../../basics/context.ts';
import { notFoundError, usageError } from '../../basics/failure.ts';
import { readRecord, writePrivately } from '../../basics/private-files.ts';
import { printable } from '../../basics/terminal/format.ts';
import {
  type SkepVersion,
  type UpgradeFlags,
  type UpgradeStep,
  upgradeFailure,
} from '../../runners/interface/upgrade.ts';
import {
  buildOfInstallation,
  isBuild,
  ownBuild,
  removeUnusedBuilds,
  versionOfBuild,
} from '../daemon/builds.ts';
import { type DaemonSetup, daemonStartOf, startDaemon } from '../daemon/daemon.ts';
import { locked } from '../daemon/lock.ts';

/** The daemon before its upgrade. */
export interface CurrentDaemon {
  readonly part: string;
  readonly directory: string;
  readonly runner: RunnerChoice;
  readonly skep: SkepVersion;
}

/** The Skep that ran before the last upgrade. */
const Previous = z.object({
  version: z.string(),
  build: z.string().optional(),
  folder: z.string().optional(),
  image: z.string().optional(),
});
const previousFile = (directory: string): string => join(directory, 'previous.json');

interface Target extends SkepVersion {
  readonly runner: RunnerChoice;
  /** Undefined for this command's own build. */
  readonly folder?: string;
}

/** Returns undefined if the daemon already has the wanted version. Throws `CliError` if that version could not start. */
export function planLocalUpgrade(
  context: Context,
  current: CurrentDaemon,
  flags: UpgradeFlags,
): UpgradeStep | undefined {
  const { part, runner, skep } = current;
  const target = flags.back ? earlierTarget(current, flags) : ownTarget(current, flags);
  const hasSameBuild = target.folder ? target.folder === folderOf(current.directory) : skep.build === build;
  if (skep.version === target.version && hasSameBuild && runner.image === target.runner.image)
    return undefined;
  requireImage(target.runner);
  const describe = (each: SkepVersion, { image }: RunnerChoice) =>
    image === undefined ? describeVersion(each) : `${describeVersion(each)}, image ${printable(image)}`;
  return {
    part,
    from: describe(skep, runner),
    to: describe(target, target.runner),
    version: target.version,
    notes: [],
    perform: () => replace(context, current, target, flags),
  };
}

function ownTarget({ runner, skep }: CurrentDaemon, { image }: UpgradeFlags): Target {
  return { version, build, runner: runnerFor(version, skep, runner, image) };
}

function earlierTarget({ directory, runner, skep }: CurrentDaemon, { back, image }: UpgradeFlags): Target {
  const previous = readRecord(
    previousFile(directory),
    Previous,
    'Delete it, and name the earlier Skep with --back FOLDER.',
  );
  if (typeof back === 'string') {
    const folder = buildOfInstallation(back);
    const found = versionOfBuild(folder);
    const earlierImage = previous?.version === found ? previous.image : undefined;
    return { version: found, folder, runner: runnerFor(found, skep, runner, image ?? earlierImage) };
  }
  const advice = 'Install that version in another folder, and run `skep upgrade --back FOLDER`.';
  if (previous === undefined)
    throw notFoundError(`Skep knows no earlier version of this control API. ${advice}`);
  if (!isBuild(previous.folder) || versionOfBuild(previous.folder) !== previous.version)
    throw notFoundError(`The files of Skep ${printable(previous.version)} are gone. ${advice}`);
  return {
    ...previous,
    folder: previous.folder,
    runner: runnerFor(previous.version, skep, runner, image ?? previous.image),
  };
}

/** New machines must get the agent of the wanted version, and Skep cannot guess the name of an image that the user has chosen. */
function runnerFor(
  wanted: string,
  skep: SkepVersion,
  runner: RunnerChoice,
  image: string | undefined,
): RunnerChoice {
  if (runner.image === undefined) return runner;
  if (image !== undefined) return { ...runner, image };
  if (wanted === skep.version || isDefaultImage(runner.image)) return withImageOf(wanted, runner);
  throw usageError(
    `The nodes have the image ${printable(runner.image)} of Skep ${printable(skep.version)}. Nothing was changed. Name the image of Skep ${wanted} with --image.`,
  );
}

/** Without its image, the new control API would not start. */
function requireImage({ image, dockerHost }: RunnerChoice): void {
  const engine = dockerHost === undefined ? [] : ['--host', dockerHost];
  if (image === undefined || spawnSync('docker', [...engine, 'image', 'inspect', '--', image]).status === 0)
    return;
  throw notFoundError(
    `The upgrade needs the image ${image}. Nothing was changed. Build it with \`docker build -t ${image} .\` in Skep's folder.`,
  );
}

const folderOf = (directory: string): string | undefined => readAddress(addressFile(directory))?.folder;

/**
 * The old supervisor runs until the new control API answers, and waits for the lock meanwhile. So if this command is killed, the
 * supervisor brings the old control API back.
 */
function replace(
  context: Context,
  current: CurrentDaemon,
  target: Target,
  { back }: UpgradeFlags,
): Promise<void> {
  const { directory, runner, skep } = current;
  const start = daemonStartOf(context);
  return locked(directory, start.clock, start.signal, async () => {
    const folder = target.folder ?? ownBuild(directory);
    const oldFolder = folderOf(directory);
    const running = readDaemonRecord(directory);
    if (running !== undefined) await stopControlApi(running.process, start.clock, context.interrupts.hurry);
    try {
      await startDaemon(directory, { folder, runner: target.runner }, start);
    } catch (error) {
      if (!isBuild(oldFolder)) throw error;
      throw await bringBack(context, current, { folder: oldFolder, runner }, error);
    }
    // A repeated `--back` must not undo the first one.
    const previous: z.infer<typeof Previous> = back
      ? { version: target.version, build: target.build, folder, image: target.runner.image }
      : { ...skep, folder: oldFolder, image: runner.image };
    writePrivately(previousFile(directory), JSON.stringify(previous));
    removeUnusedBuilds(directory, [folder, oldFolder ?? folder]);
  });
}

/** Starts the old control API again, also after Ctrl-C. Resolves with the error to report. */
async function bringBack(
  context: Context,
  { part, directory, skep }: CurrentDaemon,
  old: DaemonSetup,
  cause: unknown,
): Promise<unknown> {
  const { hurry } = context.interrupts;
  const outcome = await startDaemon(directory, old, { ...daemonStartOf(context), signal: hurry }).then(
    (daemon) => `The ${part} runs Skep ${printable(daemon.version ?? skep.version)} again.`,
    (error) => `The earlier version does not start either. ${messageOf(error)}`,
  );
  return upgradeFailure(context, cause, outcome);
}
