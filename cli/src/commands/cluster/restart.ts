/** `skep nodes restart` starts and follows a rolling update that only restarts programs. */
import type { Command } from 'commander';
import { timeOption } from '../../basics/arguments.ts';
import type { Context, Perform } from '../../basics/context.ts';
import { failUpdate, followUpdate, reportUpdate } from '../../operations/cluster/update.ts';
import { type ClusterFlags, clusterCommand, connectToCluster } from '../../operations/daemon/connect.ts';
import { maxUnavailableOption, OVERRIDES_LIMIT } from './max-unavailable.ts';
import { parseSelectors } from './selection.ts';

interface RestartFlags extends ClusterFlags {
  readonly maxUnavailable?: number | string;
  /** Milliseconds. */
  readonly timeout?: number;
}

const RESTART_HELP = `
Each program keeps its machine, its disk and its version. The next one stops when the last is healthy, and the leader goes last.
The control API performs the restart, so it goes on after Ctrl-C. To stop it, run \`skep update cancel\`.
`;

export function restartCommand(perform: Perform): Command {
  return clusterCommand('restart', RESTART_HELP)
    .description('Restart programs in turn on their machines, and wait until they are healthy')
    .argument('<nodes...>', 'nodes such as db-1, groups such as db, or other selectors as for `skep kill`')
    .addOption(maxUnavailableOption(OVERRIDES_LIMIT))
    .addOption(timeOption('--timeout', 'maximum time to wait for the restarts'))
    .action((texts: string[], flags: RestartFlags) =>
      perform(flags, (context) => restart(context, texts, flags)),
    );
}

async function restart(context: Context, texts: readonly string[], flags: RestartFlags): Promise<void> {
  const body = { nodes: await parseSelectors(texts), maxUnavailable: flags.maxUnavailable };
  const target = await connectToCluster(context, flags);
  const begun = await target.api.restartNodes({ params: { cluster: target.cluster }, body });
  const update = await followUpdate(context, target, begun, flags);
  if (update.state !== 'complete') await failUpdate(context, target, update);
  reportUpdate(context, update, ['Restarted', 'program']);
}
