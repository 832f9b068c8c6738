/** `skep fault` injects a fault. Its subcommands list and cancel faults. */

import { type FaultPlan, FaultPlans, type FaultView } from '@skep/contract';
import { hasNoEnd, takesDown } from '@skep/contract/faults/kinds';
import type { Command } from 'commander';
import { parseInteger } from '../../basics/arguments.ts';
import type { Context, Perform } from '../../basics/context.ts';
import { usageError } from '../../basics/failure.ts';
import { readInputFile } from '../../basics/input-file.ts';
import { confirmDataLoss } from '../../basics/terminal/confirm.ts';
import { formatDuration, formatTable } from '../../basics/terminal/format.ts';
import { advisedCommand } from '../../operations/cluster/advised-command.ts';
import { awaitStarts, awaitStops } from '../../operations/cluster/await-node.ts';
import { describeFault, timeLeft } from '../../operations/cluster/live-state.ts';
import { disksOfNodes } from '../../operations/cluster/node-disks.ts';
import type { UpdateTarget } from '../../operations/cluster/update.ts';
import { warnOfOutage } from '../../operations/cluster/warnings.ts';
import { type ClusterFlags, clusterCommand, connectToCluster } from '../../operations/daemon/connect.ts';
import { parseInFileForm } from './file-form.ts';
import { awaitingElection, selectNodes } from './selection.ts';

const MAX_FAULT_BYTES = 1_000_000;

const FAULT_HELP = `
<fault> is inline YAML or JSON in braces, or a file name. Write it as in a scenario. Examples:
  {kind: crash, nodes: {some: 30%, of: leech}}        \`power: true\` also loses the writes that were not synced
  {kind: crash, nodes: redis-1, for: 5s}              kills a program, which comes back; also: \`disk: lose\`
  {kind: stop, nodes: {lowest: redis.offset}}         sends SIGTERM to a program; without \`for\`, it stays down
  {kind: pause, nodes: bootstrap-2, for: 5s}          freezes the node
  {kind: restart, nodes: peer-1, disk: lose}          \`disk\` is lose or keep
  {kind: partition, nodes: leader, for: 3s}           also: \`way: in\`, \`way: out\`, and \`from\` for the other side
  {kind: degrade, nodes: seeder, for: 20s, delay: 100ms, lossRate: 5%, up: 1 Mbit/s}
  {kind: partition, nodes: redis-1, ports: [6379], for: 5s}   spares the other ports; degrade takes \`ports\` too
  {kind: reset, nodes: redis-1}                       resets a program's open TCP connections to other nodes
  {kind: custom, name: rewrite, nodes: redis-1, start: redis-cli bgrewriteaof}   also: end, for, \`exits: true\`
  {kind: move, nodes: redis-1}                        gives a program's node a new IP address
  {kind: clock, nodes: [peer-1, peer-2], skew: -1m, for: 20s}
  {kind: disk, nodes: peer-1, full: true, for: 20s}   also: delay, readErrorRate, corruptReadRate, ...
\`nodes\` takes a slot, a group, bootstrap, index, peer, program, seeder, leech, leader, control-api, a random choice,
{highest: GROUP.METRIC}, {lowest: GROUP.METRIC}, or a list.
The cluster replaces a node that is paused or cut off for longer than its grace period (6 s by default).
It does not replace a program after a fault. A \`stop\` without \`for\` is the same as \`skep nodes stop\`, and a \`restart\` ends it.
`;

export function faultCommand(perform: Perform): Command {
  return clusterCommand('fault', FAULT_HELP)
    .argument('<fault>', "for example '{kind: partition, nodes: leader, for: 3s}'")
    .option('-y, --yes', 'do not ask before `disk: lose` empties the disk of a program')
    .enablePositionalOptions()
    .addCommand(listCommand(perform))
    .addCommand(cancelCommand(perform))
    .action((text: string, flags: ClusterFlags & { readonly yes?: true }) =>
      perform(flags, async (context) => {
        const fault = await readFault(context, text);
        const losesDisk = 'disk' in fault && fault.disk === 'lose';
        if (flags.yes && !losesDisk)
          throw usageError('Only `disk: lose` asks for confirmation. Remove --yes.');
        const target = await connectToCluster(context, flags);
        const { api, cluster } = target;
        const request = losesDisk
          ? await confirmEmptying(context, target, fault, flags.yes)
          : { body: fault };
        const view = await awaitingElection(context, () =>
          api.injectFault({ params: { cluster }, ...request }),
        );
        // The control API chooses the nodes, so the warning can only follow the request.
        if (takesDown(view.fault)) await warnOfOutage(context, target, view.fault.nodes);
        await awaitEffect(context, target, view);
        context.output.result(view);
        const end =
          view.state === 'active'
            ? `It expires in ${formatDuration(view.untilMs - view.injectedAtMs)}. Cancel it with \`${advisedCommand(['fault', 'cancel', view.id], flags)}\`.`
            : `Watch the effects with \`${advisedCommand(['events', '-f'], flags)}\`.`;
        context.output.line(`Injected fault ${view.id} (${describeFault(view)}). ${end}`);
      }),
    );
}

/** Waits for each program that the fault has stopped for good. */
async function awaitEffect(context: Context, target: UpdateTarget, { fault }: FaultView): Promise<void> {
  if (fault.kind !== 'stop' || fault.forMs !== undefined) return;
  const nodes = await target.api.listNodes({ params: { cluster: target.cluster } });
  const stopped = nodes.filter(({ slot, stop }) => stop && fault.nodes.includes(slot));
  await awaitStops(
    context,
    target,
    stopped.map(({ slot }) => slot),
  );
}

/** Chooses the nodes first, so that a random choice hits those that the question names. */
async function confirmEmptying(
  context: Context,
  target: UpdateTarget,
  fault: FaultPlan,
  yes: boolean | undefined,
) {
  const { slots } = await selectNodes(context, target, fault.nodes);
  const disks = await disksOfNodes(target.api, target.cluster, slots);
  if (disks.length === 0) return { body: fault };
  await confirmDataLoss(context, { action: 'empties the disks of', disks, yes });
  return { body: { ...fault, nodes: slots }, query: { emptyDisk: 'true' as const } };
}

function listCommand(perform: Perform): Command {
  return clusterCommand('list')
    .description('List the faults of a cluster, newest first')
    .action((flags: ClusterFlags) =>
      perform(flags, async (context) => {
        const { output, host } = context;
        const { api, cluster } = await connectToCluster(context, flags);
        const views = await api.listFaults({ params: { cluster } });
        output.result(views);
        if (views.length === 0) output.line('No faults. Inject one with `skep fault`.');
        else
          for (const line of formatTable(
            header,
            views.map((view) => rowOf(view, host.clock.wallTime())),
          ))
            output.line(line);
      }),
    );
}

function cancelCommand(perform: Perform): Command {
  return clusterCommand('cancel')
    .description('End a fault early. A stop or a crash without an end starts its programs again')
    .argument('<id>', 'the id that `skep fault list` shows', parseInteger(1, 999_999_999))
    .action((id: number, flags: ClusterFlags) =>
      perform(flags, async (context) => {
        const { api, cluster } = await connectToCluster(context, flags);
        const params = { cluster };
        const [faults, before] = [await api.listFaults({ params }), await api.listNodes({ params })];
        const view = await api.cancelFault({ params: { cluster, fault: String(id) } });
        const wasOver = faults.find((each) => each.id === view.id)?.state === view.state;
        const stopped = before.filter(
          ({ slot, stop, program }) =>
            view.fault.nodes.includes(slot) && (stop || program?.state === 'stopped'),
        );
        const stays = new Set(
          (await api.listNodes({ params })).filter(({ stop }) => stop).map(({ slot }) => slot),
        );
        const starting =
          wasOver || !hasNoEnd(view.fault) ? [] : stopped.filter(({ slot }) => !stays.has(slot));
        await awaitStarts(context, { api, cluster }, starting);
        const { output } = context;
        output.result(view);
        output.line(
          wasOver
            ? `fault ${view.id} was already ${view.state}, so nothing has changed`
            : `fault ${view.id} is ${view.state}`,
        );
        for (const node of stopped) {
          const start = advisedCommand(['nodes', 'start', node.slot], flags);
          output.line(
            starting.includes(node)
              ? `${node.slot} has started, and is ready.`
              : `${node.slot} stays stopped for another reason. Start it with \`${start}\`.`,
          );
        }
      }),
    );
}

const header = ['ID', 'FAULT', 'STATE', 'INJECTED'];

function rowOf(view: FaultView, nowMs: number): string[] {
  const state = view.state === 'active' ? `active, ${timeLeft(view, nowMs)}` : view.state;
  return [
    view.id,
    describeFault(view),
    state,
    `${formatDuration(Math.max(0, nowMs - view.injectedAtMs))} ago`,
  ];
}

async function readFault({ host }: Context, text: string): Promise<FaultPlan> {
  const inline = text.trimStart().startsWith('{');
  const source = inline ? text : new TextDecoder().decode(await readInputFile(host, text, MAX_FAULT_BYTES));
  return parseInFileForm(FaultPlans, source, 'fault');
}
