/**
 * Opens a tunnel to an instance with the AWS CLI and its Session Manager plugin, which must be on the PATH.
 * The instance needs no open port, and IAM controls access.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { accessSync, constants } from 'node:fs';
import { delimiter, join } from 'node:path';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';

export interface TunnelOptions {
  readonly instanceId: string;
  /** Loopback port on the instance. */
  readonly remotePort: number;
  /** Loopback port on this computer. */
  readonly localPort: number;
  readonly region: string;
  readonly profile?: string | undefined;
}

export interface Tunnel {
  /** Resolves with the last line of output when the tunnel closes. */
  readonly ended: Promise<string>;
  /** Resolves when the AWS CLI and the plugin have exited. */
  close(): Promise<void>;
}

const programs = [
  ['aws', 'the AWS CLI', 'https://docs.aws.amazon.com/cli/latest/userguide/getting-started-install.html'],
  [
    'session-manager-plugin',
    'the Session Manager plugin',
    'https://docs.aws.amazon.com/systems-manager/latest/userguide/session-manager-working-with-install-plugin.html',
  ],
] as const;
const MAX_OUTPUT_LENGTH = 2_000;
/** Grace period for the plugin to close its session. */
const CLOSE_MS = 3_000;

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

/** Starts a tunnel. It takes a few seconds to become usable. If it fails, `ended` resolves. */
export function openTunnel(options: TunnelOptions): Tunnel {
  // Use a separate process group, because the AWS CLI does not forward signals to the plugin.
  const child = spawn('aws', sessionArguments(options), {
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => {
      output = (output + text).slice(-MAX_OUTPUT_LENGTH);
    });
  }
  const ended = new Promise<string>((resolve) => {
    child.once('error', (error) => resolve(error.message));
    child.once('close', () => resolve(lastLine(output)));
  });
  return {
    ended,
    async close() {
      endGroup(child, 'SIGTERM');
      const timer = setTimeout(() => endGroup(child, 'SIGKILL'), CLOSE_MS);
      await ended;
      clearTimeout(timer);
    },
  };
}

function sessionArguments({ instanceId, remotePort, localPort, region, profile }: TunnelOptions): string[] {
  const parameters = { portNumber: [String(remotePort)], localPortNumber: [String(localPort)] };
  return [
    ...['ssm', 'start-session', '--target', instanceId, '--region', region],
    ...['--document-name', 'AWS-StartPortForwardingSession', '--parameters', JSON.stringify(parameters)],
    ...(profile === undefined ? [] : ['--profile', profile]),
  ];
}

function endGroup(child: ChildProcess, signal: 'SIGTERM' | 'SIGKILL'): void {
  if (child.pid === undefined) return;
  try {
    process.kill(-child.pid, signal);
  } catch {
    // The processes have already exited.
  }
}

function lastLine(output: string): string {
  return output.trim().split('\n').at(-1)?.trim() || 'no output';
}
