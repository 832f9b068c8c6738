import {
  type ApiClient,
  ApiError,
  type ClusterSpec,
  type ClusterView,
  type NodeView,
  Role,
} from '@skep/contract';
import { Command } from 'commander';
import { absolutePath, collected, parseInteger, parseRate } from '../../arguments.ts';
import type { Context, Perform } from '../../context.ts';
import {
  type ApiFlags,
  apiClient,
  type Connection,
  connect,
  pageAddress,
  readOnlyAddress,
  withApiOptions,
} from '../../daemon/connect.ts';
import { ensureDaemon, stopDaemon } from '../../daemon/daemon.ts';
import { deleteCluster } from '../../daemon/delete-cluster.ts';
import { EXIT_CODE_HELP } from '../../exit-codes.ts';
import { usageError } from '../../failure.ts';
import { chosenRunner, type RunnerFlags, withRunnerOptions } from '../../runners/registry.ts';
import { DEFAULT_CLUSTER_NAME, readSpec } from '../../spec-file.ts';
import { stateDirectory } from '../../state-directory.ts';
import { type BoardRow, createBoard } from '../../terminal/board.ts';
import { countOf } from '../../terminal/format.ts';
import { until } from '../../timing.ts';

/** Timeout for deleting the cluster if the user presses Ctrl-C during its creation. */
const REMOVAL_MS = 30_000;

interface UpFlags extends ApiFlags, RunnerFlags {
  readonly content?: readonly string[];
  readonly name?: string;
  readonly bootstrap?: number;
  readonly index?: number;
  readonly peers?: number;
  readonly uploadLimit?: number;
  readonly downloadLimit?: number;
  readonly timeout: number;
}

export function upCommand(perform: Perform): Command {
  return withRunnerOptions(withApiOptions(new Command('up')), 'up')
    .description('Create a cluster, and start a local control API if needed')
    .argument('[spec]', 'cluster spec (YAML file)', absolutePath)
    .option('--name <name>', `name of the cluster (default: "${DEFAULT_CLUSTER_NAME}")`)
    .option('--bootstrap <n>', 'number of bootstrap nodes (default: 3)', parseInteger(1, 100))
    .option('--index <n>', 'number of index nodes (default: 0)', parseInteger(0, 100))
    .option('--peers <n>', 'number of peers (default: 5)', parseInteger(0, 10_000))
    .option(
      '--content <path>',
      'local file or folder that nodes in containers may read; repeatable',
      collected(absolutePath),
    )
    .option('--upload-limit <rate>', 'bytes per second for each node, such as 512K or 2M', parseRate)
    .option('--download-limit <rate>', 'bytes per second for each node, such as 512K or 2M', parseRate)
    .option(
      '--timeout <seconds>',
      'maximum time to wait for all nodes to start',
      parseInteger(1, 86_400),
      120,
    )
    .addHelpText('after', `\nOptions override the values in the spec file.\n${EXIT_CODE_HELP}`)
    .action((specPath: string | undefined, flags: UpFlags) =>
      perform(flags, async (context) => {
        const spec = await readSpec(context.host, specPath, overridesOf(flags));
        const target = await connectOrStart(context, flags);
        const { connection } = target;
        const { name, cluster } = await create(context, target, spec, flags.timeout * 1000);
        const page = await pageAddress(connection, name);
        context.output.result({ api: connection.url, page: readOnlyAddress(page), cluster });
        context.output.line(`Cluster ${name} is up: ${countOf(cluster.nodes.length, 'node')} serving`);
        context.output.line(`control API  ${connection.url}`);
        context.output.line(`dashboard    ${page}`);
      }),
    );
}

interface Target {
  readonly connection: Connection;
  /** Client for cleanup after Ctrl-C. Only a second Ctrl-C aborts its requests. */
  readonly cleanupApi: ApiClient;
  /** Stops the local control API if it has no clusters. */
  abandon(): Promise<void>;
}

/** Creates the cluster and waits until all nodes are serving. After Ctrl-C, tries to delete it again. */
async function create(
  context: Context,
  { connection, cleanupApi, abandon }: Target,
  spec: ClusterSpec,
  timeoutMs: number,
): Promise<{ name: string; cluster: ClusterView }> {
  const { host, interrupts, output } = context;
  const { api } = connection;
  let isRequested = false;
  let isCreated = false;
  try {
    const isThere = (await api.listClusters({})).some((cluster) => cluster.name === spec.name);
    isRequested = !isThere;
    const { name } = await api.createCluster({ body: spec });
    isCreated = true;
    return { name, cluster: await awaitServing(context, connection, name, timeoutMs) };
  } catch (error) {
    if (interrupts.signal.aborted && isRequested) {
      output.note(`skep: Removing ${spec.name}. Press Ctrl-C again to exit without waiting.`);
      const { clock } = host;
      const limits = { clock, signal: interrupts.hurry, timeoutMs: REMOVAL_MS };
      await deleteCluster(cleanupApi, spec.name, limits).catch((failure) => {
        // Ignore a 404: the request to create the cluster may never have arrived.
        if (failure instanceof ApiError && failure.status === 404) return;
        output.note(`skep: ${spec.name} still exists. Remove it with \`skep down ${spec.name}\`.`);
      });
    }
    if (!isCreated || interrupts.signal.aborted) await abandon();
    throw error;
  }
}

async function connectOrStart(context: Context, flags: UpFlags): Promise<Target> {
  const { host, interrupts, env } = context;
  if (flags.api !== undefined || flags.tokenFile !== undefined) {
    if (flags.runner !== undefined || flags.image !== undefined || flags.content !== undefined) {
      throw usageError(
        '--runner, --image and --content cannot be used with --api, because that control API is already configured.',
      );
    }
    const connection = await connect(context, flags);
    const cleanupApi = apiClient(host, connection.url, connection.token, interrupts.hurry);
    return { connection, cleanupApi, abandon: async () => undefined };
  }
  const directory = stateDirectory(env);
  const { runner, image, content = [] } = flags;
  const requested =
    runner === undefined && image === undefined ? undefined : chosenRunner('up', flags).up(flags, content);
  const daemon = await ensureDaemon(directory, requested, host.clock, interrupts.signal);
  const { url, token } = daemon;
  const cleanupApi = apiClient(host, url, token, interrupts.hurry, directory);
  return {
    connection: { api: apiClient(host, url, token, interrupts.signal, directory), url, token },
    cleanupApi,
    async abandon() {
      const clusters = await cleanupApi.listClusters({}).catch(() => undefined);
      if (clusters?.length === 0) await stopDaemon(directory, daemon, host.clock, interrupts.hurry);
    },
  };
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
          .filter((node) => !isServing(node))
          .map((node) => `${node.slot} (${node.state})`);
        board.show(servingRows(cluster));
        return waiting.length === 0 ? cluster : undefined;
      },
    );
  } finally {
    board.settle();
  }
}

const isServing = ({ state, silent }: NodeView): boolean => state === 'serving' && silent !== true;

/** Returns one progress row per role. */
function servingRows({ nodes }: Pick<ClusterView, 'nodes'>): BoardRow[] {
  return Role.options.flatMap((role) => {
    const members = nodes.filter((node) => node.role === role);
    if (members.length === 0) return [];
    const serving = members.filter(isServing).length;
    const fraction = serving / members.length;
    return [{ label: role, fraction, detail: `${serving} of ${members.length} serving` }];
  });
}
