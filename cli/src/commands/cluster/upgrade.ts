/** `skep upgrade` changes the version of Skep itself. `skep up` changes a cluster. */
import { join } from 'node:path';
import type { ApiClient } from '@skep/contract';
import { shortList } from '@skep/contract/words';
import { Command, Option } from 'commander';
import { apiClient } from '../../api/client.ts';
import { absolutePath } from '../../basics/arguments.ts';
import type { Context, Perform } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { notFoundError, usageError } from '../../basics/failure.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { describeOlderAgents, describeOutdated } from '../../operations/cluster/live-state.ts';
import { failUpdate, followUpdate } from '../../operations/cluster/update.ts';
import { usableDaemon } from '../../operations/daemon/daemon.ts';
import { planServices } from '../../operations/service/upgrade.ts';
import { planControlApi } from '../../operations/upgrade/control-api.ts';
import { performUpgrade, placeOf, planRemote } from '../../operations/upgrade/upgrade.ts';
import type { UpgradeFlags } from '../../runners/interface/upgrade.ts';
import { parseRegistry, runnersFor } from '../../runners/registry.ts';

interface Flags extends UpgradeFlags {
  readonly json?: boolean;
}

const HELP = `
Programs keep their processes, and the control API keeps its address and its tokens. If the new version does not
start, the old one returns. Bootstrap nodes, index nodes and peers then get new machines in a rolling update.
The seedbox and the services of \`skep service install\` restart with the new version.
On AWS, deploy the stack again instead. See docs/how-to/upgrade-skep.md.
`;

const AFTER_THE_WAY_BACK =
  'Use the command of that version from now on, because `skep up` of this one would upgrade again.';

export function upgradeCommand(perform: Perform): Command {
  const installing = runnersFor('up').filter(({ clusters }) => clusters.installation !== undefined);
  return new Command('upgrade')
    .addOption(
      new Option(
        '--runner <name>',
        'upgrade the control API there, instead of those that this computer knows',
      ).choices(installing.map(({ name }) => name)),
    )
    .option('--context <name>', 'Kubernetes context for --runner (default: the current one)')
    .option('--namespace <name>', 'Kubernetes namespace for --runner (default: that of the context)')
    .option(
      '--registry <name>',
      'build the image for Kubernetes, and push it to this registry',
      parseRegistry,
    )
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

async function upgrade(context: Context, flags: Flags): Promise<number> {
  const { host, env, output, interrupts } = context;
  const directory = stateDirectory(env);
  const place = await placeOf(context, directory, flags);
  if (flags.runner === undefined && (flags.context ?? flags.namespace) !== undefined)
    throw usageError('--context and --namespace require --runner kubernetes.');
  if (place.findInstallation === undefined && flags.registry !== undefined)
    throw usageError('--registry requires --runner kubernetes.');
  const installation = await place.findInstallation?.();
  if (place.findInstallation !== undefined && installation === undefined)
    throw notFoundError(
      'That namespace has no control API. Name another one with --runner kubernetes --namespace NAME.',
    );
  const services =
    flags.runner === undefined ? await planServices(context, flags) : { steps: [], advice: [] };
  const steps = [
    installation
      ? await planRemote(context, place, installation, flags)
      : await planControlApi(context, directory, flags),
    flags.runner === undefined ? await planControlApi(context, join(directory, 'ui'), flags) : undefined,
    ...services.steps,
  ].filter((step) => step !== undefined);
  if (steps.length > 0) await performUpgrade(context, steps, flags, (line) => output.line(line));
  const daemon = await (installation ? installation.connect() : usableDaemon(directory, host.clock));
  if (steps.length === 0 && services.advice.length === 0)
    output.line(
      daemon
        ? `The control API already has ${flags.back ? 'the earlier' : 'this'} version.`
        : 'Nothing of another version runs on this computer. On AWS, deploy the stack again.',
    );
  else if (flags.dryRun) output.line('This was a dry run. Nothing was changed.');
  else if (flags.back) output.line(AFTER_THE_WAY_BACK);
  const api =
    daemon &&
    apiClient(host, daemon.url, daemon.token, interrupts.signal, installation ? undefined : directory);
  // After the way back, the rules of the earlier version decide which nodes it replaces.
  const replaced = api && !flags.dryRun && !flags.back ? await updateOwnNodes(context, api) : [];
  for (const advice of services.advice) output.note(`skep: ${advice}`);
  output.result({
    steps: steps.map(({ part, from, to, notes, endedStudies }) => ({ part, from, to, notes, endedStudies })),
    isDryRun: flags.dryRun === true,
    replaced,
    advice: services.advice,
  });
  return services.advice.length > 0 && !flags.dryRun ? exitCodes.failed : exitCodes.ok;
}

/** Replaces the machines that run Skep's own engine in another version. Resolves with the names of their nodes. */
async function updateOwnNodes(context: Context, api: ApiClient): Promise<string[]> {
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
