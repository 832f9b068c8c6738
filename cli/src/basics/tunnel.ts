/** Runs a program that keeps a tunnel open, such as `aws ssm start-session` or `kubectl port-forward`. */
import { type ChildProcess, spawn } from 'node:child_process';

export interface TunnelCommand {
  readonly line: readonly string[];
  readonly env?: NodeJS.ProcessEnv | undefined;
}

export interface Tunnel {
  /** Resolves with the last line of output when the tunnel closes. */
  readonly ended: Promise<string>;
  /** Resolves when the program and its children have exited. */
  close(): Promise<void>;
}

const MAX_OUTPUT_LENGTH = 2_000;
/** Grace period for the program to close its session. */
const CLOSE_MS = 3_000;

/** Starts a tunnel. It takes a few seconds to become usable. If it fails, `ended` resolves. */
export function startTunnel({ line: [command, ...args], env }: TunnelCommand): Tunnel {
  // Use a separate process group, because the AWS CLI does not forward signals to the plugin.
  const child = spawn(command!, args, {
    env,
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
