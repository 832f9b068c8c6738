/** Brings the parts of Skep that run in the background to the version of this command. */
import { isDeepStrictEqual } from 'node:util';
import { isEarlier, version } from '@skep/contract/versions';
import type { Context } from '../../basics/context.ts';
import { CliError } from '../../basics/failure.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { confirm } from '../../basics/terminal/confirm.ts';
import type { Installation, UpgradeFlags } from '../../runners/interface/upgrade.ts';
import { runnersFor } from '../../runners/registry.ts';
import { daemonStartOf, readRunner, restartDaemon, usableDaemon } from '../daemon/daemon.ts';
import { type PlannedUpgrade, planControlApi, planInstallation } from './control-api.ts';

/** The control API that a command means. */
export interface Place {
  /** Whether the state directory names this control API. */
  readonly isSaved: boolean;
  /** Set if the runner installs its control API on another computer. */
  readonly findInstallation: (() => Promise<Installation | undefined>) | undefined;
}

/** The flags can name a control API on another computer. Otherwise it is that of the state directory. */
export async function placeOf(context: Context, directory: string, flags: UpgradeFlags): Promise<Place> {
  const saved = readRunner(directory);
  const clusters = runnersFor('up').find(({ name }) => name === (flags.runner ?? saved?.name))?.clusters;
  const installation = clusters?.installation;
  if (!clusters || !installation) return { isSaved: true, findInstallation: undefined };
  const choice = flags.runner === undefined ? saved! : await clusters.settings(context, flags, []);
  const isSaved = isDeepStrictEqual(choice, saved);
  return { isSaved, findInstallation: () => installation(context, choice) };
}

/** Plans the upgrade of an installed control API. If the daemon is a tunnel to it, the step opens that again. */
export async function planRemote(
  context: Context,
  { isSaved }: Place,
  installation: Installation,
  flags: UpgradeFlags,
): Promise<PlannedUpgrade | undefined> {
  const step = await planInstallation(context, installation, flags);
  if (step === undefined || !isSaved) return step;
  const directory = stateDirectory(context.env);
  const perform = async () => {
    await step.perform();
    await usableDaemon(directory, context.host.clock);
    await restartDaemon(directory, daemonStartOf(context));
  };
  return { ...step, perform };
}

/** Shows the plan through `print`. Unless this is a dry run, it then asks about unfinished studies, and performs the steps. */
export async function performUpgrade(
  context: Context,
  steps: readonly PlannedUpgrade[],
  flags: UpgradeFlags,
  print: (line: string) => void,
): Promise<void> {
  print('Plan for Skep itself:');
  for (const { part, from, to, notes } of steps) {
    print(`  ${part.padEnd(14)}from ${from}`);
    print(`  ${''.padEnd(14)}to   ${to}`);
    for (const note of notes) print(`  ${note}`);
  }
  if (flags.dryRun) return;
  if (steps.some(({ endedStudies }) => endedStudies.length > 0))
    await confirm(context, { text: 'End the unfinished studies?', yes: flags.yes ?? false });
  for (const step of steps) {
    context.output.note(`Replacing the ${step.part}.`);
    await step.perform();
    print(`The ${step.part} now runs Skep ${step.to}.`);
  }
}

/**
 * The first step of `skep up` and `skep ui`. A later control API stays, and serves this command as well as it can. Resolves with
 * whether there was something to upgrade.
 */
export async function upgradeFirst(
  context: Context,
  directory: string,
  flags: UpgradeFlags,
): Promise<boolean> {
  const step = await planFirst(context, directory, flags).catch((error) => {
    if (error instanceof CliError && error.code === 'older-command') return undefined;
    throw error;
  });
  if (step !== undefined) await performUpgrade(context, [step], flags, (line) => context.output.note(line));
  return step !== undefined;
}

async function planFirst(context: Context, directory: string, flags: UpgradeFlags) {
  const place = await placeOf(context, directory, flags);
  if (place.findInstallation === undefined) return planControlApi(context, directory, flags);
  // The command will refuse another place than the saved one, so that place must not change either.
  if (!place.isSaved && readRunner(directory) !== undefined) return undefined;
  const installation = await place.findInstallation();
  // Other people may use an installed control API, so another image or build is no reason to restart it.
  if (installation === undefined || !isEarlier(installation.version, version)) return undefined;
  return planRemote(context, place, installation, flags);
}
