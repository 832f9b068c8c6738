/**
 * Opens a tunnel to an instance with the AWS CLI and its Session Manager plugin, which must be on the PATH.
 * The instance needs no open port, and IAM controls access.
 */
import { accessSync, constants } from 'node:fs';
import { delimiter, join } from 'node:path';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import type { TunnelCommand } from '../../basics/tunnel.ts';

export interface TunnelOptions {
  readonly instanceId: string;
  /** Loopback port on the instance. */
  readonly remotePort: number;
  /** Loopback port on this computer. */
  readonly localPort: number;
  readonly awsOptions: readonly string[];
}

const programs = [
  ['aws', 'the AWS CLI', 'https://docs.aws.amazon.com/cli/latest/userguide/getting-started-install.html'],
  [
    'session-manager-plugin',
    'the Session Manager plugin',
    'https://docs.aws.amazon.com/systems-manager/latest/userguide/session-manager-working-with-install-plugin.html',
  ],
] as const;

/** Throws `CliError` if the AWS CLI or the plugin is missing. */
export function requireSessionManager(path: string): void {
  for (const [program, name, page] of programs) {
    if (isOnPath(program, path)) continue;
    throw new CliError(
      'missing-program',
      exitCodes.machine,
      `This command needs ${name} (${program}), which is not on the PATH. To install it, see ${page}`,
    );
  }
}

function isOnPath(program: string, path: string): boolean {
  return path.split(delimiter).some((directory) => {
    try {
      accessSync(join(directory, program), constants.X_OK);
      return true;
    } catch {
      return false;
    }
  });
}

/** The command for a tunnel. `awsOptions` are such as `--region`. */
export function sessionCommand({
  instanceId,
  remotePort,
  localPort,
  awsOptions,
}: TunnelOptions): TunnelCommand {
  const parameters = { portNumber: [String(remotePort)], localPortNumber: [String(localPort)] };
  const document = [
    '--document-name',
    'AWS-StartPortForwardingSession',
    '--parameters',
    JSON.stringify(parameters),
  ];
  return { line: ['aws', 'ssm', 'start-session', '--target', instanceId, ...awsOptions, ...document] };
}

export const awsOptionsOf = ({
  region,
  profile,
}: {
  region: string;
  profile?: string | undefined;
}): string[] => ['--region', region, ...(profile ? ['--profile', profile] : [])];
