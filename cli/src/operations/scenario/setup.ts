/** The `setup` command of a scenario or a cluster file. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { dirname } from 'node:path';
import type { Architecture } from '@skep/contract';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import { printable } from '../../basics/terminal/format.ts';

/**
 * Runs the command, if any, in the folder of `file`. It gets the nodes' architecture in SKEP_ARCH. Rejects with
 * `CliError` (`setup-failed`) or `Interrupted`.
 */
export async function runSetup(
  { env, output, interrupts }: Context,
  file: string,
  command: string | undefined,
  architecture: Architecture,
) {
  if (command === undefined) return;
  interrupts.signal.throwIfAborted();
  output.note(`Running setup: ${command.trim().split('\n').map(printable).join('\n')}`);
  // Its output goes to standard error, which keeps --json intact. Its own process group lets us end its children.
  const cwd = dirname(file);
  const child = spawn('/bin/sh', ['-ec', command], {
    cwd,
    env: { ...env, SKEP_ARCH: architecture },
    detached: true,
    stdio: ['ignore', 2, 2],
  });
  const kill = () => process.kill(-child.pid!, 'SIGKILL');
  interrupts.signal.addEventListener('abort', kill);
  const [code, signal] = await once(child, 'exit').finally(() =>
    interrupts.signal.removeEventListener('abort', kill),
  );
  interrupts.signal.throwIfAborted();
  if (code === 0) return;
  const message = `The setup command ended with ${signal ?? `exit code ${code}`}, so nothing was started. Correct setup in ${file}.`;
  throw new CliError('setup-failed', exitCodes.inconclusive, message);
}
