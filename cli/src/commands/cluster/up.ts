import { Command } from 'commander';
import { absolutePath, collected, parseInteger, parseRate, timeOption } from '../../basics/arguments.ts';
import type { Perform } from '../../basics/context.ts';
import { type UpFlags, up } from '../../operations/cluster/up.ts';
import { withApiOptions } from '../../operations/daemon/connect.ts';
import { DEFAULT_CLUSTER_NAME } from '../../operations/scenario/spec-file.ts';
import { withRunnerOptions } from '../../runners/registry.ts';

const UP_HELP = `
If the cluster exists, Skep shows a plan and performs a rolling update. To go back, apply the earlier file.
A node gets the disk that an earlier node of its name has left. See \`skep disks\`.
If the control API has an earlier version of Skep, this command first upgrades it, as \`skep upgrade\` does.
Options override the values in the spec file. Without a file, an option changes only its own field.
While \`skep aws connect\` is running, choose the place with --api or --runner.
`;

export function upCommand(perform: Perform): Command {
  return withRunnerOptions(withApiOptions(new Command('up')), 'up')
    .argument(
      '[spec]',
      'cluster spec, or a scenario whose cluster and network to use (YAML file)',
      absolutePath,
    )
    .option(
      '-c, --cluster <name>',
      `name of the cluster (default: the name in the file, or "${DEFAULT_CLUSTER_NAME}")`,
    )
    .option('--bootstrap <n>', 'number of bootstrap nodes (default: 3)', parseInteger(1, 100))
    .option('--index <n>', 'number of index nodes (default: 0)', parseInteger(0, 100))
    .option('--peers <n>', 'number of peers (default: 5)', parseInteger(0, 10_000))
    .option(
      '--content <path>',
      'file or folder to mount in containers; repeatable (to send a file, use `skep share`)',
      collected(absolutePath),
    )
    .option('--upload-limit <rate>', 'bytes per second for each node, such as 512K or 2M', parseRate)
    .option('--download-limit <rate>', 'bytes per second for each node, such as 512K or 2M', parseRate)
    .option('--dry-run', 'show the plan, and change no cluster')
    .option('-y, --yes', 'remove nodes and accept the risks of the plan without asking')
    .addOption(
      timeOption(
        '--timeout',
        'maximum time to wait for all nodes to start (default: `ready.within` plus 2m, 20m on Kubernetes or 15m on AWS; none for an update)',
      ),
    )
    .addHelpText('after', UP_HELP)
    .action((specPath: string | undefined, flags: UpFlags) =>
      perform(flags, (context) => up(context, specPath, flags)),
    );
}
