/** Plans the upgrade of a control API. */
import { type ApiClient, type ClusterView, isTooOld, PREVIOUS_RELEASE } from '@skep/contract';
import { isEarlier } from '@skep/contract/versions';
import { shortList } from '@skep/contract/words';
import { build, version } from '@skep/host/version';
import { apiClient, listUnfinishedStudies } from '../../api/client.ts';
import { addressFile, type DaemonRecord, readAddress } from '../../api/records.ts';
import { downgradeRefusal, tooOldRefusal, versionAt } from '../../api/versions.ts';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import { builtFile } from '../../basics/programs.ts';
import { printable } from '../../basics/terminal/format.ts';
import type {
  Installation,
  SkepVersion,
  UpgradeFlags,
  UpgradeStep,
} from '../../runners/interface/upgrade.ts';
import { buildOfInstallation, versionOfBuild } from '../daemon/builds.ts';
import { readRunner, usableDaemon } from '../daemon/daemon.ts';
import { serviceCommandLine } from '../daemon/supervision.ts';
import { planLocalUpgrade } from './local-daemon.ts';

export interface PlannedUpgrade extends UpgradeStep {
  /** The ids of the unfinished studies, which cannot continue with another build. */
  readonly endedStudies: readonly string[];
}

/** The records of this version name none. */
const FIRST_VERSION = '0.1.0';
const RESTART_SEEDBOX = 'A seedbox has no nodes, so you can also run `skep ui --stop`, and start it again.';

/**
 * Plans for the local control API of a state directory. Resolves with undefined if there is none, or if it has the wanted version.
 * Rejects with `CliError` if the running software is too old, and for a downgrade that the user has not asked for or that
 * the store does not allow.
 */
export async function planControlApi(
  context: Context,
  directory: string,
  flags: UpgradeFlags,
): Promise<PlannedUpgrade | undefined> {
  const runner = readRunner(directory);
  if (runner === undefined || serviceCommandLine(directory) !== undefined) return undefined;
  const daemon = await usableDaemon(directory, context.host.clock);
  const address = readAddress(addressFile(directory));
  const part = runner.seedbox === undefined ? 'control API' : 'seedbox';
  const lastKnown = { version: address?.version ?? FIRST_VERSION, build: address?.build };
  return planWith(context, { daemon, lastKnown, directory, part }, flags, (running) =>
    planLocalUpgrade(context, { part, directory, runner, skep: running ?? lastKnown }, flags),
  );
}

/** Like `planControlApi`, for a control API on another computer. */
export async function planInstallation(
  context: Context,
  installation: Installation,
  flags: UpgradeFlags,
): Promise<PlannedUpgrade | undefined> {
  const earlier = typeof flags.back === 'string' ? buildOfInstallation(flags.back) : undefined;
  const wanted = earlier
    ? { version: versionOfBuild(earlier), folder: earlier }
    : { version, build, folder: builtFile('.') };
  const daemon = await installation.connect();
  return planWith(context, { daemon, lastKnown: installation }, flags, (running) =>
    installation.planUpgrade({ running, wanted }, flags),
  );
}

interface Found {
  readonly daemon: DaemonRecord | undefined;
  /** Counts if the control API does not answer. */
  readonly lastKnown: SkepVersion;
  readonly directory?: string;
  readonly part?: string;
}

/** Applies the rules that hold for every runner to the step that `plan` returns. */
async function planWith(
  { host, interrupts }: Context,
  { daemon, lastKnown, directory, part = 'control API' }: Found,
  flags: UpgradeFlags,
  plan: (running: SkepVersion | undefined) => UpgradeStep | undefined,
): Promise<PlannedUpgrade | undefined> {
  const running = daemon && (await versionAt(daemon.url));
  refuseDowngrade(running ?? lastKnown, flags);
  if (running !== undefined && isTooOld(running.version))
    throw tooOldRefusal(`the ${part}`, part === 'seedbox' ? RESTART_SEEDBOX : undefined);
  const step = plan(running);
  if (step === undefined) return undefined;
  if (step.version !== undefined && isTooOld(step.version)) {
    const message = `This command goes back only as far as Skep ${PREVIOUS_RELEASE}, and not to ${step.version}. Nothing was changed.`;
    throw new CliError('older-format', exitCodes.refused, printable(message));
  }
  if (daemon === undefined || running === undefined) return { ...step, endedStudies: [] };
  return withConsequences(step, apiClient(host, daemon.url, daemon.token, interrupts.signal, directory));
}

/** Throws `CliError` if this command is older than `running`, unless the user has asked for the change. */
export function refuseDowngrade(running: SkepVersion, { downgrade, back }: UpgradeFlags): void {
  if (isEarlier(version, running.version) && !downgrade && !back) throw downgradeRefusal(running.version);
}

async function withConsequences(step: UpgradeStep, api: ApiClient): Promise<PlannedUpgrade> {
  const clusters = await api.listClusters({});
  for (const cluster of clusters) requireReadable(cluster, step.version);
  const tooOld = clusters.flatMap(({ name, nodes }) =>
    nodes
      .filter(({ agent, state }) => agent && state !== 'dead' && isTooOld(agent.version))
      .map(({ slot }) => `${slot} of ${name}`),
  );
  if (tooOld.length > 0) throw tooOldRefusal(shortList(tooOld));
  const { hasStudies } = await api.getSession({});
  const endedStudies = hasStudies ? await listUnfinishedStudies(api) : [];
  const withPrograms = clusters.filter(
    ({ owner, nodes }) => owner !== 'run' && nodes.some(({ role }) => role === 'program'),
  );
  const noteOn = (names: readonly string[], sentence: (list: string) => string) =>
    names.length > 0 ? [sentence(printable(shortList(names)))] : [];
  const notes = [
    ...noteOn(
      withPrograms.map(({ name }) => name),
      (list) => `The programs of ${list} keep running.`,
    ),
    ...noteOn(endedStudies, (list) => `These unfinished studies end, and keep their finished runs: ${list}.`),
  ];
  return { ...step, notes: [...step.notes, ...notes], endedStudies };
}

function requireReadable({ name, format, oldestVersion }: ClusterView, wanted: string | undefined): void {
  if (wanted === undefined || oldestVersion === undefined || !isEarlier(wanted, oldestVersion)) return;
  throw new CliError(
    'newer-format',
    exitCodes.refused,
    printable(
      `Cluster ${name} has the format ${format}, which needs Skep ${oldestVersion} or later. Nothing was changed. ` +
        `To go back to ${wanted} anyway, stop it with \`skep down -c ${name}\`, which keeps its disks. Then start it with the \`skep up\` of ${wanted}.`,
    ),
  );
}
