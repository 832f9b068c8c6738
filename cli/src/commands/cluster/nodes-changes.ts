import type { Command } from 'commander';
import { timeOption } from '../../basics/arguments.ts';
import type { Perform } from '../../basics/context.ts';
import { type AddNodeFlags, addNode } from '../../operations/cluster/add-node.ts';
import { awaitProgramStops } from '../../operations/cluster/program-stops.ts';
import { advisedCommand } from '../../operations/cluster/update.ts';
import { type ClusterFlags, clusterCommand, connectToCluster } from '../../operations/daemon/connect.ts';

export function addNodeCommand(perform: Perform): Command {
  return clusterCommand('add')
    .description('Add a node, and wait until it serves (bootstrap nodes join the ring one at a time)')
    .option(
      '--group <group>',
      'group that the node joins: bootstrap, index or one of the spec (default: others, the plain peers)',
    )
    .addOption(timeOption('--timeout', 'maximum time to wait for the node (default: as for `skep up`)'))
    .action((flags: AddNodeFlags) => perform(flags, (context) => addNode(context, flags)));
}

export function removeNodeCommand(perform: Perform): Command {
  return clusterCommand('remove')
    .description('Stop a node gracefully and remove its slot (bootstrap nodes leave the ring one at a time)')
    .argument('<node>', 'node name, such as bootstrap-4')
    .option('--force', 'do not wait for proof that a silent machine has ended')
    .action((slot: string, flags: ClusterFlags & { readonly force?: true }) =>
      perform(flags, async (context) => {
        const { api, cluster } = await connectToCluster(context, flags);
        const node = await api.removeNode({
          params: { cluster, slot },
          query: { force: flags.force ? 'true' : 'false' },
        });
        await awaitProgramStops(context, { api, cluster }, [node]);
        context.output.result(node);
        context.output.line(
          `Removing ${slot}. Watch the progress with \`${advisedCommand(['events', '-f'], flags)}\`.`,
        );
        if (node.program?.disk)
          context.output.line(
            `Its disk stays until you run \`${advisedCommand(['disks', 'delete', slot], { ...flags, cluster })}\`.`,
          );
      }),
    );
}
