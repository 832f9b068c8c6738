/** Runs `npm run aws:acceptance`, the script for real accounts, in an emulated one. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { EmulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import { root } from '../../tools/current-build.ts';
import { STEP_MS } from './open-account.ts';

export type Acceptance = ReturnType<typeof startAcceptance>;

/** The script works in the state directory, so its report and its folder `runs` are there. Its own files are in the home folder. */
export function startAcceptance(user: EmulatedUser, ...args: string[]) {
  mkdirSync(user.state, { recursive: true });
  const options = ['--yes', '--instance-type', 't3.small', ...user.settings, ...args];
  const child = spawn(process.execPath, [join(root, 'tools/aws-acceptance/main.ts'), ...options], {
    cwd: user.state,
    env: { ...process.env, ...user.environment, TMPDIR: user.environment.HOME },
  });
  let printed = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (text) => {
      printed += text;
    });
  }
  const finished = once(child, 'close').then(([code]) => ({ code, stdout: printed, stderr: '' }));
  const output = () => printed;

  /** Also resolves when the script has ended. */
  const waitFor = (isMet: () => boolean) =>
    expect.poll(() => child.exitCode !== null || isMet(), { timeout: STEP_MS, interval: 500 }).toBe(true);
  return {
    child,
    finished,
    output,
    waitFor,
    untilPaused: () => waitFor(() => printed.includes('Press Enter')),
    report: () => readFileSync(join(user.state, 'aws-acceptance.md'), 'utf8'),
  };
}
