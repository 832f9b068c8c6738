/** An operator monitors a stack of etcd and gets into its nodes, on an emulated account (see README.md). */
import { type Running, startCli } from 'skep/testing';
import { expect, it, onTestFinished } from 'vitest';
import { emulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import { expectPrometheusToFollow } from '../cli/prometheus.ts';
import { etcdImage } from './redis-image.ts';
import { expectTerminal, expectToRunCommands } from './remote-commands.ts';

const TEST_MS = 1_800_000;

it('Prometheus and `skep exec` reach the nodes through the tunnel', { timeout: TEST_MS }, async () => {
  const user = await emulatedUser();
  let tunnel: Running | undefined;
  onTestFinished(async () => {
    tunnel?.child.kill('SIGINT');
    await tunnel?.finished;
    expect(await user.stop()).toEqual([]);
  }, TEST_MS);
  await user.bootstrap();
  const start = (...args: string[]) => startCli(args, user.state, user.environment);
  const skep = (...args: string[]) => start(...args).finished;
  async function deploy(...args: string[]) {
    const result = await skep('aws', 'deploy', ...args, ...user.settings);
    if (tunnel === undefined && result.code === 0) {
      tunnel = start('aws', 'connect', '--json');
      await tunnel.line();
    }
    return result;
  }
  await expectPrometheusToFollow({ deploy, skep, image: etcdImage() });

  const inShell = (line: string) =>
    startCli([], user.state, user.environment, ['sh', '-c', line, '-'], { detached: true });
  await expectTerminal(inShell, 'db-1');
  await expectToRunCommands(inShell, 'db-1');
  expect(user.account.front.permissions.denials).toEqual([]);
});
