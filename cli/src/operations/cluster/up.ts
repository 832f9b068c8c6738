import { dirname } from 'node:path';
import {
  type ApiClient,
  type AppliedSpec,
  CHANGED_DATA_WARNING,
  type ClusterPlan,
  type ClusterSpec,
  type ClusterView,
  describeWaysBack,
  emptyPlan,
  endOfWayBack,
  groupsWithDisks,
  hasPrograms,
  healthOf,
  type NodeView,
  prefixOf,
  programTimesOf,
  runnerAbilities,
  type Session,
  withNodePaths,
} from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { isEarlier, version } from '@skep/contract/versions';
import { countOf, shortList } from '@skep/contract/words';
import { deleteCluster } from '../../api/delete-cluster.ts';
import { isRefused, refusalCheck } from '../../api/refusals.ts';
import { buildRemotely } from '../../api/remote-build.ts';
import { readSharedApis } from '../../api/shared-apis.ts';
import { sendPacks } from '../../api/upload.ts';
import { explainVersion } from '../../api/versions.ts';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, usageError } from '../../basics/failure.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { type BoardRow, createBoard } from '../../basics/terminal/board.ts';
import { confirm } from '../../basics/terminal/confirm.ts';
import { printable } from '../../basics/terminal/format.ts';
import { describePlan } from '../../basics/terminal/plan.ts';
import { until } from '../../basics/timing.ts';
import type { RunnerFlags } from '../../runners/interface/flags.ts';
import { localPlatform, type Platform } from '../../runners/interface/platform.ts';
import { chosenRunner, runnersFor } from '../../runners/registry.ts';
import { type ClusterFlags, type Connection, connect, isOwnApi } from '../daemon/connect.ts';
import { readRunner } from '../daemon/daemon.ts';
import { dashboardLines, plainAddress } from '../daemon/dashboard-link.ts';
import { connectOrStart, type Target } from '../daemon/start.ts';
import { refuseUnusedBuild, runnerForPrograms } from '../scenario/default-runner.ts';
import type { CodePlan } from '../scenario/program-files.ts';
import { readSpec } from '../scenario/spec-file.ts';
import { prepareCode } from '../scenario/user-code.ts';
import { upgradeFirst } from '../upgrade/upgrade.ts';
import { advisedCommand } from './advised-command.ts';
import { requireReadyInTime, START_MS } from './await-node.ts';
import { checkOtherRunners } from './disks.ts';
import { describeAbsent, describeOlderStore, describeTroubles } from './live-state.ts';
import { requireMembersWell } from './member-change.ts';
import { failUpdate, followUpdate } from './update.ts';

/** Timeout for deleting the cluster if the user presses Ctrl-C during its creation. */
const REMOVAL_MS = 30_000;

export interface UpFlags extends ClusterFlags, RunnerFlags {
  readonly content?: readonly string[];
  readonly bootstrap?: number;
  readonly index?: number;
  readonly peers?: number;
  readonly uploadLimit?: number;
  readonly downloadLimit?: number;
  readonly dryRun?: true;
  readonly yes?: true;
  /** Milliseconds. */
  readonly timeout?: number;
}

/** Starts or updates a cluster, with a control API if needed, and prints their addresses. */
export async function up(context: Context, specPath: string | undefined, typed: UpFlags): Promise<void> {
  if (typed.api === undefined && typed.runner === undefined) await refuseBesideTunnel(context);
  // A new control API starts only after the build, so that a failed build leaves nothing behind.
  const given = typed.api === undefined ? undefined : await connectOrStart(context, typed);
  const session = await given?.connection.api.getSession({});
  // A control API that already runs keeps its runner.
  const running = readRunner(stateDirectory(context.env));
  const settled = session?.runner ?? typed.runner ?? running?.name;
  const { spec, setup, runner, flags } = await readRequest(context, specPath, typed, settled);
  // A wrong option must show before a long build.
  if (given === undefined) chosenRunner('up', flags);
  if (given === undefined && running === undefined && groupsWithDisks(spec).length > 0)
    await checkOtherRunners(context, spec.name, { runner, isChosen: typed.runner !== undefined });
  if (specPath === undefined && flags.rebuild) throw usageError('--rebuild needs a file with `build`.');
  if (specPath !== undefined) {
    const { context: kubeContext, namespace } = running?.kubernetes ?? {};
    const chosen = runnersFor('up').find(({ name }) => name === runner);
    const platform =
      given && !isOwnApi(context, given.connection.url)
        ? platformOfApi(context, given, session!)
        : (chosen?.platform(context, { context: kubeContext, namespace, ...flags }) ?? localPlatform);
    await addCode(
      context,
      { cluster: spec, setup },
      { file: specPath, runner, platform, rebuild: flags.rebuild },
    );
  }
  const mayUpgrade = given === undefined && runner === (running?.name ?? runner);
  const isOutdated = mayUpgrade && (await upgradeFirst(context, stateDirectory(context.env), flags));
  if (isOutdated && flags.dryRun) requireOldFormat(spec);
  // A dry run leaves the old image in place.
  const image = isOutdated && flags.dryRun && flags.runner ? running?.image : flags.image;
  const target = given ?? (await connectOrStart(context, { ...flags, image }));
  const project = specPath !== undefined && runnerAbilities[runner]?.isLocal ? dirname(specPath) : undefined;
  // The control API has the PATH of the command that has started it.
  const searchPath = runner === 'process' && given === undefined ? context.env.PATH : undefined;
  await applyAndReport(context, target, {
    spec,
    flags,
    runner,
    hasFile: specPath !== undefined,
    query: defined({ project, searchPath }),
  });
}

/** Packs the files and builds the images, and writes the results into the plan's spec. */
async function addCode(
  context: Context,
  plan: CodePlan & { cluster: ClusterSpec },
  request: Omit<Parameters<typeof prepareCode>[1], 'plans'>,
): Promise<void> {
  const spec = plan.cluster;
  const code = await prepareCode(context, { ...request, plans: [plan] });
  await code.buildImages();
  Object.assign(
    spec,
    withNodePaths(spec),
    plan.packs && { packs: plan.packs },
    plan.builds && { builds: plan.builds },
  );
  // Other computers lack this folder. The same file in another clone must not look like a change there.
  if (!runnerAbilities[request.runner]?.isLocal && spec.directory === dirname(request.file))
    delete spec.directory;
}

/** Reads the spec. Without a `settled` runner, the spec decides, and the returned flags name a choice other than processes. */
async function readRequest(context: Context, path: string | undefined, flags: UpFlags, settled?: string) {
  const read = async (runner: string) => ({
    ...(await readSpec(context, path, overridesOf(flags), runner)),
    runner,
    flags,
  });
  const first = await read(settled ?? 'process');
  const runner = settled ?? (await runnerForPrograms(context, first.spec, flags));
  // A scenario can have other settings for each runner.
  return runner === first.runner ? first : { ...(await read(runner)), flags: { ...flags, runner } };
}

/** A dry run does not upgrade, and the old control API would only call the new fields unknown. */
function requireOldFormat(spec: ClusterSpec): void {
  const raised = endOfWayBack(spec);
  if (raised !== undefined)
    throw usageError(
      `${raised.note} Only the new control API can plan this spec, so run \`skep upgrade\` first.`,
    );
}

/** Beside `skep aws connect`, other commands act on AWS. Local nodes would be a surprise then, and so would nodes that cost money. */
async function refuseBesideTunnel(context: Context): Promise<void> {
  if (readSharedApis(stateDirectory(context.env), ['connect']).length === 0) return;
  // If a local control API runs too, this asks the user to choose one.
  const { url } = await connect(context, {});
  throw usageError(
    `\`skep aws connect\` is running, so other commands act on AWS. To do that here too, add --api ${url}. For nodes on this computer, add --runner process. To update the stack's own cluster, use \`skep aws deploy\`.`,
  );
}

/** Makes the cluster meet the spec, waits until all its nodes serve, and prints its addresses. */
export async function applyAndReport(context: Context, target: Target, request: UpRequest): Promise<void> {
  const { connection } = target;
  const { plan, cluster } = await bringUp(context, target, request).catch(async (error) => {
    await target.abandon();
    throw error;
  });
  if (cluster === undefined) {
    await target.abandon();
    context.output.result({ plan });
    context.output.line('This was a dry run. Nothing was changed.');
    return;
  }
  const { name } = cluster;
  for (const trouble of [
    ...describeOlderStore(cluster),
    ...describeTroubles(cluster.nodes),
    ...describeAbsent(cluster, request.flags),
  ])
    context.output.note(`skep: ${trouble}`);
  const dashboard = { connection, cluster: name, tokenFile: request.flags.tokenFile };
  context.output.result({ api: connection.url, page: plainAddress(dashboard), plan, cluster });
  context.output.line(
    `Cluster ${name} is up: ${countOf(cluster.nodes.filter(isServing).length, 'node')} serving`,
  );
  if (request.isTunnel) return;
  context.output.line(`control API  ${connection.url}`);
  for (const line of await dashboardLines(context, 'dashboard    ', dashboard)) context.output.line(line);
}

/** The nodes of a control API on another computer. It must build their images itself. */
function platformOfApi(
  context: Context,
  { cleanupApi }: Target,
  { runner = '', architecture }: Session,
): Platform {
  const buildImage: Platform['buildImage'] = (...build) => buildRemotely(context, cleanupApi, ...build);
  return {
    architecture: async () => architecture,
    ...(runnerAbilities[runner]?.runsImages && { buildImage }),
  };
}

interface UpRequest {
  /** The file or the defaults, with the options. */
  readonly spec: ClusterSpec;
  readonly flags: UpFlags;
  readonly hasFile: boolean;
  readonly runner: string;
  /** Goes with each request that applies the spec. */
  readonly query: NonNullable<Parameters<ApiClient['applySpec']>[0]['query']>;
  /** Whether the address of the control API ends with this command. */
  readonly isTunnel?: true;
}

/** The time for the nodes to start. */
function timeoutFor({ flags, runner, spec }: UpRequest): number {
  const { startMs = START_MS } = runnerAbilities[runner] ?? {};
  return flags.timeout ?? startMs + programTimesOf(spec).readyMs;
}

/** `cluster` is missing after a dry run. */
type UpResult = Pick<AppliedSpec, 'plan' | 'cluster'>;

/** Creates, starts or changes the cluster, and waits until all nodes are serving. */
async function bringUp(context: Context, target: Target, request: UpRequest): Promise<UpResult> {
  const { spec, flags, hasFile } = request;
  const { api } = target.connection;
  const clusters = await api.listClusters({});
  const { name, ...options } = defined(overridesOf(flags));
  // Like other commands, `skep up` means the only cluster, unless a file or an option names one.
  const isUnnamed = !hasFile && name === undefined && clusters.length === 1;
  const known = isUnnamed ? clusters[0] : clusters.find((cluster) => cluster.name === spec.name);
  if (known?.state !== 'active') {
    if (request.runner === 'process' && (flags.runner ?? flags.api) === undefined) refuseUnusedBuild(spec);
    if (flags.dryRun) return { plan: await showPlan(context, api, request) };
    return create(context, target, request);
  }
  const wanted = { ...request, spec: hasFile ? spec : { ...known.spec, ...options } };
  const hasSpec = hasFile || Object.keys(options).length > 0;
  if (hasSpec && !hasFile) await refuseLaterSpec(api);
  let plan = hasSpec ? await showPlan(context, api, wanted) : emptyPlan;
  if (flags.dryRun) return { plan };
  if (plan.remove.length > 0)
    await confirm(context, {
      text: `Remove ${shortList(plan.remove)} from ${known.name}?`,
      yes: flags.yes ?? false,
    });
  if (plan.format !== undefined)
    await confirm(context, { text: 'End the way back to the earlier Skep?', yes: flags.yes ?? false });
  const accepted = await acceptRisks(context, plan, flags);
  if (hasFile) await sendPacks(context, api, spec.packs);
  await restartDeadNodes(context, api, known.name, plan);
  if (hasSpec) plan = await change(context, api, wanted, { ...accepted, ifVersion: known.specVersion });
  return { plan, cluster: await awaitServing(context, target.connection, known.name, timeoutFor(wanted)) };
}

/** An option changes the spec that the control API has returned. This command would drop the fields of it that it does not know. */
async function refuseLaterSpec(api: ApiClient): Promise<void> {
  const health = await api.health({});
  if (isEarlier(version, health.version))
    throw usageError(`Without a file, this could drop a part of the spec. ${explainVersion(health.version)}`);
}

async function showPlan(
  { output }: Context,
  api: ApiClient,
  { spec, query }: UpRequest,
): Promise<ClusterPlan> {
  const { plan, cluster } = await api.applySpec({
    params: { cluster: spec.name },
    query: { ...query, dryRun: 'true' },
    body: spec,
  });
  output.note(`Cluster ${spec.name} ${cluster ? 'already exists' : 'does not exist yet'}.`);
  for (const line of describePlan(plan)) output.line(line);
  return plan;
}

/** Asks about the risks of a plan that the user has seen. Returns the parameters that accept them. */
async function acceptRisks(
  context: Context,
  { risks }: ClusterPlan,
  flags: UpFlags,
): Promise<UpRequest['query']> {
  if (risks.length > 0) await confirm(context, { text: 'Go on with this plan?', yes: flags.yes ?? false });
  return Object.fromEntries(risks.map(({ parameter }) => [parameter, 'true']));
}

/** Applies the spec, and follows its update. `agreed` has the version for which the user has seen the plan. */
async function change(
  context: Context,
  api: ApiClient,
  { spec, flags, query }: UpRequest,
  agreed: UpRequest['query'],
): Promise<ClusterPlan> {
  const cluster = spec.name;
  const { plan, update } = await api.applySpec({
    params: { cluster },
    query: { ...query, ...agreed },
    body: spec,
  });
  if (update === undefined) return plan;
  const ended = await followUpdate(context, { api, cluster }, update, { ...flags, cluster });
  if (ended.state === 'complete') return plan;
  const next = ended.state === 'cancelled' ? 'to resume the update' : 'with a corrected spec';
  const waysBack = describeWaysBack(plan.provenImages).join(' ');
  const back = waysBack ? `. ${waysBack}` : ', or with the earlier spec to go back.';
  return failUpdate(
    context,
    { api, cluster },
    ended,
    ` Run this command again ${next}${back} ${CHANGED_DATA_WARNING}`,
  );
}

/** After Ctrl-C, tries to delete the new cluster. One with disks goes on, because its programs may already serve. */
async function create(
  context: Context,
  { connection, cleanupApi }: Target,
  request: UpRequest,
): Promise<UpResult> {
  const { spec, flags, query } = request;
  const { host, interrupts, output } = context;
  const { api } = connection;
  const hasDisks = groupsWithDisks(spec).length > 0;
  const apply = (more: UpRequest['query']) =>
    api.applySpec({ params: { cluster: spec.name }, query: { ...query, ...more, ifVersion: 0 }, body: spec });
  const preview = hasDisks ? (await apply({ dryRun: 'true' })).plan : emptyPlan;
  const isShown = preview.risks.length > 0;
  if (isShown) for (const line of describePlan(preview)) output.note(line);
  const accepted = await acceptRisks(context, preview, flags);
  await sendPacks(context, api, spec.packs);
  try {
    const { plan } = await apply(accepted);
    if (!isShown) for (const note of plan.notes) output.note(note);
    return { plan, cluster: await awaitServing(context, connection, spec.name, timeoutFor(request)) };
  } catch (error) {
    if (interrupts.signal.aborted && hasDisks) {
      const down = advisedCommand(['down'], { ...flags, cluster: spec.name });
      output.note(
        `skep: Only the waiting has ended. Check ${spec.name} with \`skep status\`, or stop it with \`${down}\`.`,
      );
    } else if (interrupts.signal.aborted) {
      output.note(`skep: Removing ${spec.name}. Press Ctrl-C again to exit without waiting.`);
      const { clock } = host;
      const limits = { clock, signal: interrupts.hurry, timeoutMs: REMOVAL_MS };
      await deleteCluster(cleanupApi, spec.name, limits).catch(() => {
        output.note(`skep: ${spec.name} still exists. Remove it with \`skep down -c ${spec.name}\`.`);
      });
    }
    throw error;
  }
}

/**
 * After a reboot all nodes are dead. Healing would be slow because of its budget, and may skip some roles. The plan's update
 * takes care of the nodes that it replaces or removes.
 */
async function restartDeadNodes(
  { output }: Context,
  api: ApiClient,
  cluster: string,
  plan: ClusterPlan,
): Promise<void> {
  const planned = new Set([...plan.remove, ...plan.replace.map(({ slot }) => slot)]);
  const dead = (await api.listNodes({ params: { cluster } }))
    .filter((node) => (node.state === 'dead' || isRefused(node)) && node.moving !== 'leaving')
    .map(({ slot }) => slot)
    .filter((slot) => !planned.has(slot));
  if (dead.length > 0)
    output.note(`Starting the nodes of ${cluster} that are not running: ${shortList(dead)}.`);
  await Promise.all(dead.map((slot) => api.redeployNode({ params: { cluster, slot } })));
}

/** Maps flags to spec fields. A field is undefined if its flag is not set. */
function overridesOf(flags: UpFlags): Partial<ClusterSpec> {
  return {
    name: flags.cluster,
    bootstrap: flags.bootstrap,
    index: flags.index,
    peers: flags.peers,
    uploadBytesPerSecond: flags.uploadLimit,
    downloadBytesPerSecond: flags.downloadLimit,
  };
}

async function awaitServing(
  context: Context,
  { api }: Connection,
  name: string,
  timeoutMs: number,
): Promise<ClusterView> {
  const { host, interrupts, output } = context;
  const board = createBoard({ sink: output.progress, colour: output.colour, now: () => host.clock.now() });
  let waiting: string[] = [];
  const startedAtMs = host.clock.wallTime();
  let after = 0;
  let first: ClusterView | undefined;
  const checkRefusals = refusalCheck(
    api,
    name,
    (text) => board.print(text),
    ` Correct the cause and run this command again, or stop the cluster with \`skep down -c ${name}\`.`,
  );
  try {
    return await until(
      {
        clock: host.clock,
        signal: interrupts.signal,
        timeoutMs,
        everyMs: 200,
        awaited: () =>
          `${waiting.join(', ')} to start. Check \`skep logs NODE\`, or stop the cluster with \`skep down -c ${name}\``,
      },
      async () => {
        const cluster = await api.getCluster({ params: { cluster: name } });
        waiting = cluster.nodes
          .filter((node) => !node.held && (node.stop ? node.stop === 'pending' : !isServing(node)))
          .map((node) => `${node.slot} (${node.health})`);
        first ??= cluster;
        for (const [group, members] of Object.entries(cluster.members ?? {})) {
          requireMembersWell(members, first.members?.[group]);
          if (members.change !== undefined) waiting.push(`the members of ${group}`);
        }
        board.show(servingRows(cluster));
        const request = { params: { cluster: name }, query: { after, limit: 1_000 } };
        await checkRefusals(cluster.nodes);
        for (const event of hasPrograms(cluster.spec) ? await api.listEvents(request) : []) {
          after = event.sequence;
          if (event.kind !== 'program-failed' || event.atMs < startedAtMs) continue;
          board.settle();
          for (const line of event.data.message.split('\n')) output.note(printable(line));
          const message = `A program failed. Correct it and run this command again, or stop the cluster with \`skep down -c ${name}\`.`;
          throw new CliError('program-failed', exitCodes.failed, message);
        }
        for (const node of cluster.nodes) requireReadyInTime(cluster.spec, node);
        return waiting.length === 0 ? cluster : undefined;
      },
    );
  } finally {
    board.settle();
  }
}

/** Crashes in the past do not count, or this command would have to wait until they are forgotten. */
const isServing = (node: NodeView): boolean => healthOf(node) === 'healthy';

/** Returns one progress row for each role and each group of programs. */
function servingRows({ nodes }: Pick<ClusterView, 'nodes'>): BoardRow[] {
  const wanted = nodes.filter(({ stop }) => !stop);
  return [...Map.groupBy(wanted, ({ slot }) => prefixOf(slot))].map(([label, members]) => {
    const serving = members.filter(isServing).length;
    return { label, fraction: serving / members.length, detail: `${serving} of ${members.length} serving` };
  });
}
