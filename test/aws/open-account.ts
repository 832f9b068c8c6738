/** One emulated account for all tests of a file (see README.md). */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type Running, startCli } from 'skep/testing';
import { afterAll, afterEach, beforeAll, beforeEach, expect } from 'vitest';
import { type EmulatedUser, emulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import { root } from '../../tools/current-build.ts';

/** This only ends a test or a hook that hangs. */
export const STEP_MS = 1_800_000;

/** Starts and bootstraps the account before the tests, and passes it to `prepare`. A denied call fails its test. */
export function useAccount(prepare: (user: EmulatedUser) => unknown) {
  let user: EmulatedUser;
  let tunnel: Running | undefined;
  const start = (...args: string[]) => startCli(args, user.state, user.environment);
  const skep = (...args: string[]) => start(...args).finished;

  async function disconnect(): Promise<void> {
    tunnel?.child.kill('SIGINT');
    await tunnel?.finished;
  }

  /** Opens a new tunnel, which later commands use. Resolves with the local address of the control API. */
  async function connect(...args: string[]): Promise<string> {
    await disconnect();
    tunnel = start('aws', 'connect', '--json', ...args);
    return JSON.parse(await tunnel.line()).api;
  }

  /** Runs the CDK's own command with Skep's app, and so without the checks of `skep aws`. Rejects if it fails. */
  function cdk(...args: string[]) {
    const output = ['--output', join(user.environment.HOME!, 'assembly')];
    const env = { ...process.env, ...user.environment, CI: 'false', CDK_VALIDATION: 'false' };
    const command = ['node_modules/aws-cdk/bin/cdk', ...args, ...user.context, ...output, '--no-notices'];
    return promisify(execFile)(process.execPath, command, { cwd: root, env });
  }

  beforeAll(async () => {
    user = await emulatedUser();
    await user.bootstrap();
    await prepare(user);
  }, STEP_MS);
  afterEach(() => expect(user.account.front.permissions.denials.splice(0)).toEqual([]));
  afterAll(async () => {
    await disconnect();
    expect((await user?.stop()) ?? []).toEqual([]);
  }, STEP_MS);
  return { start, skep, cdk, connect, disconnect };
}

/** For tests that are the steps of one journey. After a failure, the other steps would only fail for the same reason. */
export function endAtFirstFailure(): void {
  let hasFailed = false;
  beforeEach(({ skip, onTestFailed }) => {
    skip(hasFailed, 'An earlier step has failed.');
    onTestFailed(() => {
      hasFailed = true;
    });
  });
}
