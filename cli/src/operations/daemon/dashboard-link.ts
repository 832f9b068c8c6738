/** Links to the dashboard. Commands print them through `dashboardLines`, which keeps credentials out of logs. */
import type { InspectionClient } from '@skep/contract';
import { shellCommand } from '@skep/experiments/shell-command';
import { savedTokenFileOf } from '../../api/shared-apis.ts';
import type { Context } from '../../basics/context.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { withNpx } from '../../basics/terminal/output.ts';

export interface Dashboard {
  readonly connection: {
    readonly api: InspectionClient;
    readonly url: string;
    readonly token?: string | undefined;
  };
  readonly cluster?: string | undefined;
  /** The moment at which the page opens. */
  readonly moment?: 'story';
  /** The file that has the connection's token, unless the state directory has it. */
  readonly tokenFile?: string | undefined;
}

function addressOf({ connection, cluster, moment }: Dashboard, secrets: object): string {
  const fields = Object.entries({ ...secrets, cluster, t: moment }).filter(
    ([, value]) => value !== undefined,
  );
  const fragment = fields.length === 0 ? '' : `#${new URLSearchParams(fields as [string, string][])}`;
  return `${connection.url}/${fragment}`;
}

/** The dashboard's address, without a credential. */
export const plainAddress = (dashboard: Dashboard): string => addressOf(dashboard, {});

/**
 * Returns a link with a read-only token, or with a code that signs in one browser with the caller's role. An admin gets
 * both. An operator must not learn the token `viewer`, which would outlast its own.
 */
export async function signInLink(dashboard: Dashboard): Promise<string> {
  const { api, token: own } = dashboard.connection;
  const { role } = await api.getSession({});
  const [viewer, signIn] = await Promise.all([
    role === 'admin' ? api.getViewerToken({}) : undefined,
    role === 'viewer' ? undefined : api.createSignInCode({}),
  ]);
  return addressOf(dashboard, { token: role === 'viewer' ? own : viewer?.token, code: signIn?.code });
}

/** After `label`, a terminal gets a link that signs in. Other output gets the address, and a command that prints a link. */
export async function dashboardLines(
  { output, env }: Context,
  label: string,
  dashboard: Dashboard,
): Promise<string[]> {
  if (output.isTerminal) return [label + (await signInLink(dashboard))];
  const { connection, cluster } = dashboard;
  // With the address and the file, the command needs no SKEP_STATE, and works beside other control APIs.
  const tokenFile = dashboard.tokenFile ?? savedTokenFileOf(stateDirectory(env), connection.token);
  const command = ['skep', 'dashboard', '--api', connection.url];
  if (tokenFile !== undefined) command.push('--token-file', tokenFile);
  if (cluster !== undefined) command.push('--cluster', cluster);
  const advice = `${' '.repeat(label.length)}For a link that signs you in, run: ${shellCommand(command)}`;
  return [label + plainAddress(dashboard), withNpx(advice, env)];
}
