/** `skep nodes redeploy` starts and follows a rolling update. */
import { type NewUpdate, NodeSelector, prefixOf } from '@skep/contract';
import { shortList } from '@skep/contract/words';
import { type Command, Option } from 'commander';
import type { Context, Perform } from '../../basics/context.ts';
import { usageError } from '../../basics/failure.ts';
import { confirmDataLoss } from '../../basics/terminal/confirm.ts';
import { disksOfNodes } from '../../operations/cluster/node-disks.ts';
import { awaitProgramStops } from '../../operations/cluster/program-stops.ts';
import {
  failUpdate,
  followUpdate,
  reportUpdate,
  type UpdateTarget,
} from '../../operations/cluster/update.ts';
import { refuseOutage, warnOfOutage } from '../../operations/cluster/warnings.ts';
import { type ClusterFlags, clusterCommand, connectToCluster } from '../../operations/daemon/connect.ts';
import { parseInFileForm } from './file-form.ts';
import { maxUnavailableOption } from './max-unavailable.ts';
import { awaitingElection, selectNodes } from './selection.ts';

interface RedeployFlags extends ClusterFlags {
  readonly outdated?: true;
  readonly maxUnavailable?: number | string;
  readonly force?: true;
  readonly emptyDisk?: true;
  readonly yes?: true;
}

const REDEPLOY_HELP = `
[nodes] is all, or a selector as in a scenario. Examples:
  skep nodes redeploy --outdated
  skep nodes redeploy peer-1
  skep nodes redeploy peer --max-unavailable 50%
The control API performs the update, so it goes on after Ctrl-C. Repeat the command to follow it again.
To stop it, run \`skep update cancel\`.
`;

export function redeployCommand(perform: Perform): Command {
  return clusterCommand('redeploy', REDEPLOY_HELP)
    .description('Replace machines in a rolling update, and wait until the new ones are healthy')
    .argument('[nodes]', 'all, a slot such as bootstrap-2, a role, a group, leader, seeder or leech')
    .option('--outdated', 'replace the machines that have an old revision')
    .addOption(
      maxUnavailableOption('number or share of peers, and of each program, that may be down at once'),
    )
    .addOption(
      new Option(
        '--force',
        'replace the nodes at once and do not wait for the new ones, even if that loses data',
      ).conflicts(['outdated', 'maxUnavailable']),
    )
    .addOption(
      new Option(
        '--empty-disk',
        'delete the disks of these programs, with their data, and replace them at once if their group can spare them (with `members`, each leaves and joins again, unless you add --force)',
      ).conflicts('outdated'),
    )
    .option('-y, --yes', 'do not ask before --empty-disk deletes data')
    .action((text: string | undefined, flags: RedeployFlags) =>
      perform(flags, (context) => redeploy(context, text, flags)),
    );
}

async function redeploy(context: Context, text: string | undefined, flags: RedeployFlags): Promise<void> {
  if ((text === undefined) === (flags.outdated === undefined))
    throw usageError('Either name the nodes, or use --outdated. See --help.');
  if (flags.yes && !flags.emptyDisk)
    throw usageError('Only --empty-disk asks for confirmation. Remove --yes.');
  const nodes = text === undefined ? undefined : parseInFileForm(NodeSelector, text, 'selector');
  const { maxUnavailable } = flags;
  const target = await connectToCluster(context, flags);
  if (!flags.force && !flags.emptyDisk) return rollOut(context, target, { nodes, maxUnavailable }, flags);
  if (nodes === 'all') throw usageError('This would stop the whole cluster at once. Name the nodes.');
  const { slots } = await selectNodes(context, target, nodes!);
  const isAtOnce = flags.force || !(await haveOtherMembers(target, slots));
  if (flags.force) await warnOfOutage(context, target, slots);
  else if (isAtOnce) await refuseOutage(target, slots, maxUnavailable);
  if (flags.emptyDisk) await confirmEmptying(context, target, slots, flags);
  if (isAtOnce) return replaceAtOnce(context, target, slots, flags);
  return rollOut(context, target, { nodes: slots, maxUnavailable, emptyDisk: true }, flags);
}

async function haveOtherMembers({ api, cluster }: UpdateTarget, slots: readonly string[]): Promise<boolean> {
  const { members = {} } = await api.getCluster({ params: { cluster } });
  return slots.some((slot) => members[prefixOf(slot)]?.names.some((name) => name !== slot));
}

async function rollOut(
  context: Context,
  target: UpdateTarget,
  body: NewUpdate,
  flags: RedeployFlags,
): Promise<void> {
  const params = { cluster: target.cluster };
  const begun = await awaitingElection(context, () => target.api.startUpdate({ params, body }));
  const update = await followUpdate(context, target, begun, flags);
  if (update.state !== 'complete') await failUpdate(context, target, update);
  reportUpdate(context, update);
}

async function confirmEmptying(
  context: Context,
  { api, cluster }: UpdateTarget,
  slots: readonly string[],
  { yes }: RedeployFlags,
): Promise<void> {
  const found = await disksOfNodes(api, cluster, slots);
  const disks = slots.map(
    (slot) => found.find((disk) => disk.slot === slot) ?? { slot, id: 'no disk found' },
  );
  await confirmDataLoss(context, { action: 'deletes the disks of', disks, yes });
}

async function replaceAtOnce(
  context: Context,
  target: UpdateTarget,
  slots: readonly string[],
  { emptyDisk, force, maxUnavailable }: RedeployFlags,
): Promise<void> {
  const { api, cluster } = target;
  const query = {
    emptyDisk: emptyDisk ? 'true' : 'false',
    ...(emptyDisk && force && { force: 'true' as const }),
    // The control API has judged several nodes together, and would now judge each one alone.
    maxUnavailable: slots.length > 1 ? '100%' : maxUnavailable?.toString(),
  } as const;
  const views = await Promise.all(
    slots.map((slot) => api.redeployNode({ params: { cluster, slot }, query })),
  );
  await awaitProgramStops(
    context,
    target,
    views.map(({ slot, fromGeneration }) => ({ slot, generation: fromGeneration })),
  );
  context.output.result(views);
  context.output.line(
    `Launching ${shortList(views.map(({ id }) => id))}. This command does not wait until a new machine is healthy. Check the progress with \`skep nodes redeployments\`.`,
  );
}
