/** Runs the `preStop` command of a group. */
import { messageOf } from '@skep/contract/unknown-values';
import type { Clock } from '@skep/host';
import type { ProgramSpec, Programs } from '@skep/linux';
import { tryWithin } from '../basics/trial.ts';
import { endingOf } from './exits.ts';

/** A command that hangs must leave the program some time for its signal. */
const SHARE_OF_GRACE = 0.8;
const OUTPUT_CHARACTERS = 500;

/** Resolves with a sentence if the command has failed. It never rejects, because the stop must go on. */
export async function runPreStop(
  { clock, programs }: { clock: Clock; programs: Programs },
  spec: ProgramSpec,
  graceMs: number,
): Promise<string | undefined> {
  const limitMs = Math.floor(graceMs * SHARE_OF_GRACE);
  try {
    const command = await programs.start(spec);
    const never = new AbortController().signal;
    const exit = await tryWithin(clock, limitMs, never, () => command.exited).catch(() => undefined);
    await command.stop();
    if (exit?.code === 0) return undefined;
    const ending = exit
      ? `ended with ${endingOf(exit)}.`
      : `did not end within ${limitMs / 1_000} s. Raise stopGracePeriod, if it needs longer.`;
    return `The preStop command ${ending} ${command.output().slice(-OUTPUT_CHARACTERS)}`.trim();
  } catch (error) {
    return `The preStop command could not run: ${messageOf(error)}`;
  }
}
