/** Reports results that could not be saved. */

import { writeFailure } from '@skep/experiments/study';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';

/** Turns an error of the file system into a `CliError` with the exit status for "inconclusive". */
export function saving<T>(write: () => T): T {
  try {
    return write();
  } catch (error) {
    if (!(error instanceof Error && 'syscall' in error)) throw error;
    throw new CliError('not-saved', exitCodes.inconclusive, writeFailure(error), { cause: error });
  }
}
