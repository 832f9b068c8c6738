/** Selects the control API and the cluster that a command uses. */
import type { ApiClient, ClusterView, InspectionClient } from '@skep/contract';
import { Command, Option } from 'commander';
import { type Inspection, inspectionOf } from '../../api/inspection.ts';
import { readLiveRuns } from '../../api/live-runs.ts';
import { readDaemonRecord } from '../../api/records.ts';
import { readSharedApis } from '../../api/shared-apis.ts';
import { readToken } from '../../api/token-file.ts';
import { absolutePath, parseHttpUrl } from '../../basics/arguments.ts';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, notFoundError, usageError } from '../../basics/failure.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { currentDaemon, daemonStartOf, isWanted, readRunner, restartDaemon } from './daemon.ts';

export interface ApiFlags {
  readonly api?: string;
  readonly tokenFile?: string;
  readonly json?: boolean;
}

export interface ClusterFlags extends ApiFlags {
  readonly cluster?: string;
}

export interface Connection {
  readonly api: ApiClient;
  readonly url: string;
  readonly token: string | undefined;
}

/** Adds --api, --token-file and --json. */
export const withApiOptions = (command: Command): Command =>
  withConnectionOptions(command).option('--json', 'print the result as JSON');

/** Adds --api and --token-file. */
export function withConnectionOptions(command: Command): Command {
  return command
    .addOption(
      new Option(
        '--api <url>',
        'URL of the control API (default: the one from skep up, demo or connect)',
      ).argParser(parseHttpUrl),
    )
    .addOption(
      new Option(
        '--token-file <file>',
        'file with your token (default: the saved one, or with --api $SKEP_TOKEN)',
      ).argParser(absolutePath),
    );
}

/** Creates a command with --cluster and the API options. `help` follows the list of options. */
export function clusterCommand(name: string, help = ''): Command {
  const command = new Command(name)
    .option('-c, --cluster <name>', 'cluster name; optional if there is only one cluster')
    .addHelpText('after', help);
  return withApiOptions(command);
}

/** Rejects with `CliError` if it finds no control API or several, or cannot restart the daemon. */
export async function connect(context: Context, flags: ApiFlags): Promise<Connection> {
  const { url, token, wholeApi } = await connectToInspect(context, flags);
  return { api: await wholeApi(), url, token };
}

/** Like `connect`, but quicker, because its client has only a few endpoints. */
export async function connectToInspect(context: Context, flags: ApiFlags): Promise<Inspection> {
  const { host, env, interrupts, output } = context;
  const directory = stateDirectory(env);
  let own =
    flags.api === undefined ? await currentDaemon(directory, host.clock) : readDaemonRecord(directory);
  if (own === undefined && isWanted(directory) && flags.api === undefined) {
    const isTunnel = readRunner(directory)?.kubernetes !== undefined;
    output.note(
      `skep: The ${isTunnel ? 'tunnel to Kubernetes' : 'control API'} is not running. Restarting it.`,
    );
    own = await restartDaemon(directory, daemonStartOf(context));
  }
  const known = [...(own === undefined ? [] : [own]), ...readSharedApis(directory)];
  const connectTo = (url: string, token: string | undefined) =>
    inspectionOf(host, {
      url,
      token,
      signal: interrupts.signal,
      directory: url === own?.url ? directory : undefined,
    });
  if (flags.api !== undefined) {
    const kept = known.find(({ url }) => url === flags.api)?.token;
    const token = flags.tokenFile === undefined ? env.SKEP_TOKEN || kept : readToken(flags.tokenFile);
    return connectTo(flags.api, token);
  }
  const [only] = known;
  if (only === undefined) {
    const message =
      readLiveRuns(directory).length > 0
        ? 'This command cannot reach the run that is in progress. Use `skep nodes`, `logs`, `exec`, `cp` or `port-forward`. A run in a terminal also prints a link to its dashboard.'
        : 'No control API is running. Start one with `skep up`, connect to AWS with `skep aws connect`, or use --api URL.';
    throw new CliError('unreachable', exitCodes.unreachable, message);
  }
  if (known.length > 1) {
    throw usageError(
      `${known.length} control APIs are running. Choose one with --api ${known.map(({ url }) => url).join(' or --api ')}.`,
    );
  }
  if (flags.tokenFile !== undefined) return connectTo(only.url, readToken(flags.tokenFile));
  if (env.SKEP_TOKEN && env.SKEP_TOKEN !== only.token)
    output.note(
      'skep: SKEP_TOKEN applies only with --api, so this command uses the saved token. For another one, add --token-file.',
    );
  return connectTo(only.url, only.token);
}

/** Whether the control API is one that this user started on this computer, so that it can read the user's files. */
export function isOwnApi({ env }: Context, url: string): boolean {
  const directory = stateDirectory(env);
  const daemon = readRunner(directory)?.kubernetes ? undefined : readDaemonRecord(directory);
  return [daemon, ...readSharedApis(directory, ['demo'])].some((api) => api?.url === url);
}

/** Returns the named cluster, or the only cluster if `name` is undefined. */
export async function chooseCluster(
  { api }: { api: InspectionClient },
  name: string | undefined,
): Promise<ClusterView> {
  if (name !== undefined) return api.getCluster({ params: { cluster: name } });
  const clusters = await api.listClusters({});
  const [only] = clusters;
  if (only === undefined) {
    const hasUnknown = (await api.listDisks({})).some(({ state }) => state === 'unknown-machine');
    throw notFoundError(
      hasUnknown
        ? 'The store lists no cluster, but machines with disks still run. See `skep status`.'
        : 'There is no cluster. Create one with `skep up`.',
    );
  }
  if (clusters.length > 1) {
    const names = clusters.map((cluster) => cluster.name).join(', ');
    throw usageError(`There are several clusters (${names}). Choose one with --cluster NAME.`);
  }
  return only;
}

/** Returns the connection, and the name and uid of the cluster that the flags select. */
export async function connectToCluster(context: Context, flags: ClusterFlags) {
  const connection = await connect(context, flags);
  const { name, uid } = await chooseCluster(connection, flags.cluster);
  return { ...connection, cluster: name, uid };
}
