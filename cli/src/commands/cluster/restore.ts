/** `skep nodes restore` and `skep nodes move` give nodes other disks. */
import {
  type ApiClient,
  type ClusterView,
  describeTime,
  type NewRestore,
  type RestorePlan,
  type RestoreSource,
} from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { shortList } from '@skep/contract/words';
import { type Command, InvalidArgumentError, Option } from 'commander';
import type { Context, Perform } from '../../basics/context.ts';
import { notFoundError, usageError } from '../../basics/failure.ts';
import { confirm } from '../../basics/terminal/confirm.ts';
import { formatFilledColumns, printable } from '../../basics/terminal/format.ts';
import { describeVolume } from '../../basics/terminal/kept-disks.ts';
import { advisedCommand } from '../../operations/cluster/advised-command.ts';
import { awaitStart } from '../../operations/cluster/await-node.ts';
import { type ClusterFlags, clusterCommand } from '../../operations/daemon/connect.ts';
import { findCluster } from '../../operations/daemon/find-cluster.ts';
import { maxUnavailableOption, OVERRIDES_LIMIT } from './max-unavailable.ts';
import { namesOf, nodeOf } from './nodes-stop.ts';

interface RestoreFlags extends ClusterFlags {
  readonly backup?: readonly string[];
  /** Milliseconds since 1970. */
  readonly before?: number;
  readonly zone?: string;
  readonly emptyDisk?: true;
  readonly force?: true;
  readonly maxUnavailable?: number | string;
  readonly start?: true;
  readonly dryRun?: true;
  readonly yes?: true;
}

/** The control API creates the volumes before it answers. */
const REQUEST_MS = 300_000;

const FORGOTTEN =
  'Each restored program has forgotten what it has signed or acknowledged since its backup. If it keeps a record of that, as a validator does, ' +
  'copy the record back before the start: see docs/how-to/keep-data.md#carry-a-file-over.';

const RESTORE_HELP = `
Without --backup, each node gets its newest snapshot. The old disks stay. The programs stay stopped until
\`skep nodes start\`, because they have forgotten what they have signed or acknowledged since.
This works on AWS and Kubernetes. Examples:
  skep nodes restore db --before 2027-01-05T03:30:00Z
  skep nodes restore db-2 --backup snap-0123456789abcdef0
  skep nodes restore db --backup db-1=restored-1 db-2=restored-2 db-3=restored-3
The control API performs the restore, so it goes on after Ctrl-C.
`;
const MOVE_HELP = `
A volume cannot leave its zone, so the node gets its newest snapshot, the one in --backup, or an empty disk. It keeps its name,
and gets a new address. The old disk stays. After a snapshot, its program stays stopped, as in \`skep nodes restore\`. In a zone that has failed, EC2 cannot confirm the end of the old instance, so
the move needs --force. Examples:
  skep nodes move db-2 --zone eu-central-1a --force
  skep nodes move db-2 --zone eu-central-1a --empty-disk
`;

function parseTime(text: string): number {
  const atMs = Date.parse(text);
  if (/^\d{4}-\d\d-\d\dT.*(Z|[+-]\d\d:\d\d)$/.test(text) && !Number.isNaN(atMs)) return atMs;
  throw new InvalidArgumentError('Write a time with its time zone, such as 2027-01-05T03:30:00Z.');
}

function withRestoreOptions(command: Command, perform: Perform): Command {
  return command
    .argument('<nodes...>', 'nodes such as db-2, or groups such as db')
    .option('--backup <ids...>', 'snapshots, volumes or claims, each as ID or as NODE=ID')
    .addOption(
      new Option('--before <time>', 'use the newest snapshots up to this time')
        .argParser(parseTime)
        .conflicts('backup'),
    )
    .option(
      '--force',
      'ignore maxUnavailable, and go on if the runner cannot confirm the end of an old machine',
    )
    .addOption(maxUnavailableOption(OVERRIDES_LIMIT))
    .option('--start', 'start the programs at once, although they have forgotten what they have signed since')
    .option('--dry-run', 'only check, and show the plan')
    .option('-y, --yes', 'do not ask for confirmation')
    .action((names: string[], flags: RestoreFlags) =>
      perform(flags, (context) => restore(context, names, flags, command.name() === 'move')),
    );
}

export function restoreCommand(perform: Perform): Command {
  const command = clusterCommand('restore', RESTORE_HELP);
  return withRestoreOptions(
    command.description('Give nodes the data of snapshots, or other volumes or claims'),
    perform,
  );
}

export function moveCommand(perform: Perform): Command {
  const command = clusterCommand('move', MOVE_HELP)
    .description('Move nodes out of a zone that is lost or full')
    .option('--zone <name>', 'the new zone (AWS needs it, and Kubernetes chooses by itself)')
    .addOption(new Option('--empty-disk', 'start with an empty disk').conflicts(['backup', 'before']));
  return withRestoreOptions(command, perform);
}

async function restore(
  context: Context,
  names: readonly string[],
  flags: RestoreFlags,
  isMove: boolean,
): Promise<void> {
  const { output } = context;
  const { api, cluster } = await findCluster(context, flags);
  const slots = [...new Set(names.flatMap((name) => slotsOf(cluster, name, flags)))];
  const sources = await chooseSources(api, cluster.name, slots, flags);
  const nodes = slots.map((slot): NewRestore['nodes'][number] => ({
    slot,
    from: sources.get(slot) ?? null,
    zone: flags.zone,
  }));
  const request = {
    params: { cluster: cluster.name },
    body: defined({ nodes, force: flags.force, maxUnavailable: flags.maxUnavailable, start: flags.start }),
    timeoutMs: REQUEST_MS,
  };

  const plan = await api.restoreNodes({ ...request, query: { dryRun: 'true' } });
  const staying = plan.nodes.find(({ zone, leavesZone }) => zone && !leavesZone);
  if (isMove && staying)
    throw usageError(`${staying.slot} is in ${staying.zone}. Name another zone with --zone.`);
  showPlan(context, plan, cluster, flags);
  if (flags.dryRun) return output.result(plan);
  await confirm(context, {
    text: `Stop ${shortList(slots)}, and change the disks?`,
    yes: flags.yes ?? false,
  });

  if (plan.nodes.some(({ disk }) => disk === undefined))
    output.note('Creating the new disks. The nodes still run.');
  const begun = await api.restoreNodes(request);
  output.note('The control API now changes the disks. It goes on after Ctrl-C.');
  const started = await Promise.all(
    slots.map((slot) => awaitStart(context, { api, cluster: cluster.name, slot })),
  );
  output.result(begun);
  for (const [at, { slot, disk, zone, leavesZone }] of begun.nodes.entries()) {
    const { stop, address } = started[at]!;
    const place = leavesZone ? ` in ${zone}, at ${address?.host}` : '';
    output.line(`${slot} has the disk ${disk}${place}. It is ${stop ? 'stopped' : 'ready'}.`);
  }
  const stopped = started.filter(({ stop }) => stop).map(({ slot }) => slot);
  if (begun.nodes.some(({ slot, source }) => source && stopped.includes(slot))) output.line(FORGOTTEN);
  if (stopped.length > 0)
    output.line(
      `To start ${stopped.length > 1 ? 'them together' : 'it'}, run \`${advisedCommand(['nodes', 'start', ...namesOf(cluster, stopped)], flags)}\`.`,
    );
  const old = begun.nodes.flatMap(({ replaces }) => replaces);
  if (old.length > 0)
    output.note(
      `The old disks stay, and cost money. When you no longer need them, run \`${advisedCommand(['disks', 'delete', ...old], flags)}\`.`,
    );
}

function slotsOf(cluster: ClusterView, name: string, flags: ClusterFlags): string[] {
  const members = cluster.nodes.filter(({ group }) => group === name);
  return (members.length > 0 ? members : [nodeOf(cluster, name, flags)]).map(({ slot }) => slot);
}

/** Returns the id of each node's source. A node with an empty disk has none. */
async function chooseSources(
  api: ApiClient,
  cluster: string,
  slots: readonly string[],
  { backup, before, emptyDisk }: RestoreFlags,
): Promise<ReadonlyMap<string, string>> {
  if (emptyDisk) return new Map();
  const snapshots = await api.listSnapshots({ query: { cluster } });
  if (backup === undefined) return new Map(slots.map((slot) => [slot, newestOf(snapshots, slot, before)]));

  const known = [...snapshots, ...(await api.listDisks({ query: { cluster } }))];
  const chosen = new Map<string, string>();
  for (const text of backup) {
    const [id, named] = text.split('=', 2).reverse() as [string, string?];
    const slot = named ?? (slots.length === 1 ? slots[0] : known.find((each) => each.id === id)?.slot);
    if (slot === undefined) throw usageError(printable(`${id} does not say whose it is. Write NODE=${id}.`));
    if (!slots.includes(slot))
      throw usageError(printable(`${id} is for ${slot}, but you have not named that node.`));
    if (chosen.has(slot)) throw usageError(`--backup has two sources for ${slot}. Remove one.`);
    chosen.set(slot, id);
  }
  const lacking = slots.filter((slot) => !chosen.has(slot));
  if (lacking.length > 0) throw usageError(`--backup has no source for ${shortList(lacking)}.`);
  return chosen;
}

/** An unusable snapshot counts too. The control API then says what is wrong, instead of going further back unasked. */
function newestOf(snapshots: readonly RestoreSource[], slot: string, beforeMs = Infinity): string {
  // `skep disks snapshots` shows whole seconds.
  const isInTime = ({ takenAtMs }: RestoreSource) => Math.floor(takenAtMs! / 1_000) * 1_000 <= beforeMs;
  const ofNode = snapshots.filter((snapshot) => snapshot.slot === slot && isInTime(snapshot));
  const newest = ofNode.findLast(({ volumeRole }) => volumeRole === undefined);
  if (newest !== undefined) return newest.id;
  const when = beforeMs === Infinity ? '' : ` up to ${describeTime(beforeMs)}`;
  const others = ofNode.length > 0 ? ', except of volumes that are not its current disk' : '';
  throw notFoundError(
    `Skep knows no snapshot of ${slot}${when}${others}. See \`skep disks snapshots\`, or name a snapshot, a volume or a claim with --backup.`,
  );
}

function showPlan(
  { output }: Context,
  plan: RestorePlan,
  cluster: ClusterView,
  { force }: RestoreFlags,
): void {
  const header = ['NODE', 'GETS', 'DATA OF', 'TAKEN', 'FROM VOLUME', 'ZONE', 'OLD DISK'];
  const rows = plan.nodes.map(({ slot, source, zone, leavesZone, replaces }) =>
    [
      slot,
      source?.id ?? 'an empty disk',
      source?.slot,
      source?.takenAtMs && describeTime(source.takenAtMs),
      source && describeVolume(source),
      leavesZone ? `${leavesZone} -> ${zone}` : zone,
      replaces.join(' '),
    ].map((cell) => printable(cell || '-')),
  );
  for (const line of formatFilledColumns(header, rows)) output.line(line);
  if (plan.nodes.some(({ source }) => source?.isSnapshot))
    output.note(
      'A volume from a snapshot is slow at first, because EBS fetches each block at its first use. A program may need a longer `ready.within`.',
    );
  for (const warning of plan.warnings) output.note(printable(`Warning: ${warning}`));
  const silent = cluster.nodes.filter(
    (node) => node.silent && plan.nodes.some(({ slot }) => slot === node.slot),
  );
  if (silent.length > 0 && !force)
    output.note(
      `Warning: Skep does not hear ${shortList(silent.map(({ slot }) => slot))}. If a zone has failed, the end of a machine there cannot be confirmed, and this needs --force.`,
    );
}
