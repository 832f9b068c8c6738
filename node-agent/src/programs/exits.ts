/** Judges how a program ended. */

import type { ProgramExit } from '@skep/linux';
import type { LifeOutput } from './life-step.ts';

/** A shell reports a signal as the exit code 128 plus its number, and so does a program in an image. */
const crashCodes = { SIGILL: 132, SIGABRT: 134, SIGBUS: 135, SIGSEGV: 139 };
const SIGTERM_CODE = 143;

export const endingOf = ({ code, signal }: ProgramExit): string => signal ?? `exit code ${code}`;

/**
 * Reports the end of a program to which Skep has sent `signal`. Only a crash is a failure, because some correct
 * programs, such as NATS, exit with 1 after every SIGTERM.
 */
export function endOfStop(signal: 'SIGTERM' | 'SIGKILL', exit: ProgramExit | undefined): LifeOutput {
  const crash = Object.entries(crashCodes).find(
    ([name, code]) => exit?.signal === name || exit?.code === code,
  );
  if (crash !== undefined) {
    const [ending] = crash;
    const problem = `ended with ${ending} while Skep was stopping it`;
    return { kind: 'failed', failure: { cause: 'exit', problem, ending } };
  }
  const exitCode = exit?.code ?? 0;
  const isUnusual = signal === 'SIGTERM' && exitCode !== 0 && exitCode !== SIGTERM_CODE;
  const data = isUnusual ? { signal, exitCode } : { signal };
  return { kind: 'event', event: { kind: 'program-stopped', data } };
}
