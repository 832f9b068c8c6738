/** `skep fault` injects a fault. Its subcommands list and cancel faults. */
import { Fault, type FaultView } from '@skep/contract';
import type { Command } from 'commander';
import * as yaml from 'yaml';
import { parseInteger } from '../../arguments.ts';
import type { Context, Perform } from '../../context.ts';
import { type ClusterFlags, clusterCommand, connectToCluster } from '../../daemon/connect.ts';
import { exitCodes } from '../../exit-codes.ts';
import { CliError } from '../../failure.ts';
import { readInputFile } from '../../input-file.ts';
import { formatDuration, formatTable, printable } from '../../terminal/format.ts';

const MAX_FAULT_BYTES = 1_000_000;
const MAX_SHOWN_NODES = 4;

const FAULT_HELP = `
<fault> is inline YAML or JSON in braces, or a file name. "nodes" lists slot names or control-api. Examples:
  {kind: crash, nodes: [peer-1]}                             \`power: true\` cuts the power, if the runner supports it
  {kind: pause, nodes: [bootstrap-2], forMs: 5000}           freezes the node for 5 seconds
  {kind: restart, nodes: [peer-1], disk: lose}               \`disk\` is lose or keep
  {kind: partition, nodes: [bootstrap-1], way: both, forMs: 20000}    \`way\` is both, in or out; \`from\` lists the other side
  {kind: degrade, nodes: [peer-1], forMs: 20000, delayMs: 100, lossRate: 0.05, upBytesPerSecond: 100000}
  {kind: clock, nodes: [peer-1], skewMs: -60000, forMs: 20000}
  {kind: disk, nodes: [peer-1], full: true, forMs: 20000}    also: delayMs, readErrorRate, corruptReadRate, ...
The last four kinds require a \`network\` field in the cluster spec; \`network: {}\` is enough.
`;

export function faultCommand(perform: Perform): Command {
  return clusterCommand('fault', FAULT_HELP)
    .description('Inject a fault, such as a crash or a network partition, or list or cancel faults')
    .argument('<fault>', "for example '{kind: pause, nodes: [peer-1], forMs: 5000}'")
    .enablePositionalOptions()
    .addCommand(listCommand(perform))
    .addCommand(cancelCommand(perform))
    .action((text: string, flags: ClusterFlags) =>
      perform(flags, async (context) => {
        const body = await readFault(context, text);
        const { api, cluster } = await connectToCluster(context, flags);
        const view = await api.injectFault({ params: { cluster }, body });
        context.output.result(view);
        const end =
          view.state === 'active'
            ? `It expires in ${formatDuration(view.untilMs - view.injectedAtMs)}. Cancel it with \`skep fault cancel ${view.id}\`.`
            : 'Watch the effects with `skep events -f`.';
        context.output.line(`Injected fault ${view.id} (${describe(view)}). ${end}`);
      }),
    );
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
    .description('End a fault early')
    .argument('<id>', 'the id that `skep fault list` shows', parseInteger(1, 999_999_999))
    .action((id: number, flags: ClusterFlags) =>
      perform(flags, async (context) => {
        const { api, cluster } = await connectToCluster(context, flags);
        const view = await api.cancelFault({ params: { cluster, fault: String(id) } });
        context.output.result(view);
        context.output.line(`fault ${view.id} is ${view.state}`);
      }),
    );
}

const header = ['ID', 'FAULT', 'STATE', 'SINCE'];

function rowOf(view: FaultView, nowMs: number): string[] {
  const leftMs = Math.max(0, view.untilMs - nowMs);
  const state = view.state === 'active' ? `active, ${formatDuration(leftMs)} left` : view.state;
  return [view.id, describe(view), state, `${formatDuration(Math.max(0, nowMs - view.injectedAtMs))} ago`];
}

/** Formats a fault, for example `pause of peer-1, peer-2`. */
function describe({ fault: { kind, nodes } }: FaultView): string {
  const more = nodes.length > MAX_SHOWN_NODES ? ` and ${nodes.length - MAX_SHOWN_NODES} more` : '';
  return printable(`${kind} of ${nodes.slice(0, MAX_SHOWN_NODES).join(', ')}${more}`);
}

async function readFault({ host }: Context, text: string): Promise<Fault> {
  const inline = text.trimStart().startsWith('{');
  const source = inline ? text : new TextDecoder().decode(await readInputFile(host, text, MAX_FAULT_BYTES));
  const fault = Fault.safeParse(parseYaml(source));
  if (fault.success) return fault.data;
  const [issue] = fault.error.issues;
  const place = issue?.path.join('.');
  throw new CliError(
    'bad-fault',
    exitCodes.usage,
    `Invalid fault${place ? ` at ${place}` : ''}: ${issue?.message ?? 'unknown'}. See \`skep fault --help\` for examples.`,
  );
}

function parseYaml(text: string): unknown {
  try {
    // Limit aliases, so that a small file cannot expand to a huge value.
    return yaml.parse(text, { maxAliasCount: 20 });
  } catch (error) {
    const [reason] = String(error instanceof Error ? error.message : error).split('\n');
    throw new CliError('bad-fault', exitCodes.usage, `The fault is neither YAML nor JSON: ${reason}`);
  }
}
