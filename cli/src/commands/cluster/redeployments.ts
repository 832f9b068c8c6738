/** `skep nodes redeployments` lists and cancels redeployments. */
import type { RedeploymentView } from '@skep/contract';
import { type Command, Option } from 'commander';
import type { Perform } from '../../basics/context.ts';
import { formatDuration, formatTable, printable } from '../../basics/terminal/format.ts';
import { type ClusterFlags, clusterCommand, connectToCluster } from '../../operations/daemon/connect.ts';

const causes: Readonly<Record<RedeploymentView['cause'], string>> = {
  evidence: 'Skep saw the old machine exit, or its port refused a connection.',
  silence: 'The old machine stopped responding for longer than the grace period.',
  fault: 'A restart fault replaced the machine on purpose.',
  operator: 'Someone requested it, with `skep nodes redeploy` or a deployment.',
};

export function redeploymentsCommand(perform: Perform): Command {
  return (
    clusterCommand('redeployments')
      .description('List machine replacements, newest first, or cancel one')
      .addOption(new Option('--steps', 'list the time of each step instead').conflicts('json'))
      .addHelpText(
        'after',
        ['\nCauses:', ...Object.entries(causes).map((cause) => `  ${cause.join(': ')}`)].join('\n'),
      )
      // Options after a subcommand belong to that subcommand.
      .enablePositionalOptions()
      .addCommand(cancelCommand(perform))
      .action((flags: ClusterFlags & { readonly steps?: true }) =>
        perform(flags, async (context) => {
          const { output, host } = context;
          const { api, cluster } = await connectToCluster(context, flags);
          const views = await api.listRedeployments({ params: { cluster } });
          output.result(views);
          if (views.length === 0) return output.line('No redeployments.');
          const lines = flags.steps
            ? describeSteps(views)
            : describeRedeployments(views, host.clock.wallTime());
          for (const line of lines) output.line(line);
        }),
      )
  );
}

function cancelCommand(perform: Perform): Command {
  return clusterCommand('cancel')
    .description('Cancel an unfinished redeployment and leave the slot empty')
    .argument('<id>', 'redeployment id, such as bootstrap-2@3')
    .action((redeployment: string, flags: ClusterFlags) =>
      perform(flags, async (context) => {
        const { api, cluster } = await connectToCluster(context, flags);
        const view = await api.cancelRedeployment({ params: { cluster, redeployment } });
        context.output.result(view);
        context.output.line(
          view.state === 'cancelled'
            ? `Cancelled ${view.id}. To fill the slot again, run \`skep nodes redeploy ${view.slot} --cluster ${cluster}\`.`
            : `${view.id} is already ${view.state}.`,
        );
      }),
    );
}

/** The table, and an explanation of the causes in it. It fits a terminal of 80 columns. */
export function describeRedeployments(views: readonly RedeploymentView[], nowMs: number): string[] {
  const header = ['ID', 'STATE', 'CAUSE', 'REQUESTED BY', 'AGE', 'TOOK', 'TRIES'];
  const rows = views.map(({ id, state, cause, askedBy, attempts, times }) => [
    id,
    state,
    cause,
    printable(askedBy),
    formatDuration(Math.max(0, nowMs - times.askedMs)),
    times.completeMs === undefined ? '-' : formatDuration(times.completeMs - times.askedMs),
    String(attempts),
  ]);
  const used = new Set(views.map(({ cause }) => cause));
  return [...formatTable(header, rows), '', ...[...used].map((cause) => `${cause}: ${causes[cause]}`)];
}

/** One row for each step, with its time since the request. */
function describeSteps(views: readonly RedeploymentView[]): string[] {
  const rows = views.flatMap(({ id, times: { askedMs, ...times } }) =>
    Object.entries(times)
      .sort(([, one], [, other]) => one - other)
      .map(([step, atMs]) => [id, step.replace(/Ms$/, ''), formatDuration(atMs - askedMs)]),
  );
  return formatTable(['ID', 'STEP', 'SINCE THE REQUEST'], rows);
}
