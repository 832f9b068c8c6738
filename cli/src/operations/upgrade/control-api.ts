/** Plans the upgrade of the control API that a state directory names. */
import type { ApiClient, ClusterView } from '@skep/contract';
import { isEarlier } from '@skep/contract/versions';
import { shortList } from '@skep/contract/words';
import { version } from '@skep/host/version';
import { apiClient, listUnfinishedStudies } from '../../api/client.ts';
import { addressFile, readAddress } from '../../api/records.ts';
import { downgradeRefusal, versionAt } from '../../api/versions.ts';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import { printable } from '../../basics/terminal/format.ts';
import type { UpgradeFlags, UpgradeStep } from '../../runners/interface/upgrade.ts';
import { readRunner, usableDaemon } from '../daemon/daemon.ts';
import { hasFormat1 } from '../daemon/format-1.ts';
import { isService } from '../daemon/supervision.ts';
import { planLocalUpgrade } from './local-daemon.ts';

export interface PlannedUpgrade extends UpgradeStep {
  /** The ids of the unfinished studies, which cannot continue with another build. */
  readonly endedStudies: readonly string[];
}

/** The records of this version name none. */
const FIRST_VERSION = '0.1.0';

/**
 * Resolves with undefined if there is no such control API, or if it has the wanted version. Rejects with `CliError` if the change
 * would be a downgrade that the user has not asked for, or that the store does not allow.
 */
export async function planControlApi(
  context: Context,
  directory: string,
  flags: UpgradeFlags,
): Promise<PlannedUpgrade | undefined> {
  const { host, interrupts } = context;
  const runner = readRunner(directory);
  if (runner === undefined || runner.kubernetes || isService(directory)) return undefined;
  const daemon = await usableDaemon(directory, host.clock);
  const reported = daemon && (await versionAt(daemon.url));
  const { version: recorded = FIRST_VERSION, build } = readAddress(addressFile(directory)) ?? {};
  const skep = reported ?? { version: recorded, build };
  if (isEarlier(version, skep.version) && !flags.downgrade && !flags.back)
    throw downgradeRefusal(skep.version);
  const isOld = daemon !== undefined && (await hasFormat1(daemon));
  const part = runner.seedbox === undefined ? 'control API' : 'seedbox';
  const step = planLocalUpgrade(context, { part, directory, runner, skep, hasFormat1: isOld }, flags);
  if (step === undefined) return undefined;
  if (daemon === undefined || reported === undefined || isOld) return { ...step, endedStudies: [] };
  return withConsequences(step, apiClient(host, daemon.url, daemon.token, interrupts.signal, directory));
}

async function withConsequences(step: UpgradeStep, api: ApiClient): Promise<PlannedUpgrade> {
  const clusters = await api.listClusters({});
  for (const cluster of clusters) requireReadable(cluster, step.version);
  const endedStudies = (await api.getSession({})).hasStudies ? await listUnfinishedStudies(api) : [];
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
        `To go back to ${wanted} anyway, stop it with \`skep down -c ${name}\`, which keeps its disks.`,
    ),
  );
}
