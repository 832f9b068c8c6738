/** The work of `skep nodes remove`. */
import { SlotName } from '@skep/contract';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, usageError } from '../../basics/failure.ts';
import { type ClusterFlags, connectToCluster } from '../daemon/connect.ts';
import { advisedCommand } from './advised-command.ts';
import { awaitMemberChange } from './member-change.ts';
import { awaitProgramStops } from './program-stops.ts';
import { warnOfOutage } from './warnings.ts';

export interface RemoveNodeFlags extends ClusterFlags {
  readonly force?: true;
  readonly maxUnavailable?: number | string;
}

/** Waits until the node's program has stopped, and until a member has left its group. */
export async function removeNode(context: Context, slot: string, flags: RemoveNodeFlags): Promise<void> {
  const { output } = context;
  if (!SlotName.safeParse(slot).success)
    throw usageError(`${slot} is not the name of a node, such as db-2. To remove a group, change the spec.`);
  const { api, cluster } = await connectToCluster(context, flags);
  const before = await api.getCluster({ params: { cluster } });
  if (flags.force) await warnOfOutage(context, { api, cluster }, [slot]);
  const node = await api.removeNode({
    params: { cluster, slot },
    query: { force: flags.force ? 'true' : 'false', maxUnavailable: flags.maxUnavailable?.toString() },
  });
  const { names = [] } = before.members?.[node.group] ?? {};
  const leaves = !flags.force && names.some((name) => name !== slot);
  if (leaves) await awaitMemberChange(context, { api, cluster, slot }, before, flags);
  if (leaves && (await api.getCluster({ params: { cluster } })).members?.[node.group]?.names.includes(slot))
    throw new CliError(
      'overruled',
      exitCodes.refused,
      `Another request has cancelled the removal, so ${slot} is still a member.`,
    );
  await awaitProgramStops(context, { api, cluster }, [node]);
  output.result(node);
  output.line(
    leaves
      ? `${slot} has left ${node.group}.`
      : `Removing ${slot}. Watch the progress with \`${advisedCommand(['events', '-f'], flags)}\`.`,
  );
  if (node.program?.disk)
    output.line(
      `Its disk stays until you run \`${advisedCommand(['disks', 'delete', slot], { ...flags, cluster })}\`.`,
    );
}
