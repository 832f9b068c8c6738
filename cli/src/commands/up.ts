/** `skep up`: a cluster from a spec file or flags, on the user's own control API. */
import {
  type ApiClient,
  ApiError,
  type ClusterSpec,
  type ClusterView,
  type NodeView,
  Role,
} from '@skep/contract';
import { Command } from 'commander';
import { absolutePath, collected, parseRate, parseWhole } from '../arguments.ts';
import type { Context, Perform } from '../context.ts';
import {
  type ApiFlags,
  apiClient,
  type Connection,
  connect,
  pageAddress,
  withApiOptions,
} from '../daemon/connect.ts';
import { ensureDaemon, stopDaemon } from '../daemon/daemon.ts';
import { deleteCluster } from '../daemon/delete-cluster.ts';
import { exitCodeHelp, exitCodes } from '../exit-codes.ts';
import { CliError } from '../failure.ts';
import { chosenRunner, type RunnerFlags, withRunnerOptions } from '../runners/registry.ts';
import { defaultClusterName, readSpec } from '../spec-file.ts';
import { stateDirectory } from '../state-directory.ts';
import { type BoardRow, createBoard } from '../terminal/board.ts';
import { until } from '../timing.ts';

/** How long the removal of an interrupted cluster may take. */
const removalMs = 30_000;

interface UpFlags extends ApiFlags, RunnerFlags {
  readonly content?: readonly string[];
  readonly json?: boolean;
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
    .description('Create a cluster, and start a control API for it if none runs')
    .argument('[spec]', 'YAML file that says what the cluster should be', absolutePath)
    .option('--name <name>', `name of the cluster (default: "${defaultClusterName}")`)
    .option('--bootstrap <n>', 'bootstrap nodes (default: 3)', parseWhole(1, 100))
    .option('--index <n>', 'index nodes (default: 0)', parseWhole(0, 100))
    .option('--peers <n>', 'peers (default: 5)', parseWhole(0, 10_000))
    .option(
      '--content <path>',
      'file or folder here that nodes in containers may read; may be repeated',
      collected(absolutePath),
    )
    .option('--upload-limit <rate>', 'of each node, bytes a second, as in 512K or 2M', parseRate)
    .option('--download-limit <rate>', 'of each node, bytes a second', parseRate)
    .option('--timeout <seconds>', 'how long to wait until all nodes serve', parseWhole(1, 86_400), 120)
    .addHelpText('after', `\nFlags override the file.\n${exitCodeHelp}`)
    .action((specPath: string | undefined, flags: UpFlags) =>
      perform(flags, async (context) => {
        const spec = await readSpec(context.host, specPath, overridesOf(flags));
        const reached = await reach(context, flags);
        const { connection } = reached;
        const { name, cluster } = await create(context, reached, spec, flags.timeout * 1000);
        const page = await pageAddress(connection, name);
        context.output.result({ api: connection.url, page, cluster });
        context.output.line(`${name} is up: ${cluster.nodes.length} nodes serve`);
        context.output.line(`control API  ${connection.url}`);
        context.output.line(`live page    ${page}`);
        return undefined;
      }),
    );
}

interface Reached {
  readonly connection: Connection;
  /** For what is done after a Ctrl-C. Only a second one ends its requests. */
  readonly clearing: ApiClient;
  /** Ends the control API that was started for this cluster, if there is nothing else in it. */
  abandon(): Promise<void>;
}

/** Resolves when all nodes serve. If the user interrupts it, it removes the cluster or says that it remains. */
async function create(
  context: Context,
  { connection, clearing, abandon }: Reached,
  spec: ClusterSpec,
  timeoutMs: number,
): Promise<{ name: string; cluster: ClusterView }> {
  const { host, interrupts, output } = context;
  const { api } = connection;
  let isAsked = false;
  let isCreated = false;
  try {
    const isThere = (await api.listClusters({})).some((cluster) => cluster.name === spec.name);
    isAsked = !isThere;
    const { name } = await api.createCluster({ body: spec });
    isCreated = true;
    return { name, cluster: await awaitServing(context, connection, name, timeoutMs) };
  } catch (error) {
    if (interrupts.signal.aborted && isAsked) {
      output.note(`skep: Removing ${spec.name}. Press Ctrl-C again to leave it.`);
      const { clock } = host;
      const limits = { clock, signal: interrupts.hurry, timeoutMs: removalMs };
      await deleteCluster(clearing, spec.name, limits).catch((failure) => {
        // The request to create it may not have arrived.
        if (failure instanceof ApiError && failure.status === 404) return;
        output.note(`skep: ${spec.name} remains. \`skep down ${spec.name}\` removes it.`);
      });
    }
    if (!isCreated || interrupts.signal.aborted) await abandon();
    throw error;
  }
}

async function reach(context: Context, flags: UpFlags): Promise<Reached> {
  const { host, interrupts, env } = context;
  if (flags.api !== undefined || flags.tokenFile !== undefined) {
    if (flags.runner !== undefined || flags.image !== undefined || flags.content !== undefined) {
      throw new CliError(
        'usage',
        exitCodes.usage,
        'The control API at --api has its runner: leave --runner, --image and --content out.',
      );
    }
    const connection = await connect(context, flags);
    const clearing = apiClient(host, connection.url, connection.token, interrupts.hurry);
    return { connection, clearing, abandon: async () => undefined };
  }
  const directory = stateDirectory(env);
  const { runner, image, content = [] } = flags;
  const asked =
    runner === undefined && image === undefined ? undefined : chosenRunner('up', flags).up(flags, content);
  const daemon = await ensureDaemon(directory, asked, host.clock, interrupts.signal);
  const { url, token } = daemon;
  const clearing = apiClient(host, url, token, interrupts.hurry, directory);
  return {
    connection: { api: apiClient(host, url, token, interrupts.signal, directory), url, token },
    clearing,
    async abandon() {
      const clusters = await clearing.listClusters({}).catch(() => undefined);
      if (clusters?.length === 0) await stopDaemon(directory, daemon, host.clock, interrupts.hurry);
    },
  };
}

/** What the flags say of the spec; undefined where they say nothing. */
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
          `${waiting.join(', ')} to serve (\`skep logs NODE\` shows why, \`skep down ${name}\` gives up)`,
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

/** One row a role: how many of its nodes serve. */
export function servingRows({ nodes }: Pick<ClusterView, 'nodes'>): BoardRow[] {
  return Role.options.flatMap((role) => {
    const members = nodes.filter((node) => node.role === role);
    if (members.length === 0) return [];
    const serving = members.filter(isServing).length;
    const fraction = serving / members.length;
    return [{ label: role, fraction, detail: `${serving} of ${members.length} serve` }];
  });
}
