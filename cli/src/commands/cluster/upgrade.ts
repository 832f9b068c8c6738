/** `skep upgrade` changes the version of Skep itself. `skep up` changes a cluster. */
import { shortList } from '@skep/contract/words';
import { Command, Option } from 'commander';
import { readDaemonRecord } from '../../api/records.ts';
import { absolutePath } from '../../basics/arguments.ts';
import type { Context, Perform } from '../../basics/context.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { describeOlderAgents, describeOutdated } from '../../operations/cluster/live-state.ts';
import { failUpdate, followUpdate } from '../../operations/cluster/update.ts';
import { connect } from '../../operations/daemon/connect.ts';
import { performUpgrade, planAll } from '../../operations/upgrade/upgrade.ts';
import type { UpgradeFlags } from '../../runners/interface/upgrade.ts';

interface Flags extends UpgradeFlags {
  readonly json?: boolean;
}

const HELP = `
Programs keep their processes, and the control API keeps its address and its tokens. If the new version does not
start, the old one returns. Bootstrap nodes, index nodes and peers then get new machines in a rolling update.
On AWS, deploy the stack again instead. See docs/how-to/upgrade-skep.md.
`;

export function upgradeCommand(perform: Perform): Command {
  return new Command('upgrade')
    .option('--image <name>', 'image of the wanted version, if your nodes do not use the default one')
    .addOption(
      new Option(
        '--back [folder]',
        'go back to the version before the last upgrade, or to the clone or the project in this folder',
      ).argParser(absolutePath),
    )
    .addOption(new Option('--downgrade', 'let this command replace a later version').conflicts('back'))
    .option('--dry-run', 'show the plan, and change nothing')
    .option('-y, --yes', 'end unfinished studies without asking')
    .option('--json', 'print the result as JSON')
    .addHelpText('after', HELP)
    .action((flags: Flags) => perform(flags, (context) => upgrade(context, flags)));
}

async function upgrade(context: Context, flags: Flags): Promise<void> {
  const { output } = context;
  const steps = await planAll(context, flags);
  if (steps.length > 0) await performUpgrade(context, steps, flags, (line) => output.line(line));
  const hasDaemon = readDaemonRecord(stateDirectory(context.env)) !== undefined;
  if (steps.length === 0)
    output.line(
      hasDaemon
        ? 'The control API already has this version.'
        : 'Nothing of another version runs on this computer. On AWS, deploy the stack again.',
    );
  else if (flags.dryRun) output.line('This was a dry run. Nothing was changed.');
  // After the way back, the rules of the earlier version decide which nodes it replaces.
  const replaced = hasDaemon && !flags.dryRun && !flags.back ? await updateOwnNodes(context) : [];
  output.result({
    steps: steps.map(({ part, from, to, notes, endedStudies }) => ({ part, from, to, notes, endedStudies })),
    isDryRun: flags.dryRun === true,
    replaced,
  });
}

/** Replaces the machines that run Skep's own engine in another version. Resolves with the names of their nodes. */
async function updateOwnNodes(context: Context): Promise<string[]> {
  const { api } = await connect(context, {});
  const replaced: string[] = [];
  for (const { name, owner, state, nodes, update } of await api.listClusters({})) {
    const slots = nodes.filter(({ outdated }) => outdated?.includes('image')).map(({ slot }) => slot);
    // An update that runs takes these nodes by itself, and one that has failed needs the operator.
    if (slots.length === 0 || owner !== undefined || state !== 'active' || update !== undefined) continue;
    context.output.note(`Replacing ${shortList(slots)} of ${name}, which run Skep's own code.`);
    const target = { api, cluster: name };
    const begun = await api.startUpdate({ params: { cluster: name }, body: { nodes: slots } });
    const ended = await followUpdate(context, target, begun, { cluster: name });
    if (ended.state !== 'complete') await failUpdate(context, target, ended);
    replaced.push(...slots);
  }
  for (const cluster of await api.listClusters({}))
    for (const line of [describeOutdated(cluster, {}), describeOlderAgents(cluster, {})])
      if (line !== undefined) context.output.line(`${cluster.name}: ${line}`);
  return replaced;
}
