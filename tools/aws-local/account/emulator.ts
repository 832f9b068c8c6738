/** Runs an AWS emulator as a child process on a free port. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePort } from '../../../test/setup/free-port.ts';

export interface Emulator {
  /** `http://127.0.0.1:<port>`. Avoids `localhost`, which may resolve to ::1. */
  readonly url: string;
  readonly port: number;
  /** Endpoint, region and credentials for any AWS SDK or CLI. */
  readonly environment: Readonly<Record<string, string>>;
  /** Kills the process and waits for it to exit. Idempotent. */
  stop(): Promise<void>;
}

export interface Program {
  /** Name of the command that `install-emulators` installs. */
  readonly command: string;
  readonly arguments: (host: string, port: number) => readonly string[];
  readonly environment: (host: string, port: number) => Readonly<Record<string, string>>;
  /** Returns 200 once the emulator is ready. */
  readonly healthPath: string;
}

export const EMULATOR_REGION = 'eu-central-1';

/** The virtual environment that `install-emulators` creates. */
const installFolder = join(import.meta.dirname, '../.emulators');
const TIMEOUT_MS = 120_000;
const POLL_MS = 50;
/** Amount of recent output to include in a startup error. */
const KEPT_CHARACTERS = 8_000;
const LOOPBACK = '127.0.0.1';

/** The path of a command that `install-emulators` installs. */
export function pathOf(command: string): string {
  return join(installFolder, 'bin', command);
}

/** Whether `install-emulators` was run. */
function isInstalled(command: string): boolean {
  return existsSync(join(installFolder, 'installed.txt')) && existsSync(pathOf(command));
}

/**
 * Starts an emulator and waits until it is ready. It listens only on 127.0.0.1.
 * The emulator is killed when this process exits.
 */
export async function startEmulator(
  program: Program,
  extraEnvironment: Readonly<Record<string, string>> = {},
): Promise<Emulator> {
  if (!isInstalled(program.command)) {
    throw new Error(`${program.command} is missing; run tools/aws-local/install-emulators`);
  }
  const port = await freePort();
  const environment = {
    AWS_ACCESS_KEY_ID: 'test',
    AWS_SECRET_ACCESS_KEY: 'test',
    AWS_REGION: EMULATOR_REGION,
    AWS_DEFAULT_REGION: EMULATOR_REGION,
  };
  const child = spawn(
    'setpriv',
    ['--pdeathsig', 'KILL', '--', pathOf(program.command), ...program.arguments(LOOPBACK, port)],
    {
      env: { ...process.env, ...environment, ...program.environment(LOOPBACK, port), ...extraEnvironment },
      stdio: ['ignore', 'pipe', 'pipe'],
      // A process group of its own lets `stop` also kill the Lambda functions that are running.
      detached: true,
    },
  );
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (data) => {
      output = (output + data).slice(-KEPT_CHARACTERS);
    });
  }
  const url = `http://${LOOPBACK}:${port}`;
  try {
    await serves(child, `${url}${program.healthPath}`);
  } catch (error) {
    await end(child);
    throw new Error(`${program.command} failed to start: ${output}`, { cause: error });
  }
  return { url, port, environment: { ...environment, AWS_ENDPOINT_URL: url }, stop: () => end(child) };
}

async function serves(child: ChildProcess, url: string): Promise<void> {
  const deadlineMs = performance.now() + TIMEOUT_MS;
  for (;;) {
    if (hasEnded(child)) throw new Error(`the emulator exited (${child.exitCode ?? child.signalCode})`);
    if (performance.now() > deadlineMs) throw new Error(`no response from ${url} within ${TIMEOUT_MS} ms`);
    const answer = await fetch(url).catch(() => undefined);
    if (answer?.ok) return;
    await sleep(POLL_MS);
  }
}

async function end(child: ChildProcess): Promise<void> {
  if (hasEnded(child)) return;
  const ended = once(child, 'exit');
  process.kill(-child.pid!, 'SIGKILL');
  await ended;
}

function hasEnded(child: ChildProcess): boolean {
  return child.exitCode !== null || child.signalCode !== null || child.pid === undefined;
}
