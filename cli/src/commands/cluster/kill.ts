import { Command } from 'commander';
import type { Perform } from '../../context.ts';
import { type ClusterFlags, chooseCluster, connect, withClusterOptions } from '../../daemon/connect.ts';
import { EXIT_CODE_HELP } from '../../exit-codes.ts';

export function killCommand(perform: Perform): Command {
  return withClusterOptions(new Command('kill'))
    .description('Kill a node without warning, so that the cluster must detect the failure')
    .argument('<node>', 'node name, such as bootstrap-2')
    .addHelpText('after', EXIT_CODE_HELP)
    .action((slot: string, flags: ClusterFlags & { json?: boolean }) =>
      perform(flags, async (context) => {
        const connection = await connect(context, flags);
        const cluster = await chooseCluster(connection, flags.cluster);
        const node = await connection.api.killNode({ params: { cluster: cluster.name, slot } });
        context.output.result(node);
        context.output.line(
          `Killed ${slot} (generation ${node.generation}). Watch the effects with \`skep events -f\`.`,
        );
        return undefined;
      }),
    );
}
