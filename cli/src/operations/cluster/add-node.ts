/** The work of `skep nodes add`. */
import { prefixOf, SlotName } from '@skep/contract';
import type { Context } from '../../basics/context.ts';
import { CliError, usageError } from '../../basics/failure.ts';
import { type ClusterFlags, connectToCluster } from '../daemon/connect.ts';
import { advisedCommand } from './advised-command.ts';
import { awaitStart } from './await-node.ts';
import { awaitMemberChange } from './member-change.ts';

export interface AddNodeFlags extends ClusterFlags {
  readonly group?: string;
  readonly force?: true;
  /** Milliseconds. */
  readonly timeout?: number;
}

/** Adds a slot, and waits until its node serves. Removes the slot again if the runner refuses its machine. */
export async function addNode(
  context: Context,
  name: string | undefined,
  flags: AddNodeFlags,
): Promise<void> {
  const { output } = context;
  if (name !== undefined && flags.group !== undefined)
    throw usageError('Either name a missing node, or use --group.');
  if (name !== undefined && !SlotName.safeParse(name).success)
    throw usageError(`${name} is not the name of a node, such as db-2. For a group, use --group ${name}.`);
  const { api, cluster } = await connectToCluster(context, flags);
  const params = { cluster };
  const before = await api.getCluster({ params });
  const wanted = flags.group === undefined ? (name ?? before.missing?.[0]) : undefined;
  const body = wanted === undefined ? { group: flags.group } : { group: prefixOf(wanted), slot: wanted };
  const { slot } = await api.addNode({ params, body: { ...body, ...(flags.force && { force: true }) } });
  const wait = { api, cluster, slot, timeoutMs: flags.timeout };
  const joining = flags.force ? Promise.resolve() : awaitMemberChange(context, wait, before, flags);
  const node = await joining
    .then(() => awaitStart(context, wait))
    .catch(async (error) => {
      if (error instanceof CliError && error.code === 'launch-refused') {
        await api.removeNode({ params: { cluster, slot } });
        output.note(`Skep has removed ${slot}.`);
      }
      throw error;
    });
  output.result(node);
  const votes = node.moving === 'joining' ? " It can vote once it has the ring's configuration." : '';
  output.line(
    node.stop
      ? `${slot} is back, and still stopped. Start it with \`${advisedCommand(['nodes', 'start', slot], flags)}\`.`
      : `${slot} is serving.${votes}`,
  );
}
