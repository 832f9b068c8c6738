import { resolveNodes } from '@skep/experiments/selectors';
import { type Command, Option } from 'commander';
import { parseInteger, parseSize } from '../../arguments.ts';
import type { Perform } from '../../context.ts';
import { type ClusterFlags, clusterCommand, connectToCluster } from '../../daemon/connect.ts';
import { printable } from '../../terminal/format.ts';
import { nodeNamed, readSwarm } from './selection.ts';

interface LogsFlags extends ClusterFlags {
  readonly tail: number;
  readonly generation?: number;
}

const MAX_TAIL_BYTES = 4_194_304;

export function logsCommand(perform: Perform): Command {
  return clusterCommand('logs')
    .description("Show the end of a node's log")
    .argument('<node>', 'node name, such as peer-1, or a group or role for each of its nodes')
    .addOption(
      new Option('--tail <bytes>', 'number of bytes to show')
        .argParser((text) => parseInteger(1, MAX_TAIL_BYTES)(String(parseSize(text))))
        .default(65_536, '64K'),
    )
    .option(
      '--generation <n>',
      'show the log of an earlier generation of this node',
      parseInteger(1, 1_000_000_000),
    )
    .action((name: string, flags: LogsFlags) =>
      perform(flags, async (context) => {
        const { output } = context;
        const { api, cluster } = await connectToCluster(context, flags);
        const { swarm, draw } = await readSwarm(context, { api, cluster }, false);
        const slots = resolveNodes(name, swarm, draw, 'logs');
        for (const { slot } of slots.map((each) => nodeNamed(swarm, each))) {
          const query = { tailBytes: flags.tail, generation: flags.generation };
          const log = await (await api.nodeLogs({ params: { cluster, slot }, query })).text();
          output.result({ node: slot, log });
          if (slot !== name) output.line(`==> ${slot} <==`);
          for (const line of log.replace(/\n$/, '').split('\n')) output.line(printable(line));
        }
      }),
    );
}
