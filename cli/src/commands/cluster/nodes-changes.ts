import type { Command } from 'commander';
import { timeOption } from '../../basics/arguments.ts';
import type { Perform } from '../../basics/context.ts';
import { type AddNodeFlags, addNode } from '../../operations/cluster/add-node.ts';
import { type RemoveNodeFlags, removeNode } from '../../operations/cluster/remove-node.ts';
import { clusterCommand } from '../../operations/daemon/connect.ts';
import { maxUnavailableOption, OVERRIDES_LIMIT } from './max-unavailable.ts';
import { type StopFlags, startNodes, stopNodes } from './nodes-stop.ts';

export function addNodeCommand(perform: Perform): Command {
  return clusterCommand('add')
    .description('Bring a missing node back, or else add a new one, and wait until it serves')
    .argument('[node]', 'a node that `skep status` shows as missing (default: the first one)')
    .option(
      '--group <group>',
      'group that the node joins: bootstrap (one at a time), index or one of the spec (default: others, the plain peers)',
    )
    .option('--force', 'skip the command `join` of a group with `members`, and keep the earlier disk')
    .addOption(timeOption('--timeout', 'maximum time to wait for the node (default: as for `skep up`)'))
    .action((slot: string | undefined, flags: AddNodeFlags) =>
      perform(flags, (context) => addNode(context, slot, flags)),
    );
}

const SELECTED_NODES = 'nodes such as db-1, groups such as db, or other selectors as for `skep kill`';

const STOP_HELP = `
The node stays stopped until \`skep nodes start\`, for as long as it has its disk. Healing, a new spec and \`skep down\` do not
start it. Its machine keeps running, so \`skep cp\` and \`skep exec\` work. It raises no alarm, but counts towards maxUnavailable.
`;

export function stopNodeCommand(perform: Perform): Command {
  return clusterCommand('stop', STOP_HELP)
    .description('Stop the programs of nodes gracefully, until you start them again')
    .argument('<nodes...>', SELECTED_NODES)
    .addOption(timeOption('--timeout', 'maximum time to wait for the stop'))
    .action((texts: string[], flags: StopFlags) =>
      perform(flags, (context) => stopNodes(context, texts, flags)),
    );
}

export function startNodeCommand(perform: Perform): Command {
  return clusterCommand('start')
    .description('Start stopped programs together, with the current version, and wait until they are ready')
    .argument('<nodes...>', SELECTED_NODES)
    .addOption(timeOption('--timeout', 'maximum time to wait for the node (default: as for `skep up`)'))
    .action((texts: string[], flags: StopFlags) =>
      perform(flags, (context) => startNodes(context, texts, flags)),
    );
}

export function removeNodeCommand(perform: Perform): Command {
  return clusterCommand('remove')
    .description('Stop a node gracefully and remove its slot (bootstrap nodes leave the ring one at a time)')
    .argument('<node>', 'node name, such as bootstrap-4')
    .option(
      '--force',
      'ignore maxUnavailable, skip the commands of `members`, and do not wait for proof that a silent machine has ended',
    )
    .addOption(maxUnavailableOption(OVERRIDES_LIMIT))
    .action((slot: string, flags: RemoveNodeFlags) =>
      perform(flags, (context) => removeNode(context, slot, flags)),
    );
}
