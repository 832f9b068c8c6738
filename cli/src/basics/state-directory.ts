import { homedir } from 'node:os';
import { isAbsolute, join, resolve } from 'node:path';

/**
 * Returns `$SKEP_STATE`, `$XDG_STATE_HOME/skep` or `~/.local/state/skep`, in that order of preference. The
 * XDG specification says to ignore a relative `$XDG_STATE_HOME`.
 */
export function stateDirectory(env: Readonly<Record<string, string | undefined>>): string {
  if (env.SKEP_STATE) return resolve(env.SKEP_STATE);
  const home = env.XDG_STATE_HOME ?? '';
  return join(isAbsolute(home) ? home : join(homedir(), '.local', 'state'), 'skep');
}
