/** `skep dashboard` prints a link that signs in. That is its purpose, so it also prints it into a pipe. */
import type { Command } from 'commander';
import type { Perform } from '../../basics/context.ts';
import {
  type ClusterFlags,
  chooseCluster,
  clusterCommand,
  connectToInspect,
} from '../../operations/daemon/connect.ts';
import { signInLink } from '../../operations/daemon/dashboard-link.ts';

const HELP = `
The link gives its reader the role of your token, so keep it out of logs.
Other commands print such a link only in a terminal.`;

export function dashboardCommand(perform: Perform): Command {
  return clusterCommand('dashboard', HELP).action((flags: ClusterFlags) =>
    perform(flags, async (context) => {
      const connection = await connectToInspect(context, flags);
      const named = flags.cluster === undefined ? undefined : await chooseCluster(connection, flags.cluster);
      const link = await signInLink({ connection, cluster: named?.name });
      context.output.result({ link });
      context.output.line(link);
    }),
  );
}
