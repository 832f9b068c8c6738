/** `skep nodes add` and `skep nodes remove`. */
import { Role } from '@skep/contract';
import { Command, Option } from 'commander';
import type { Perform } from '../../context.ts';
import { type ClusterFlags, chooseCluster, connect, withClusterOptions } from '../../daemon/connect.ts';
import { EXIT_CODE_HELP } from '../../exit-codes.ts';

export function addNodeCommand(perform: Perform): Command {
  return withClusterOptions(new Command('add'))
    .description('Add a node (bootstrap nodes join the ring one at a time)')
    .addOption(new Option('--role <role>', 'role of the new node').choices(Role.options).default('peer'))
    .addHelpText('after', EXIT_CODE_HELP)
    .action((flags: ClusterFlags & { json?: boolean; role: Role }) =>
      perform(flags, async (context) => {
        const connection = await connect(context, flags);
        const { name: cluster } = await chooseCluster(connection, flags.cluster);
        const node = await connection.api.addNode({ params: { cluster }, body: { role: flags.role } });
        context.output.result(node);
        const votes =
          node.role === 'bootstrap'
            ? " It can vote once it is serving and has the ring's configuration."
            : '';
        context.output.line(`Launching ${node.slot}.${votes} Watch the progress with \`skep events -f\`.`);
        return undefined;
      }),
    );
}

export function removeNodeCommand(perform: Perform): Command {
  return withClusterOptions(new Command('remove'))
    .description('Stop a node gracefully and remove its slot (bootstrap nodes leave the ring one at a time)')
    .argument('<node>', 'node name, such as bootstrap-4')
    .addHelpText('after', EXIT_CODE_HELP)
    .action((slot: string, flags: ClusterFlags & { json?: boolean }) =>
      perform(flags, async (context) => {
        const connection = await connect(context, flags);
        const { name: cluster } = await chooseCluster(connection, flags.cluster);
        const node = await connection.api.removeNode({ params: { cluster, slot } });
        context.output.result(node);
        context.output.line(`Removing ${slot}. Watch the progress with \`skep events -f\`.`);
        return undefined;
      }),
    );
}
