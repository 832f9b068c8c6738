/** Turns problems of the disk into errors for the user. */

import { statfsSync } from 'node:fs';
import { exitCodes } from './exit-codes.ts';
import { CliError } from './failure.ts';
import { formatBytes } from './terminal/format.ts';

/** Throws `CliError` if the disk has too little free space for the downloads. */
export function requireSpace(directory: string, neededBytes: number): void {
  const { bavail, bsize } = statfsSync(directory);
  const freeBytes = bavail * bsize;
  if (freeBytes >= neededBytes) return;
  throw new CliError(
    'disk-full',
    exitCodes.machine,
    `The downloads need ${formatBytes(neededBytes)} in ${directory}, but only ${formatBytes(freeBytes)} is free. ` +
      'Free some space, use smaller content or fewer peers, or set TMPDIR to a larger disk.',
  );
}
