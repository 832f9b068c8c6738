import { CONTROL_API_NODE, isRunning } from '@skep/contract';
import type { Command } from 'commander';
import type { Perform } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, usageError } from '../../basics/failure.ts';
import { advisedCommand } from '../../operations/cluster/advised-command.ts';
import { warnOfOutage } from '../../operations/cluster/warnings.ts';
import { type ClusterFlags, clusterCommand, connectToCluster } from '../../operations/daemon/connect.ts';
import { parseSelector } from './file-form.ts';
import { nodeNamed, selectNodes } from './selection.ts';

const KILL_HELP = `
<nodes> is a selector, as in a scenario. Examples:
  skep kill leader
  skep kill '[peer-1, index]'
  skep kill '{some: 30%, of: leech}'
It kills a program's whole machine, which the cluster replaces. To kill only the program, use \`skep fault\`.
`;

export function killCommand(perform: Perform): Command {
  return clusterCommand('kill', KILL_HELP)
    .argument('<nodes>', 'a slot such as bootstrap-2, a role, a group, leader, seeder or leech')
    .action((text: string, flags: ClusterFlags) =>
      perform(flags, async (context) => {
        const choices = [...parseSelector(text)];
        if (choices.includes(CONTROL_API_NODE))
          throw usageError(
            'The control API cannot be killed. Cut it off with a partition: see `skep fault`.',
          );
        const { api, cluster } = await connectToCluster(context, flags);
        const { swarm, slots } = await selectNodes(context, { api, cluster }, choices);
        const named = slots.map((slot) => nodeNamed(swarm, slot));
        const victims = named.filter((node) => isRunning(node) || node.state === 'launching');
        if (victims.length === 0)
          throw new CliError(
            'not-running',
            exitCodes.refused,
            'None of these nodes is running. See `skep nodes`.',
          );
        await warnOfOutage(context, { api, cluster }, slots);
        const nodes = await Promise.all(
          victims.map(({ slot }) => api.killNode({ params: { cluster, slot } })),
        );
        context.output.result(nodes);
        const names = nodes.map(({ slot, generation }) => `${slot} (generation ${generation})`);
        context.output.line(
          `Killed ${names.join(', ')}. Watch the effects with \`${advisedCommand(['events', '-f'], flags)}\`.`,
        );
      }),
    );
}
