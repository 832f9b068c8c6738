import { type Running, startCli } from 'skep/testing';
import { expect, onTestFinished } from 'vitest';
import { emulatedUser } from '../../tools/aws-local/account/emulated-user.ts';

/** An emulated account for one test, with a tunnel to the latest deployment. */
export async function openAccount() {
  const user = await emulatedUser();
  let tunnel: Running | undefined;
  async function disconnect(): Promise<void> {
    tunnel?.child.kill('SIGINT');
    await tunnel?.finished;
  }
  onTestFinished(async () => {
    await disconnect();
    expect(await user.stop()).toEqual([]);
  }, 300_000);
  const start = (...args: string[]) => startCli(args, user.state, user.environment);
  const skep = (...args: string[]) => start(...args).finished;
  async function deploy(...args: string[]) {
    const finished = await skep('aws', 'deploy', ...args, ...user.settings);
    expect(finished.code, finished.stderr).toBe(0);
    await disconnect();
    tunnel = start('aws', 'connect', '--json');
    await tunnel.line();
    return finished;
  }
  await user.bootstrap();
  return { user, skep, deploy, disconnect };
}
