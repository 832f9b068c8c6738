import type { Command } from 'commander';
import type { Perform } from '../../context.ts';
import { type ClusterFlags, clusterCommand, connectToCluster } from '../../daemon/connect.ts';

export function killCommand(perform: Perform): Command {
  return clusterCommand('kill')
    .description('Kill a node without warning, so that the cluster must detect the failure')
    .argument('<node>', 'node name, such as bootstrap-2')
    .action((slot: string, flags: ClusterFlags) =>
      perform(flags, async (context) => {
        const { api, cluster } = await connectToCluster(context, flags);
        const node = await api.killNode({ params: { cluster, slot } });
        context.output.result(node);
        context.output.line(
          `Killed ${slot} (generation ${node.generation}). Watch the effects with \`skep events -f\`.`,
        );
      }),
    );
}
