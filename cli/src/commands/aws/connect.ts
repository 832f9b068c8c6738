/**
 * `skep aws connect` keeps a tunnel open to the control API of an AWS deployment. Other commands use the tunnel,
 * and read the token from a file that only the user can read.
 */
import { Command } from 'commander';
import { shareApi, sharedTokenFile, shareNewToken, unshareApi } from '../../api/shared-apis.ts';
import { absolutePath, parsePort, timeOption } from '../../basics/arguments.ts';
import type { Context, Perform } from '../../basics/context.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { type Dashboard, dashboardLines, plainAddress } from '../../operations/daemon/dashboard-link.ts';
import { resolveDeployment } from '../../runners/aws/deployment.ts';
import { withStackOptions } from '../../runners/aws/flags.ts';
import { RemoteApi } from '../../runners/aws/remote-api.ts';
import { awsOptionsOf, requireSessionManager } from '../../runners/aws/session-manager.ts';
import { chooseTokenSource } from '../../runners/aws/token-source.ts';
import type { StackFlags } from '../../runners/interface/flags.ts';

interface ConnectFlags extends StackFlags {
  readonly port: number;
  readonly tokenFile?: string;
  /** Milliseconds. */
  readonly timeout: number;
}

export function connectCommand(perform: Perform): Command {
  return withStackOptions(new Command('connect'))
    .description('Open a tunnel to an AWS deployment, for other commands and your browser')
    .option('--port <port>', 'local port; 0 picks a free one', parsePort, 0)
    .option(
      '--token-file <file>',
      'file with your own token (default: the admin secret, or $SKEP_TOKEN if AWS denies that)',
      absolutePath,
    )
    .addOption(timeOption('--timeout', 'maximum time to wait for the control API', { byDefault: '2m' }))
    .addHelpText(
      'after',
      '\nRuns until you press Ctrl-C. Requires the AWS CLI and its Session Manager plugin.',
    )
    .action((flags: ConnectFlags) => perform(flags, (context) => runTunnel(context, flags)));
}

async function runTunnel(context: Context, flags: ConnectFlags): Promise<void> {
  const { env, output, interrupts } = context;
  requireSessionManager(env.PATH ?? '');
  const deployment = await resolveDeployment(context, flags);
  const { account, stack, region } = deployment;
  const outputs = await account.controlAccess(stack);
  const directory = stateDirectory(env);
  const own = { file: flags.tokenFile, variable: env.SKEP_TOKEN };
  const tokenSource = await chooseTokenSource(deployment, outputs, own);
  const remote = await RemoteApi.prepare(
    { context, deployment },
    { port: flags.port, outputs, tokenSource, note: (text) => output.note(text), onNewToken },
  );
  async function findDashboard(): Promise<Dashboard> {
    const [first] = await remote.api.listClusters({});
    return { connection: remote, cluster: first?.name };
  }
  async function print(dashboard: Dashboard): Promise<void> {
    for (const line of await dashboardLines(context, 'dashboard    ', dashboard)) output.line(line);
  }
  async function onNewToken(): Promise<void> {
    shareNewToken(directory, 'connect', remote.token);
    output.note(`The token for ${stack} has changed. Other skep commands now use the new one.`);
    await print(await findDashboard());
  }
  try {
    const instanceId = await remote.open(flags.timeout);
    await remote.requireValidToken();
    const { url, token } = remote;
    shareApi(directory, 'connect', { url, token }, awsOptionsOf(deployment));
    const dashboard = await findDashboard();
    output.result({
      stack,
      region,
      instanceId,
      api: url,
      page: plainAddress(dashboard),
      tokenFile: sharedTokenFile(directory, 'connect'),
    });
    output.line(`control API  ${url} (stack ${stack} in ${region}, instance ${instanceId})`);
    await print(dashboard);
    output.line(
      'Other skep commands can now use this API. Press Ctrl-C to disconnect; the cluster keeps running.',
    );
    const rejected = new AbortController();
    const held = remote.hold(AbortSignal.any([interrupts.signal, rejected.signal]));
    await remote.followToken(interrupts.signal).finally(() => {
      rejected.abort();
      return held;
    });
  } finally {
    unshareApi(directory, 'connect', remote.url);
    await remote.close();
    if (interrupts.signal.aborted && !output.json) output.note('Disconnected.');
  }
}
