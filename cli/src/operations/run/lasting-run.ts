/** `skep run --cluster`. The control API performs the run on every runner, so that it cleans up even if this command dies. */
import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import {
  bundleFiles,
  bundleName,
  choicesOf,
  faultWords,
  formatTime,
  isCheck,
  type ScenarioPlan,
  scriptFields,
  type TimelineEntry,
} from '@skep/contract';
import { optionsForCluster, whyBusy, whyUnfit } from '@skep/experiments';
import { readBundle } from '@skep/experiments/study';
import { apiClient, listUnfinishedStudies } from '../../api/client.ts';
import { absolutePath } from '../../basics/arguments.ts';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, notFoundError, usageError } from '../../basics/failure.ts';
import { confirm } from '../../basics/terminal/confirm.ts';
import { printable } from '../../basics/terminal/format.ts';
import { localArchitecture } from '../../runners/interface/platform.ts';
import type { RemoteSession } from '../../runners/interface/run-options.ts';
import { chosenRunner, refuseStackFlags, runnerBehind } from '../../runners/registry.ts';
import type { RunFlags } from '../assignment/assignment.ts';
import { connect } from '../daemon/connect.ts';
import { planFile, readScenario, reportingMistakes } from '../scenario/scenario-file.ts';
import { runSetup } from '../scenario/setup.ts';
import { runSingle } from './run-single.ts';

const isBundle = (source: string) => existsSync(source) && statSync(source).isDirectory();

/** The options that a bundle of a run on a lasting cluster implies. Empty for any other source. */
export function clusterFlagsOf(source: string): RunFlags {
  if (!existsSync(join(source, bundleFiles.run))) return {};
  const { target, seed } = readBundle(source).record;
  return target ? { cluster: target.cluster, awaitUpdate: target.awaitsUpdate === true, seed } : {};
}

/** Returns the exit status. Rejects with `Interrupted` or `CliError`. */
export async function runOnLastingCluster(
  context: Context,
  source: string,
  flags: RunFlags,
): Promise<number> {
  const session = await openSession(context, flags);
  try {
    await session.start();
    return await perform(
      context,
      session,
      isBundle(source) ? join(source, bundleFiles.scenario) : source,
      flags,
    );
  } finally {
    await session.end(context.interrupts.hurry);
  }
}

/** Its client must still work after Ctrl-C, to cancel the run. */
async function openSession(context: Context, flags: RunFlags): Promise<RemoteSession> {
  const { host, interrupts, output } = context;
  const runner = chosenRunner('run', { ...flags, runner: flags.runner ?? (flags.stack && 'aws') });
  refuseStackFlags(flags, runner);
  if (runner.connect && flags.api === undefined) return runner.connect(context, { flags, note: output.note });
  const { url, token } = await connect(context, flags);
  return { api: apiClient(host, url, token, interrupts.hurry), url, async start() {}, async end() {} };
}

async function perform(
  context: Context,
  session: RemoteSession,
  file: string,
  flags: RunFlags,
): Promise<number> {
  const { host, output } = context;
  const { api, url } = session;
  const { seed = '1', out = absolutePath('runs'), awaitUpdate: awaitsUpdate } = flags;
  const [clusters, server] = await Promise.all([api.listClusters({}), api.getSession({})]);
  const view = clusters.find(({ name }) => name === flags.cluster);
  if (view === undefined) {
    const names = clusters.map(({ name }) => name).join(', ') || 'none';
    throw notFoundError(`There is no cluster ${printable(flags.cluster!)}. The running clusters: ${names}.`);
  }
  const faults = await api.listFaults({ params: { cluster: view.name } });
  if (!server.hasStudies || server.runner === undefined)
    throw usageError(`The control API at ${url} performs no runs. Start the cluster with \`skep up\`.`);
  if (flags.runner !== undefined && flags.runner !== server.runner)
    throw usageError(`${view.name} runs on ${server.runner}. Remove --runner.`);
  const study = await reportingMistakes(context, file, 'bad-scenario', async () => {
    const options = optionsForCluster(await readScenario(host, file), view, {
      runner: server.runner!,
      awaitsUpdate,
    });
    return planFile(host, file, { ...options, seed });
  });
  const { plan } = study.variants[0]!;
  const steps = describeRun(plan);
  for (const line of [
    `This run acts on the running cluster ${view.name}, as it is deployed now:`,
    ...steps.map((step) => `  ${step}`),
  ])
    output.note(printable(line));
  if (flags.dryRun) {
    output.result({ cluster: view.name, steps });
    return exitCodes.ok;
  }
  const studies = await listUnfinishedStudies(api);
  const others = await Promise.all(studies.map((study) => api.listRuns({ query: { study, limit: 1 } })));
  const otherRuns = others.flatMap(({ items }) => items);
  const reason = whyBusy(view.name, otherRuns) ?? whyUnfit(view, faults);
  if (reason !== undefined) throw new CliError('runs-not-possible', exitCodes.refused, printable(reason));
  await confirm(context, { text: 'Start it?', yes: flags.yes ?? false });
  await runSetup(context, file, plan.setup, server.architecture ?? localArchitecture);
  const runner = runnerBehind(session, server.runner);
  const path = join(out, bundleName({ scenario: study.name, seed, runner: runner.name }));
  return runSingle(context, { file, study, runs: study.runs, runner, path, flags });
}

/** One line for each thing that the run will do. */
function describeRun({ timeline, workload, content, setup, target, limitMs }: ScenarioPlan): string[] {
  const timeOf = (entry: TimelineEntry) => (isCheck(entry) ? Number.MAX_VALUE : Number(entry.atMs ?? 0));
  const hasFaults = timeline.some(({ fault }) => fault);
  return [
    setup && `First, this computer runs \`${setup}\`.`,
    workload &&
      `The nodes of ${workload.nodes} run \`${workload.add}\`, ${workload.rate} times per second. The values stay in your store.`,
    workload && `They also run \`${workload.read}\`.`,
    ...content.map(({ name }) => `The peers download the generated file ${name}, and delete it at the end.`),
    ...timeline.toSorted((one, other) => timeOf(one) - timeOf(other)).map(describeEntry),
    target!.awaitsUpdate &&
      `It waits up to ${formatTime(limitMs)} for a whole rolling update, which you start. It only watches that, and cannot stop it.`,
    hasFaults && 'Faults can interrupt your service, and a program with a bug can lose older data too.',
  ].filter((line) => typeof line === 'string');
}

function describeEntry(entry: TimelineEntry): string | undefined {
  const { atMs = 0, everyMs, when, fault, script } = entry;
  let trigger = isCheck(entry) ? 'At the end' : `At ${formatTime(Number(atMs))}`;
  if (everyMs !== undefined) trigger = `Every ${formatTime(everyMs)}`;
  if (when !== undefined) trigger = `When ${when.metric} meets its condition`;
  const named = (nodes: Parameters<typeof choicesOf>[0]) =>
    choicesOf(nodes)
      .map((choice) => (typeof choice === 'string' ? choice : JSON.stringify(choice)))
      .join(', ');
  if (fault !== undefined) {
    const duration = 'forMs' in fault && fault.forMs ? ` for ${formatTime(fault.forMs)}` : '';
    return `${trigger}, ${named(fault.nodes)} will be ${faultWords({ ...fault, nodes: [], with: [] })}${duration}.`;
  }
  if (script === undefined) return undefined;
  const { file, command, nodes = 'all nodes' } = scriptFields(script);
  return `${trigger}, ${named(nodes)} will run ${file ?? `\`${command}\``}.`;
}
