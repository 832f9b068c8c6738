/** Finds the disks of programs, through a control API if one runs, and otherwise at their runners. */
import { type ApiClient, approveDataLoss, type Disk, deleteDisks } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { shellCommand } from '@skep/experiments/shell-command';
import { isSamePlace, readDiskPlaces, recordDiskPlace } from '../../api/disk-places.ts';
import { readDaemonRecord } from '../../api/records.ts';
import type { RunnerChoice } from '../../api/runner-choice.ts';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, describeFailure, usageError } from '../../basics/failure.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { placeOptions, type RunnerFlags, type StackFlags } from '../../runners/interface/flags.ts';
import { chosenRunner, hasKubernetesFlags, refuseStackFlags } from '../../runners/registry.ts';
import { type ClusterFlags, connect } from '../daemon/connect.ts';
import { readRunner } from '../daemon/daemon.ts';

export type DiskFlags = ClusterFlags & RunnerFlags & Partial<StackFlags>;

/** The disks of one runner. */
export interface DiskSource {
  readonly runner: string;
  readonly disks: readonly Disk[];
  /** Call it only after the user has confirmed the loss of these disks. */
  delete(disks: readonly Disk[]): Promise<void>;
}

/** Without --runner or --api, it looks at the running control API, and wherever this user's clusters have left disks. */
export async function findDisks(context: Context, flags: DiskFlags): Promise<DiskSource[]> {
  const directory = stateDirectory(context.env);
  if ((flags.api ?? flags.tokenFile) !== undefined) {
    if (flags.runner !== undefined || placeOptions(flags).length > 0)
      throw usageError('--runner and its options cannot be used with --api. Remove one of them.');
    return [await throughApi((await connect(context, flags)).api)];
  }
  const runner = chosenRunner('disks', flags);
  refuseStackFlags(flags, runner);
  if (runner.abilities.usesStack || hasKubernetesFlags(flags)) return [await atRunner(context, flags)];

  const saved = readRunner(directory);
  const isWanted = ({ name }: RunnerChoice) => name === (flags.runner ?? name);
  // A control API knows which nodes use their disks between two machines. One that cannot start must not hide the disks.
  const asksApi = flags.runner === undefined || saved?.name === flags.runner;
  const connection = asksApi
    ? await connect(context, {}).catch((error) => withoutApi(context, error))
    : undefined;
  const isOwn = connection !== undefined && connection.url === readDaemonRecord(directory)?.url;
  const others = readDiskPlaces(directory).filter((place) => !isSamePlace(place, saved));
  const places = [...others, ...(saved && !isOwn ? [saved] : [])].filter(isWanted);
  const sources = connection ? [await throughApi(connection.api)] : [];
  for (const place of places) sources.push(await atRunner(context, { runner: place.name }, place));
  return sources.length > 0 ? sources : [await atRunner(context, flags)];
}

function withoutApi({ output }: Context, error: unknown): undefined {
  if (!(error instanceof CliError) || error.exitCode === exitCodes.usage) throw error;
  // The runner lists the disks of an older format only after their migration.
  if (error.code === 'older-format') throw error;
  if (error.code !== 'unreachable') output.note(`skep: ${error.message}`);
}

async function throughApi(api: ApiClient): Promise<DiskSource> {
  const [{ runner = '' }, disks] = await Promise.all([api.getSession({}), api.listDisks({})]);
  return {
    runner,
    disks,
    async delete(named) {
      // The control API decides about each disk. This keeps a refusal from coming after other deletions.
      for (const { id } of approveDataLoss(named, { isRequested: true }))
        await api.deleteDisk({ params: { disk: id } });
    },
  };
}

async function atRunner(context: Context, flags: DiskFlags, place?: RunnerChoice): Promise<DiskSource> {
  const runner = chosenRunner('disks', flags);
  const store = await runner.disks(context, flags, place);
  const disks = await store.list();
  return {
    runner: runner.name,
    disks,
    async delete(named) {
      // The user may have taken long to answer, and a node may have got a disk meanwhile.
      const current = (await store.list()).filter(({ id }) => named.some((disk) => disk.id === id));
      await deleteDisks(store, current, { isRequested: true });
      if (place && current.length === disks.length)
        recordDiskPlace(stateDirectory(context.env), place, false);
    },
  };
}

/** Warns if a new cluster has its disks on another runner. Throws `CliError` if the user has not chosen the runner. */
export async function checkOtherRunners(
  context: Context,
  cluster: string,
  { runner, isChosen }: { runner: string; isChosen: boolean },
): Promise<void> {
  for (const place of readDiskPlaces(stateDirectory(context.env)).filter(({ name }) => name !== runner)) {
    const source = await atRunner(context, { runner: place.name }, place).catch((error) => {
      context.interrupts.signal.throwIfAborted();
      context.output.note(
        `skep: Cannot look for earlier disks on ${place.name}. ${describeFailure(error).message}`,
      );
    });
    if (!source?.disks.some((disk) => disk.cluster === cluster)) continue;
    const found = `Cluster ${cluster} has disks on the ${place.name} runner. To use them, run this with \`${runnerOptions(place)}\`.`;
    if (!isChosen) throw usageError(`${found} To start without them, add \`--runner ${runner}\`.`);
    context.output.note(`skep: ${found} The nodes on ${runner} do not get their data.`);
  }
}

/** The options with which `skep up` returns to this place. */
export function runnerOptions({ name, image, kubernetes }: RunnerChoice): string {
  const place = placeOptions(defined({ context: kubernetes?.context, namespace: kubernetes?.namespace }));
  return shellCommand(['--runner', name, ...(image ? ['--image', image] : []), ...place]);
}
