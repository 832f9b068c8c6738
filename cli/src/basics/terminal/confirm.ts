/** Asks for confirmation before an action that costs money or destroys data. */

import { createInterface } from 'node:readline/promises';
import { describeDisk } from '@skep/contract';
import type { Disk } from '@skep/contract/cluster/disks';
import type { Context } from '../context.ts';
import { exitCodes } from '../exit-codes.ts';
import { CliError, usageError } from '../failure.ts';
import { printable } from './format.ts';

export interface Question {
  readonly text: string;
  /** Skips the question (--yes). */
  readonly yes: boolean;
}

/** Resolves if the user agrees. Rejects with `CliError` if the user declines or there is no terminal. */
export async function confirm({ interrupts }: Context, { text, yes }: Question): Promise<void> {
  if (yes) return;
  if (process.stdin.isTTY !== true || process.stderr.isTTY !== true) {
    throw usageError('Cannot ask for confirmation without a terminal. Use --yes to proceed.');
  }
  const dialogue = createInterface({ input: process.stdin, output: process.stderr });
  try {
    const answer = await dialogue.question(`${text} [y/N] `, { signal: interrupts.signal });
    if (/^y(es)?$/i.test(answer.trim())) return;
  } catch (error) {
    throw interrupts.signal.aborted ? interrupts.signal.reason : error;
  } finally {
    dialogue.close();
  }
  throw new CliError('declined', exitCodes.refused, 'Cancelled.');
}

/** Names the disks, and asks. `action` completes "This …", as in `deletes the disks of`. */
export async function confirmDataLoss(
  context: Context,
  {
    action,
    disks,
    yes,
  }: { action: string; disks: readonly Pick<Disk, 'slot' | 'id' | 'project'>[]; yes: boolean | undefined },
): Promise<void> {
  context.output.note(printable(`This ${action} ${disks.map(describeDisk).join(', ')}.`));
  // Many local projects have a cluster of the same name.
  for (const project of new Set(disks.flatMap((disk) => disk.project ?? [])))
    context.output.note(printable(`The data comes from the project in ${project}.`));
  await confirm(context, { text: 'You cannot undo that. Go on?', yes: yes ?? false });
}
