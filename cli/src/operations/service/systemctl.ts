/** Calls systemd, for a system unit or a user unit. */
import { spawnSync } from 'node:child_process';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';

interface Scope {
  readonly user?: boolean;
}

export const hasRights = ({ user }: Scope): boolean => user === true || process.getuid?.() === 0;

export const logAdvice = ({ user }: Scope, unit: string | undefined) =>
  `Read the log with \`journalctl ${user ? '--user ' : ''}-u ${unit}\`.`;

/** Throws `CliError`. */
export function systemctl(flags: Scope, ...args: string[]): string {
  const { status, stdout, stderr, error } = spawnSync(
    'systemctl',
    [...(flags.user ? ['--user'] : []), ...args],
    { encoding: 'utf8' },
  );
  if (status === 0) return stdout;
  const message =
    args[0] === 'restart'
      ? `The service did not start, and systemd keeps trying. ${logAdvice(flags, args[1])}`
      : `systemctl failed (${error?.message ?? stderr.trim().split('\n')[0]}). Without systemd, use \`skep service run\`.`;
  throw new CliError('systemd', exitCodes.machine, message);
}
