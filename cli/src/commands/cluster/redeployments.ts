/** `skep nodes redeployments` lists and cancels redeployments. `skep nodes redeploy` requests one. */
import type { RedeploymentTimes, RedeploymentView } from '@skep/contract';
import type { Command } from 'commander';
import type { Perform } from '../../context.ts';
import { type ClusterFlags, clusterCommand, connectToCluster } from '../../daemon/connect.ts';
import { formatDuration, formatTable, printable } from '../../terminal/format.ts';

export function redeploymentsCommand(perform: Perform): Command {
  return (
    clusterCommand('redeployments')
      .description('List machine replacements, newest first, or cancel one')
      // Options after a subcommand belong to that subcommand.
      .enablePositionalOptions()
      .addCommand(cancelCommand(perform))
      .action((flags: ClusterFlags) =>
        perform(flags, async (context) => {
          const { output, host } = context;
          const { api, cluster } = await connectToCluster(context, flags);
          const views = await api.listRedeployments({ params: { cluster } });
          output.result(views);
          if (views.length === 0) output.line('No redeployments.');
          else {
            const rows = views.map((view) => rowOf(view, host.clock.wallTime()));
            for (const line of formatTable(header, rows)) output.line(line);
          }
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
            ? `Cancelled ${view.id}. To fill the slot again, run \`skep nodes redeploy ${view.slot}\`.`
            : `${view.id} is already ${view.state}.`,
        );
      }),
    );
}

export function redeployNodeCommand(perform: Perform): Command {
  return clusterCommand('redeploy')
    .description("Replace a node's machine, stopping it first if it is running")
    .argument('<node>', 'node name, such as bootstrap-2')
    .action((slot: string, flags: ClusterFlags) =>
      perform(flags, async (context) => {
        const { api, cluster } = await connectToCluster(context, flags);
        const view = await api.redeployNode({ params: { cluster, slot } });
        context.output.result(view);
        context.output.line(
          `Redeployment ${view.id} has started (step: ${view.state}). Check its progress with \`skep nodes redeployments\`.`,
        );
      }),
    );
}

const header = ['ID', 'STATE', 'CAUSE', 'REQUESTED BY', 'REQUESTED', 'ATTEMPTS', 'TIMELINE'];

function rowOf(view: RedeploymentView, nowMs: number): string[] {
  const { id, state, cause, askedBy, attempts, times } = view;
  const agoMs = Math.max(0, nowMs - times.askedMs);
  return [
    id,
    state,
    cause,
    printable(askedBy),
    `${formatDuration(agoMs)} ago`,
    String(attempts),
    timeline(times),
  ];
}

/** Formats each step with its time since the request, for example `accepted 0 ms, …, complete 1.21 s`. */
function timeline({ askedMs, ...times }: RedeploymentTimes): string {
  return Object.entries(times)
    .sort(([, one], [, other]) => one - other)
    .map(([step, atMs]) => `${step.replace(/Ms$/, '')} ${formatDuration(atMs - askedMs)}`)
    .join(', ');
}
