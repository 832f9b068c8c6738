/** The requirements that `skep doctor` checks. */
import { spawn } from 'node:child_process';
import type { Context } from '../../basics/context.ts';
import { formatTable } from '../../basics/terminal/format.ts';
import { within } from '../../basics/timing.ts';

export interface Finding {
  /** `unknown`: the check was skipped, timed out or got no answer. */
  readonly state: 'ok' | 'missing' | 'unknown';
  readonly note?: string;
  /** Replaces the requirement's `fix`. */
  readonly fix?: string;
}

export interface Requirement {
  readonly name: string;
  /** Set if only some features need the requirement. Completes "needed only for …". */
  readonly onlyFor?: string;
  /** The shell command that meets the requirement on this computer. */
  readonly fix?: string;
  /** Says what to do, if no command can. */
  readonly advice?: string;
  /** Whether `unknown` counts as ready, because users may lack the permission to check. */
  readonly mayBeUnknown?: boolean;
  /** `signal` aborts after a timeout. With SKEP_OFFLINE, it may contact only a cluster that the user has named. */
  check(env: Context['env'], signal: AbortSignal): Promise<Finding>;
}

type Check = Finding & Omit<Requirement, 'check'>;

/** Runs the checks side by side. Rejects only with `Interrupted`. */
export function checkAll(
  { host, env, interrupts }: Context,
  requirements: readonly Requirement[],
  timeoutMs: number,
): Promise<Check[]> {
  const limits = { clock: host.clock, signal: interrupts.signal, timeoutMs, awaited: () => 'the check' };
  return Promise.all(
    requirements.map(async ({ check, fix, advice, ...requirement }) => {
      const finding = await within(limits, (signal) => check(env, signal)).catch((error: Error): Finding => {
        interrupts.signal.throwIfAborted();
        return { state: 'unknown', note: error.message };
      });
      return { ...requirement, ...(finding.state === 'missing' && { fix, note: advice }), ...finding };
    }),
  );
}

export function isReady({ state, onlyFor, mayBeUnknown = false }: Check): boolean {
  return state === 'ok' || onlyFor !== undefined || (state === 'unknown' && mayBeUnknown);
}

export function checkLines(checks: readonly Check[]): string[] {
  const rows = checks.flatMap(({ name, onlyFor, state, note, fix }) => [
    [state, onlyFor ? `${name} (needed only for ${onlyFor})` : name],
    ...[note, fix && `Run: ${fix}`].filter((text) => text !== undefined).map((text) => ['', text]),
  ]);
  return formatTable(['', ''], rows)
    .slice(1)
    .map((line) => `  ${line}`);
}

/** Returns a check that runs only if the `earlier` ones pass. Otherwise it would fail too, and give useless advice. */
export function after(
  earlier: readonly Requirement['check'][],
  check: Requirement['check'],
): Requirement['check'] {
  return async (env, signal) => {
    for (const each of earlier) {
      const { state } = await each(env, signal);
      signal.throwIfAborted();
      if (state !== 'ok') return { state: 'unknown', note: 'Skipped, because it needs the parts above.' };
    }
    return check(env, signal);
  };
}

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
