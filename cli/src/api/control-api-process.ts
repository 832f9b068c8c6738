/**
 * Starts and stops the control API as a child process. It gets its own process group, so Ctrl-C reaches only `skep`,
 * which can then stop it gracefully.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { jsonOf } from '@skep/contract/unknown-values';
import type { Clock } from '@skep/host';
import { identifyProcess, isAlive, type ProcessIdentity, signalProcess } from '@skep/host/process-identity';
import { sleep } from '@skep/host/timing';
import * as z from 'zod';
import { type ExitCode, exitCodes } from '../basics/exit-codes.ts';
import { CliError } from '../basics/failure.ts';
import { withoutInheritedFiles } from '../basics/inherited-files.ts';
import { builtFile } from '../basics/programs.ts';

export interface ControlApiLaunch {
  readonly stateDirectory: string;
  /** 0 picks a free port. */
  readonly port: number;
  readonly adminTokenFile: string;
  /** Receives the process's standard error. */
  readonly logFile: string;
  /** If true, the control API deletes its ephemeral clusters and exits when its standard input closes. */
  readonly exitWithParent: boolean;
  /** Environment variables that select and configure the runner. */
  readonly runner: Readonly<Record<string, string>>;
  /** Directory that the last agent removes if both the command and the control API are killed. */
  readonly ephemeralRoot?: string;
  /** Kills a control API that is not ready yet. A migration is safe to interrupt. */
  readonly signal?: AbortSignal;
  /** Gets each line about a migration of the store. */
  readonly onNote?: ((line: string) => void) | undefined;
}

export interface ControlApiProcess {
  readonly process: ProcessIdentity;
  readonly url: string;
  readonly child: ChildProcess;
}

const Ready = z.object({ url: z.url({ protocol: /^https?$/ }) });
const Note = z.object({ note: z.string() });

const READY_MS = 20_000;
const EXIT_MS = 10_000;

/** Resolves when the control API is listening. On failure, kills it and rejects with `CliError`. */
export async function startControlApi(
  launch: ControlApiLaunch,
  program = builtFile('control-api.mjs'),
): Promise<ControlApiProcess> {
  const log = openSync(launch.logFile, 'a', 0o600);
  // V8 would let its space for new objects grow to about 100 MB.
  const child = withoutInheritedFiles([launch.exitWithParent ? 'pipe' : 'ignore', 'pipe', log], (stdio) =>
    spawn(process.execPath, ['--max-semi-space-size=2', program], {
      detached: true,
      stdio,
      env: { ...process.env, ...environmentOf(launch) },
    }),
  );
  closeSync(log);
  // Ignore write errors if the process has died. The exit event reports that.
  child.stdin?.on('error', () => undefined);
  try {
    const { url } = await readyLine(child, launch);
    const identity = identifyProcess(child.pid!);
    if (identity !== undefined) return { process: identity, url, child };
    throw new CliError(
      'control-api',
      exitCodes.failed,
      `The control API exited during startup. See ${launch.logFile}.`,
    );
  } catch (error) {
    child.kill('SIGKILL');
    throw error;
  } finally {
    if (!launch.exitWithParent) {
      child.stdout?.destroy();
      child.unref();
    }
  }
}

/** Sends SIGTERM and waits for the exit. Sends SIGKILL after ten seconds, or once `hurry` is aborted. */
export async function stopControlApi(api: ProcessIdentity, clock: Clock, hurry: AbortSignal): Promise<void> {
  signalProcess(api, 'SIGTERM');
  const killAt = clock.now() + EXIT_MS;
  while (isAlive(api)) {
    if (hurry.aborted || clock.now() > killAt) signalProcess(api, 'SIGKILL');
    await sleep(clock, 20);
  }
}

function environmentOf(launch: ControlApiLaunch): Record<string, string> {
  return {
    SKEP_STATE_DIRECTORY: launch.stateDirectory,
    SKEP_LISTEN: `127.0.0.1:${launch.port}`,
    SKEP_ADMIN_TOKEN_FILE: launch.adminTokenFile,
    ...launch.runner,
    ...(launch.ephemeralRoot === undefined ? {} : { SKEP_EPHEMERAL_ROOT: launch.ephemeralRoot }),
    SKEP_EXIT_WITH_PARENT: launch.exitWithParent ? '1' : '0',
  };
}

/** Returns the last line of the log, without its timestamp. */
function lastErrorLine(logFile: string): string {
  const line = readFileSync(logFile, 'utf8').trimEnd().split('\n').at(-1) ?? '';
  return line.slice(line.indexOf(' ') + 1).replace(/\.$/, '');
}

/** Waits for the JSON line with the URL, which the control API prints when it is ready. */
function readyLine(
  child: ChildProcess,
  { logFile, onNote, signal: interrupt }: ControlApiLaunch,
): Promise<z.infer<typeof Ready>> {
  return new Promise((resolve, reject) => {
    const fail = (what: string, status: ExitCode = exitCodes.failed) => {
      clearTimeout(timer);
      reject(new CliError('control-api', status, `The control API ${what}. See ${logFile}.`));
    };
    const ended = (code: number | null, signal: string | null) =>
      code === exitCodes.machine
        ? fail(`could not start: ${lastErrorLine(logFile)}`, exitCodes.machine)
        : fail(`exited during startup (${signal ?? `status ${code}`})`);
    const timer = setTimeout(() => fail(`was not ready within ${READY_MS / 1000} s`), READY_MS);
    child.once('error', (error) => fail(`could not be started (${error.message})`));
    child.once('exit', ended);
    interrupt?.addEventListener('abort', () => {
      clearTimeout(timer);
      reject(interrupt.reason);
    });
    createInterface({ input: child.stdout! }).on('line', (line) => {
      // A migration takes as long as its programs need to stop, and its disks need to be copied.
      clearTimeout(timer);
      const note = Note.safeParse(jsonOf(line)).data?.note;
      const ready = Ready.safeParse(jsonOf(line)).data;
      if (note !== undefined) onNote?.(note);
      else if (ready !== undefined) resolve({ url: ready.url.replace(/\/+$/, '') });
      else fail('printed unexpected output instead of its URL');
    });
  });
}
