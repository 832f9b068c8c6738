import { type Command, Option } from 'commander';
import { parseInteger, parseSize } from '../../arguments.ts';
import type { Perform } from '../../context.ts';
import { type ClusterFlags, clusterCommand, connectToCluster } from '../../daemon/connect.ts';
import { printable } from '../../terminal/format.ts';

interface LogsFlags extends ClusterFlags {
  readonly tail: number;
  readonly generation?: number;
}

const MAX_TAIL_BYTES = 4_194_304;

export function logsCommand(perform: Perform): Command {
  return clusterCommand('logs')
    .description("Show the end of a node's log")
    .argument('<node>', 'node name, such as peer-1')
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
    .action((slot: string, flags: LogsFlags) =>
      perform(flags, async (context) => {
        const { api, cluster } = await connectToCluster(context, flags);
        const response = await api.nodeLogs({
          params: { cluster, slot },
          query: {
            tailBytes: flags.tail,
            ...(flags.generation === undefined ? {} : { generation: flags.generation }),
          },
        });
        const log = await response.text();
        context.output.result({ node: slot, log });
        for (const line of log.replace(/\n$/, '').split('\n')) context.output.line(printable(line));
      }),
    );
}
