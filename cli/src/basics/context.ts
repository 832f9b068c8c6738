/** Runs a command's action: provides its context, handles signals, prints errors and sets the exit status. */
import type { Host } from '@skep/host';
import { sleep } from '@skep/host/timing';
import { CliError, describeFailure } from './failure.ts';
import { Interrupted, type Interrupts, listenForInterrupts } from './terminal/interrupts.ts';
import { createOutput, type Output, type Sink } from './terminal/output.ts';
import { aborted } from './timing.ts';

export interface Context {
  readonly host: Host;
  readonly output: Output;
  readonly interrupts: Interrupts;
  readonly env: Readonly<Record<string, string | undefined>>;
}

/** Resolves with the exit status. No value means 0. */
export type Action = (context: Context) => Promise<number | undefined> | Promise<void>;

/** Runs the action of a command. Never rejects. */
export type Perform = (options: { readonly json?: boolean }, action: Action) => Promise<void>;

export interface Outcome {
  exitCode: number;
}

const OVERDUE_MS = 5_000;

/** Returns a `Perform` that listens to this process's signals and stores the exit status in `outcome`. */
export function performer(
  streams: { readonly stdout: Sink; readonly stderr: Sink },
  outcome: Outcome,
  onStart: (interrupts: Interrupts) => void,
): Perform {
  return async (options, action) => {
    const { env } = process;
    const output = createOutput(streams, { json: options.json === true, env });
    // Loaded here to keep --version and --help fast.
    const { createNodeHost } = await import('@skep/host/node');
    const host = createNodeHost();
    const interrupts = listenForInterrupts(process, () => host.clock.now());
    onStart(interrupts);
    try {
      const ending = action({ host, output, interrupts, env });
      outcome.exitCode = (await Promise.race([ending, overdue(host, interrupts)])) ?? 0;
    } catch (error) {
      outcome.exitCode = reportError(error, output, env.SKEP_DEBUG === '1');
    } finally {
      interrupts.dispose();
    }
  };
}

/** Rejects a few seconds after the second interrupt, so that the process exits even if the command hangs. */
async function overdue({ clock }: Host, { hurry }: Interrupts): Promise<never> {
  await aborted(hurry);
  await sleep(clock, OVERDUE_MS, new AbortController().signal);
  throw hurry.reason;
}

function reportError(error: unknown, output: Output, debug: boolean): number {
  const { code, exitCode, message } = describeFailure(error);
  // An interrupt needs no error message.
  if (!(error instanceof Interrupted)) output.note(`skep: ${message}`);
  if (debug && error instanceof Error) output.note(error.stack ?? '');
  const details = error instanceof CliError ? error.details : undefined;
  if (!output.answered) output.result({ ok: false, error: { code, message }, ...details });
  return exitCode;
}
