/** The work of `skep up`. */
import { isDeepStrictEqual } from 'node:util';
import {
  type ApiClient,
  type ClusterSpec,
  type ClusterView,
  fileField,
  hasPrograms,
  type NodeView,
  prefixOf,
  runnerAbilities,
  type Session,
  withNodePaths,
} from '@skep/contract';
import { countOf } from '@skep/contract/words';
import { deleteCluster } from '../../api/delete-cluster.ts';
import { isRefused, refusalCheck } from '../../api/refusals.ts';
import { buildRemotely } from '../../api/remote-build.ts';
import { sendPacks } from '../../api/upload.ts';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, usageError } from '../../basics/failure.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { type BoardRow, createBoard } from '../../basics/terminal/board.ts';
import { printable } from '../../basics/terminal/format.ts';
import { until } from '../../basics/timing.ts';
import type { RunnerFlags } from '../../runners/interface/flags.ts';
import { localPlatform, type Platform } from '../../runners/interface/platform.ts';
import { chosenRunner, runnersFor } from '../../runners/registry.ts';
import { type ApiFlags, type Connection, isOwnApi, pageAddress, readOnlyAddress } from '../daemon/connect.ts';
import { readRunner } from '../daemon/daemon.ts';
import { connectOrStart, type Target } from '../daemon/start.ts';
import type { CodePlan } from '../scenario/program-files.ts';
import { readSpec } from '../scenario/spec-file.ts';
import { prepareCode } from '../scenario/user-code.ts';

/** Timeout for deleting the cluster if the user presses Ctrl-C during its creation. */
const REMOVAL_MS = 30_000;
export const START_MS = 120_000;
/** The fields of a spec that Skep derives from other fields of the user's file. */
const fieldsInFile: Record<string, string> = { packs: 'files', builds: 'build' };

export interface UpFlags extends ApiFlags, RunnerFlags {
  readonly content?: readonly string[];
  readonly name?: string;
  readonly bootstrap?: number;
  readonly index?: number;
  readonly peers?: number;
  readonly uploadLimit?: number;
  readonly downloadLimit?: number;
  /** Milliseconds. */
  readonly timeout?: number;
}

/** Starts a cluster, with a control API if needed, and prints their addresses. */
export async function up(context: Context, specPath: string | undefined, flags: UpFlags): Promise<void> {
  // A new control API starts only after the build, so that a failed build leaves nothing behind.
  const given = flags.api === undefined ? undefined : await connectOrStart(context, flags);
  const session = await given?.connection.api.getSession({});
  // A control API that already runs keeps its runner.
  const running = readRunner(stateDirectory(context.env));
  const runner = session?.runner ?? flags.runner ?? running?.name ?? 'process';
  const { spec, setup } = await readSpec(context, specPath, overridesOf(flags), runner);
  // A wrong option must show before a long build.
  if (given === undefined) chosenRunner('up', flags);
  if (specPath === undefined && flags.rebuild) throw usageError('--rebuild needs a file with `build`.');
  if (specPath !== undefined) {
    const { context: kubeContext, namespace } = running?.kubernetes ?? {};
    const chosen = runnersFor('up').find(({ name }) => name === runner);
    const platform =
      given && !isOwnApi(context, given.connection.url)
        ? platformOfApi(context, given, session!)
        : (chosen?.platform(context, { context: kubeContext, namespace, ...flags }) ?? localPlatform);
    const plan: CodePlan = { cluster: spec, setup };
    const code = await prepareCode(context, {
      file: specPath,
      plans: [plan],
      runner,
      platform,
      rebuild: flags.rebuild,
    });
    await code.buildImages();
    Object.assign(
      spec,
      withNodePaths(spec),
      plan.packs && { packs: plan.packs },
      plan.builds && { builds: plan.builds },
    );
  }
  const target = given ?? (await connectOrStart(context, flags));
  const { connection } = target;
  const wanted = specPath === undefined ? overridesOf(flags) : spec;
  const { startMs = START_MS } = runnerAbilities[runner] ?? {};
  const cluster = await bringUp(context, target, { spec, wanted }, flags.timeout ?? startMs);
  const { name } = cluster;
  const page = await pageAddress(connection, name);
  context.output.result({ api: connection.url, page: readOnlyAddress(page), cluster });
  context.output.line(
    `Cluster ${name} is up: ${countOf(cluster.nodes.filter(isServing).length, 'node')} serving`,
  );
  context.output.line(`control API  ${connection.url}`);
  context.output.line(`dashboard    ${page}`);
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

/**
 * Creates the cluster from `spec` unless it exists, and waits until all nodes are serving. `wanted` has the fields
 * that the user has set. After Ctrl-C, tries to delete a cluster that it has created.
 */
async function bringUp(
  context: Context,
  { connection, cleanupApi, abandon }: Target,
  { spec, wanted }: { spec: ClusterSpec; wanted: Partial<ClusterSpec> },
  timeoutMs: number,
): Promise<ClusterView> {
  const { host, interrupts, output } = context;
  const { api } = connection;
  let isRequested = false;
  try {
    const clusters = await api.listClusters({});
    const fields = Object.entries(wanted).filter(([, value]) => value !== undefined);
    // Like other commands, a plain `skep up` means the only cluster, even if it has another name.
    const known =
      fields.length === 0 && clusters.length === 1
        ? clusters[0]
        : clusters.find(({ name }) => name === spec.name);
    if (known?.state === 'active') {
      requireSameSpec(known, fields);
      await restartDeadNodes(context, api, known);
      return await awaitServing(context, connection, known.name, timeoutMs);
    }
    await sendPacks(context, api, spec.packs);
    isRequested = known?.name !== spec.name;
    await api.createCluster({ body: spec });
    return await awaitServing(context, connection, spec.name, timeoutMs);
  } catch (error) {
    if (interrupts.signal.aborted && isRequested) {
      output.note(`skep: Removing ${spec.name}. Press Ctrl-C again to exit without waiting.`);
      const { clock } = host;
      const limits = { clock, signal: interrupts.hurry, timeoutMs: REMOVAL_MS };
      await deleteCluster(cleanupApi, spec.name, limits).catch(() => {
        output.note(`skep: ${spec.name} still exists. Remove it with \`skep down ${spec.name}\`.`);
      });
    }
    await abandon();
    throw error;
  }
}

/** Throws `CliError` if an existing cluster would ignore one of the fields. */
function requireSameSpec({ name, spec }: ClusterView, fields: readonly [string, unknown][]): void {
  const other = fields.filter(([key, value]) => !isDeepStrictEqual(value, spec[key as keyof ClusterSpec]));
  if (other.length === 0) return;
  throw new CliError(
    'cluster-exists',
    exitCodes.refused,
    `Cluster ${name} already exists with another value of ${other.map(([key]) => fieldsInFile[key] ?? fileField(key).name).join(', ')}. ` +
      `Start it as it is with \`skep up --name ${name}\`, or choose another --name for a new cluster.`,
  );
}

/** After a reboot all nodes are dead. Healing would be slow because of its budget, and may skip some roles. */
async function restartDeadNodes(
  { output }: Context,
  api: ApiClient,
  { name, nodes }: ClusterView,
): Promise<void> {
  output.note(`Cluster ${name} already exists. Starting the nodes that are not running.`);
  const dead = nodes.filter(
    (node) => (node.state === 'dead' || isRefused(node)) && node.moving !== 'leaving',
  );
  await Promise.all(dead.map(({ slot }) => api.redeployNode({ params: { cluster: name, slot } })));
}

/** Maps flags to spec fields. A field is undefined if its flag is not set. */
function overridesOf(flags: UpFlags): Partial<ClusterSpec> {
  return {
    name: flags.name,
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
  const checkRefusals = refusalCheck(
    api,
    name,
    (text) => board.print(text),
    ` Correct the cause and run this command again, or remove the cluster with \`skep down ${name}\`.`,
  );
  try {
    return await until(
      {
        clock: host.clock,
        signal: interrupts.signal,
        timeoutMs,
        everyMs: 200,
        awaited: () =>
          `${waiting.join(', ')} to start. Check \`skep logs NODE\`, or remove the cluster with \`skep down ${name}\``,
      },
      async () => {
        const cluster = await api.getCluster({ params: { cluster: name } });
        waiting = cluster.nodes
          .filter((node) => !node.held && !isServing(node))
          .map((node) => `${node.slot} (${node.state})`);
        board.show(servingRows(cluster));
        const request = { params: { cluster: name }, query: { after, limit: 1_000 } };
        await checkRefusals(cluster.nodes);
        for (const event of hasPrograms(cluster.spec) ? await api.listEvents(request) : []) {
          after = event.sequence;
          if (event.kind !== 'program-failed' || event.atMs < startedAtMs) continue;
          board.settle();
          for (const line of event.data.message.split('\n')) output.note(printable(line));
          const message = `A program failed. Remove the cluster with \`skep down ${name}\`, and correct the program.`;
          throw new CliError('program-failed', exitCodes.failed, message);
        }
        return waiting.length === 0 ? cluster : undefined;
      },
    );
  } finally {
    board.settle();
  }
}

/** A control API that has just started knows only the stored state. Only a report proves that the node runs. */
const isServing = ({ state, silent, heardAgoMs }: NodeView): boolean =>
  state === 'serving' && silent !== true && heardAgoMs !== undefined;

/** Returns one progress row for each role and each group of programs. */
function servingRows({ nodes }: Pick<ClusterView, 'nodes'>): BoardRow[] {
  return [...Map.groupBy(nodes, ({ slot }) => prefixOf(slot))].map(([label, members]) => {
    const serving = members.filter(isServing).length;
    return { label, fraction: serving / members.length, detail: `${serving} of ${members.length} serving` };
  });
}
