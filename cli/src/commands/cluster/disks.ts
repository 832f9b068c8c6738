/** `skep disks` lists the disks of programs, and deletes them. */
import {
  approveDataLoss,
  type Disk,
  describeAge,
  describeDisks,
  describeTime,
  GIB,
  inNodeOrder,
} from '@skep/contract';
import { Command, Option } from 'commander';
import type { Context, Perform } from '../../basics/context.ts';
import { notFoundError, usageError } from '../../basics/failure.ts';
import { confirmDataLoss } from '../../basics/terminal/confirm.ts';
import { formatBytes, formatFilledColumns, printable } from '../../basics/terminal/format.ts';
import { describeCost, describeVolume } from '../../basics/terminal/kept-disks.ts';
import { type DiskFlags, type DiskSource, findDisks } from '../../operations/cluster/disks.ts';
import { describeUnknownMachines } from '../../operations/cluster/live-state.ts';
import { type ClusterFlags, connect, withApiOptions } from '../../operations/daemon/connect.ts';
import { withOptionalStack } from '../../runners/aws/flags.ts';
import { runnersFor } from '../../runners/registry.ts';

const HELP = `
A disk stays when its node, its cluster or its stack is gone, and a node of the same name gets it again.
Without options, this looks at the running control API, and wherever \`skep up\` has left disks. Examples:
  skep disks
  skep disks --runner aws --region eu-central-1
  skep disks delete db-4
  skep disks delete --all --cluster lab
`;

interface DeleteFlags extends DiskFlags {
  readonly all?: true;
  readonly yes?: true;
}

function withPlaceOptions(command: Command): Command {
  const runners = runnersFor('disks').map(({ name }) => name);
  command
    .option('-c, --cluster <name>', 'only the disks of this cluster')
    .addOption(new Option('--runner <name>', 'only the disks on this runner').choices(runners))
    .option('--context <name>', 'Kubernetes context (default: the current one)')
    .option('--namespace <name>', 'Kubernetes namespace (default: that of the context)');
  return withApiOptions(withOptionalStack(command));
}

export function disksCommand(perform: Perform): Command {
  const deletion = withPlaceOptions(new Command('delete'))
    .description('Delete unused disks, with their data')
    .argument('[disks...]', 'ids of disks, or names of their nodes (a replaced disk needs its id)')
    .option('--all', 'delete all disks of a cluster (needs --cluster)')
    .option('-y, --yes', 'do not ask for confirmation')
    .action((names: string[], flags: DeleteFlags) =>
      perform(flags, (context) => remove(context, names, flags)),
    );
  const snapshots = withApiOptions(new Command('snapshots'))
    .description('List the EBS snapshots from which `skep nodes restore` can choose')
    .option('-c, --cluster <name>', 'only the snapshots of this cluster')
    .action((flags: ClusterFlags) => perform(flags, (context) => listSnapshots(context, flags)));
  return withPlaceOptions(new Command('disks'))
    .addHelpText('after', HELP)
    .enablePositionalOptions()
    .addCommand(deletion)
    .addCommand(snapshots)
    .action((flags: DiskFlags) => perform(flags, (context) => list(context, flags)));
}

async function find(context: Context, flags: DiskFlags) {
  const sources = await findDisks(context, flags);
  return sources.flatMap((source) =>
    inNodeOrder(source.disks)
      .filter(({ cluster }) => cluster === (flags.cluster ?? cluster))
      .map((disk) => ({ disk, source })),
  );
}

const header = ['CLUSTER', 'NODE', 'STATE', 'AGE', 'SIZE', 'RUNNER', 'DEPLOYMENT', 'ZONE', 'ID', 'PROJECT'];

async function list(context: Context, flags: DiskFlags): Promise<void> {
  const { output, host } = context;
  const found = await find(context, flags);
  const disks = inNodeOrder(found.map(({ disk, source }) => ({ ...disk, runner: source.runner })));
  output.result(disks);
  if (disks.length === 0) {
    const elsewhere = flags.runner ? '' : ' To look on AWS or Kubernetes, add --runner.';
    output.line(`No disks.${elsewhere}`);
    return;
  }
  const rows = disks.map((disk) =>
    [
      disk.cluster,
      disk.slot,
      disk.assignment ?? disk.state.replace('-', ' '),
      describeAge(host.clock.wallTime() - disk.createdAtMs),
      disk.sizeGiB && formatBytes(disk.sizeGiB * GIB),
      disk.runner,
      disk.zone && disk.deployment,
      disk.zone,
      disk.id,
      disk.project,
    ].map((cell) => printable(cell || '-')),
  );
  for (const line of formatFilledColumns(header, rows)) output.line(line);
  for (const { slot, damage } of disks) if (damage) output.note(printable(`${slot}: ${damage}`));
  for (const line of describeUnknownMachines(disks)) output.note(line);
  const unused = disks.filter(({ state, sizeGiB }) => state === 'unused' && sizeGiB);
  if (unused.length > 0) output.note(`Some disks are unused. ${describeCost(unused)}`);
}

async function listSnapshots(context: Context, flags: ClusterFlags): Promise<void> {
  const { output, host } = context;
  const { api } = await connect(context, flags);
  const snapshots = await api.listSnapshots({ query: { cluster: flags.cluster } });
  output.result(snapshots);
  if (snapshots.length === 0)
    return output.line('No snapshots. Skep lists those of EBS, but takes none itself.');
  const rows = snapshots.map(({ cluster, slot, takenAtMs, sizeGiB, id, problem, ...source }) =>
    [
      cluster!,
      slot!,
      describeTime(takenAtMs!),
      describeAge(host.clock.wallTime() - takenAtMs!),
      formatBytes(sizeGiB! * GIB),
      id,
      problem ? 'no' : 'yes',
      describeVolume(source) ?? '-',
    ].map((cell) => printable(cell)),
  );
  for (const line of formatFilledColumns(
    ['CLUSTER', 'NODE', 'TAKEN', 'AGE', 'SIZE', 'ID', 'USABLE', 'VOLUME'],
    rows,
  ))
    output.line(line);
  for (const { problem } of snapshots) if (problem) output.note(printable(problem));
}

async function remove(context: Context, names: readonly string[], flags: DeleteFlags): Promise<void> {
  if (names.length > 0 === (flags.all ?? false))
    throw usageError('Either name the disks, or use --all. `skep disks` lists them.');
  if (flags.all && !flags.cluster) throw usageError('--all needs --cluster with the name of a cluster.');
  const found = await find(context, flags);
  const chosen = flags.all ? found : [...new Set(names.map((name) => named(found, name)))];
  if (chosen.length === 0) throw notFoundError(`Cluster ${flags.cluster} has no disks. See \`skep disks\`.`);
  const [{ source, disk: first }] = chosen as [(typeof chosen)[number]];
  if (
    chosen.some(
      (each) => each.source !== source || (each.disk.zone && each.disk.deployment !== first.deployment),
    )
  )
    throw usageError('These disks belong to several deployments. Choose one with --runner or --stack.');
  const disks = chosen.map(({ disk }) => disk);
  // A refusal must come before the question.
  approveDataLoss(disks, { isRequested: true });
  await confirmDataLoss(context, { action: 'deletes the disks of', disks, yes: flags.yes });
  await source.delete(disks);
  context.output.result(disks.map((disk) => ({ ...disk, state: 'deleting' })));
  context.output.line(printable(`Deleted the disks of ${describeDisks(disks)}.`));
}

function named<T extends { disk: Disk; source: DiskSource }>(found: readonly T[], name: string): T {
  const [match, ...more] = found.filter(
    ({ disk }) => disk.id === name || (disk.slot === name && !disk.assignment),
  );
  if (match === undefined) throw notFoundError(printable(`There is no disk "${name}". See \`skep disks\`.`));
  if (more.length === 0) return match;
  const choices = [match, ...more]
    .map(({ disk, source }) => `${disk.id} of ${disk.cluster} on ${source.runner}`)
    .join(', ');
  throw usageError(printable(`${name} has several disks: ${choices}. Name one by its id.`));
}
