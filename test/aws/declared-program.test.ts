/** `skep aws deploy` with a spec whose group has `build`, on an emulated account (see README.md). */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { startCli } from 'skep/testing';
import { expect, it, onTestFinished } from 'vitest';
import { emulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import { expectToFollowItsSpec } from '../cli/changed-spec.ts';
import { redisImage } from './redis-image.ts';

const TEST_MS = 1_800_000;

async function newAccount() {
  const user = await emulatedUser();
  onTestFinished(async () => expect(await user.stop()).toEqual([]), TEST_MS);
  await user.bootstrap();
  const home = user.environment.HOME!;
  const base = redisImage();
  mkdirSync(join(home, 'redis'));
  const deploy = (command: string, version: number) => {
    const redis = { count: 2, build: 'redis', command, ready: { tcp: 6379 } };
    writeFileSync(join(home, 'redis/Dockerfile'), `FROM ${base}\nENV VERSION=${version}\n`);
    writeFileSync(join(home, 'cluster.yaml'), JSON.stringify({ groups: { redis } }));
    return startCli(
      ['aws', 'deploy', join(home, 'cluster.yaml'), '--yes', ...user.context],
      user.state,
      user.environment,
    ).finished;
  };

  return { user, deploy };
}

it('a first deployment with a bad command fails with the log', { timeout: TEST_MS }, async () => {
  const { user, deploy } = await newAccount();
  const { code, stderr } = await deploy('redis-server --bogus', 1);
  expect([code, stderr]).toEqual([1, expect.stringMatching(/keeps failing.*Bad directive/)]);
  expect(user.machines()).toEqual([]);
});

it('a bad command rolls back on the same machines', {
  timeout: TEST_MS,
}, async () => {
  const { user, deploy } = await newAccount();
  const first = await deploy('redis-server', 1);
  expect(first.code, first.stderr).toBe(0);
  const machines = user.machines();

  const bad = await deploy('redis-server --bogus', 1);
  expect(bad.stderr).toMatch(/command\n +restart +redis-1, redis-2 .*\n +control API +keeps running/);
  expect(bad.stderr).toMatch(
    /keeps failing.*Bad directive.*Updated and healthy: redis-1@1\..*has rolled the stack back/s,
  );
  expect(bad.code).toBe(1);

  expect(user.machines()).toEqual(machines);
  expect(user.account.front.permissions.denials).toEqual([]);
});

it('a cluster follows its spec', { timeout: TEST_MS }, async () => {
  const { user } = await newAccount();
  const start = (...args: string[]) => startCli(args, user.state, user.environment);
  async function skep(...args: string[]) {
    const tunnel = start('aws', 'connect', '--json');
    await tunnel.line();
    const result = await start(...args).finished;
    tunnel.child.kill('SIGINT');
    await tunnel.finished;
    return result;
  }
  const deploy = (...args: string[]) => start('aws', 'deploy', ...args, ...user.context).finished;
  await expectToFollowItsSpec({ deploy, skep, code: 'build', image: redisImage() });
  expect(JSON.parse((await skep('status', '--json')).stdout).clusters).toMatchObject([
    { owner: 'stack', specVersion: 3 },
  ]);
  expect(user.machines()).toHaveLength(2);
});
