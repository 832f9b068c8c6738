/** The requirements that `skep doctor` checks. */
import { spawn } from 'node:child_process';
import type { Context } from '../context.ts';

/** `unknown`: the check was skipped or timed out. */
export type Finding = { readonly state: 'ok' | 'missing' | 'unknown'; readonly note?: string };

export interface Requirement {
  readonly name: string;
  /** Set if only some features need the requirement. Completes "needed only for …". */
  readonly onlyFor?: string;
  /** The shell command that meets the requirement on Debian. */
  readonly fix: string;
  /** Must not contact another computer if SKEP_OFFLINE is set. `signal` aborts after a timeout. */
  check(env: Context['env'], signal: AbortSignal): Promise<Finding>;
}

export const aptInstall = (packages: string): string => `sudo apt-get install ${packages}`;

/** Returns a check that passes if the shell script succeeds. The script gets `args` as `$1` and so on. */
export function succeeds(script: string, ...args: string[]): Requirement['check'] {
  return (env, signal) =>
    new Promise((resolve) => {
      // The script gets its own process group, so that a timeout also kills the programs that it started.
      const child = spawn('/bin/sh', ['-c', script, 'sh', ...args], { env, stdio: 'ignore', detached: true });
      const kill = () => process.kill(-child.pid!, 'SIGKILL');
      const finish = (finding: Finding) => {
        signal.removeEventListener('abort', kill);
        resolve(finding);
      };
      signal.addEventListener('abort', kill);
      child.on('error', (error) => finish({ state: 'unknown', note: error.message }));
      child.on('exit', (code) => finish({ state: code === 0 ? 'ok' : 'missing' }));
    });
}
