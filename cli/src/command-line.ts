/** Entry point of `skep`: handles the standard streams and the exit status. Importing it runs the command. */
import { CommanderError } from 'commander';
import { type Outcome, performer } from './basics/context.ts';
import { exactArgs } from './basics/exact-names.ts';
import { exitCodes } from './basics/exit-codes.ts';
import { describeFailure } from './basics/failure.ts';
import type { Interrupts } from './basics/terminal/interrupts.ts';
import { createOutput } from './basics/terminal/output.ts';
import { createProgram } from './program.ts';

const EXIT_DELAY_MS = 20;
const outcome: Outcome = { exitCode: exitCodes.ok };
let running: Interrupts | undefined;
let isOutputLost = false;

// Stop the command if the reader closes the pipe, as in `skep events | head`.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code === 'EPIPE') return running?.trigger('SIGPIPE');
  isOutputLost = true;
  process.stderr.write(`skep: The output could not be written: ${error.message}\n`);
});
process.stderr.on('error', () => {});

// If bin/skep.js started this process, the IPC channel closes when that parent is killed.
if (process.channel) {
  process.channel.unref();
  process.on('disconnect', () => running?.trigger('SIGHUP'));
}

const perform = performer({ stdout: process.stdout, stderr: process.stderr }, outcome, (interrupts) => {
  running = interrupts;
});

async function run(): Promise<void> {
  try {
    const args = exactArgs(process.argv.slice(2));
    const program = await createProgram(perform, args);
    await program.parseAsync(args, { from: 'user' });
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    outcome.exitCode = error.exitCode === 0 ? exitCodes.ok : exitCodes.usage;
    if (error.exitCode !== 0) {
      // Parsing failed, so search the raw arguments for --json.
      const output = createOutput(process, { json: process.argv.includes('--json'), env: process.env });
      const { code, message } = describeFailure(error);
      output.result({ ok: false, error: { code, message } });
    }
  }
}

/**
 * `process.exit` waits for pending DNS lookups, which take ten seconds if the server does not respond.
 * Replacing this process with a shell that exits avoids the wait.
 */
function exit(code: number): void {
  const isLookingUp = process.getActiveResourcesInfo().includes('GetAddrInfoReqWrap');
  if (isLookingUp && process.platform !== 'win32') process.execve?.('/bin/sh', ['sh', '-c', `exit ${code}`]);
  // `process.exit` hangs if V8's compiler thread is waiting for a garbage collection. So let the process end by
  // itself, or at least give that thread time to finish.
  process.exitCode = code;
  setTimeout(() => process.exit(code), EXIT_DELAY_MS).unref();
}

/** Flushes the output, then exits even if handles are still open. */
function finish(): void {
  process.stdout.write('', () =>
    process.stderr.write('', () =>
      // A failed write emits `error` after this callback. Wait for that event, which sets `isOutputLost`.
      setImmediate(() => exit(isOutputLost ? exitCodes.machine : outcome.exitCode)),
    ),
  );
}

await run();
finish();
