/** `skep nodes add` and `skep nodes remove`. */
import { Role } from '@skep/contract';
import { type Command, Option } from 'commander';
import { timeOption } from '../../basics/arguments.ts';
import type { Perform } from '../../basics/context.ts';
import { type AddNodeFlags, addNode } from '../../operations/cluster/add-node.ts';
import { awaitProgramStops } from '../../operations/cluster/program-stops.ts';
import { type ClusterFlags, clusterCommand, connectToCluster } from '../../operations/daemon/connect.ts';

export function addNodeCommand(perform: Perform): Command {
  return clusterCommand('add')
    .description('Add a node, and wait until it serves (bootstrap nodes join the ring one at a time)')
    .addOption(new Option('--role <role>', 'role of the new node').choices(Role.options).default('peer'))
    .option('--group <group>', 'group that the new peer joins; a cluster of programs needs one')
    .addOption(timeOption('--timeout', 'maximum time to wait for the node (default: as for `skep up`)'))
    .action((flags: AddNodeFlags) => perform(flags, (context) => addNode(context, flags)));
}

export function removeNodeCommand(perform: Perform): Command {
  return clusterCommand('remove')
    .description('Stop a node gracefully and remove its slot (bootstrap nodes leave the ring one at a time)')
    .argument('<node>', 'node name, such as bootstrap-4')
    .action((slot: string, flags: ClusterFlags) =>
      perform(flags, async (context) => {
        const { api, cluster } = await connectToCluster(context, flags);
        const node = await api.removeNode({ params: { cluster, slot } });
        await awaitProgramStops(context, { api, cluster }, [node]);
        context.output.result(node);
        context.output.line(`Removing ${slot}. Watch the progress with \`skep events -f\`.`);
      }),
    );
}
