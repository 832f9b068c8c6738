/** Compares this command with the control API that it calls. */
import { describeTooOld, isTooOld, PREVIOUS_RELEASE } from '@skep/contract/cluster/compatibility';
import { isEarlier } from '@skep/contract/versions';
import { version } from '@skep/host/version';
import * as z from 'zod';
import { exitCodes } from '../basics/exit-codes.ts';
import { CliError } from '../basics/failure.ts';
import { printable } from '../basics/terminal/format.ts';

/** Names both versions, and the remedy. */
export function explainVersion(theirs: string): string {
  const both = `This command is Skep ${version}, but the control API runs ${printable(theirs)}.`;
  if (isTooOld(theirs))
    return `${both} Upgrade it to ${PREVIOUS_RELEASE} first. See docs/how-to/upgrade-skep.md.`;
  return isEarlier(theirs, version)
    ? `${both} To upgrade it, run \`skep upgrade\`, or on AWS deploy its stack again.`
    : `${both} Install that version of the command.`;
}

export function downgradeRefusal(theirs: string): CliError {
  return new CliError(
    'older-command',
    exitCodes.refused,
    `This command is Skep ${version}, but the control API has the later version ${printable(theirs)}. Nothing was changed. ` +
      'Use that version of the command, or run `skep upgrade --downgrade`.',
  );
}

/** `running` has the parts that are too old. `shortcut` is a sentence with another remedy. */
export function tooOldRefusal(running: string, shortcut?: string): CliError {
  const sentences = [printable(describeTooOld(running)), shortcut, 'Nothing was changed.'];
  return new CliError('older-format', exitCodes.refused, sentences.filter(Boolean).join(' '));
}

const HEALTH_MS = 10_000;
const Health = z.object({ version: z.string(), build: z.string().optional() });

/** Asks a control API for its version. Resolves with undefined if it does not answer. */
export function versionAt(url: string): Promise<z.infer<typeof Health> | undefined> {
  return fetch(`${url}/healthz`, { headers: { connection: 'close' }, signal: AbortSignal.timeout(HEALTH_MS) })
    .then(async (response) => Health.parse(await response.json()))
    .catch(() => undefined);
}

/** For example `0.2.0, build 3f9c1e7a52b0`. */
export const describeVersion = (skep: z.infer<typeof Health>): string =>
  printable(skep.build ? `${skep.version}, build ${skep.build}` : skep.version);
