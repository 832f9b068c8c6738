/** `skep aws deploy` with a spec whose group has `build`. The tests share one emulated account (see README.md). */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { startCli } from 'skep/testing';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { type EmulatedUser, emulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import { expectToFollowItsSpec } from '../cli/changed-spec.ts';
import { redisImage } from './redis-image.ts';

const TEST_MS = 1_800_000;
const BAD_COMMAND = 'redis-server --bogus';
let user: EmulatedUser;

const start = (...args: string[]) => startCli(args, user.state, user.environment);
const deploy = (...args: string[]) => start('aws', 'deploy', ...args, ...user.settings).finished;

async function skep(...args: string[]) {
  const tunnel = start('aws', 'connect', '--json');
  await tunnel.line();
  const result = await start(...args).finished;
  tunnel.child.kill('SIGINT');
  await tunnel.finished;
  return result;
}

beforeAll(async () => {
  user = await emulatedUser();
  await user.bootstrap();
}, TEST_MS);
afterEach(() => expect(user.account.front.permissions.denials.splice(0)).toEqual([]));
afterAll(async () => expect((await user?.stop()) ?? []).toEqual([]), TEST_MS);

it('a first deployment with a bad command fails with the log', { timeout: TEST_MS }, async () => {
  const home = user.environment.HOME!;
  const redis = { count: 2, build: 'redis', command: BAD_COMMAND, ready: { tcp: 6379 } };
  mkdirSync(join(home, 'redis'));
  writeFileSync(join(home, 'redis/Dockerfile'), `FROM ${redisImage()}\n`);
  writeFileSync(join(home, 'cluster.yaml'), JSON.stringify({ groups: { redis } }));
  const { code, stderr } = await deploy(join(home, 'cluster.yaml'), '--yes');
  expect([code, stderr]).toEqual([1, expect.stringMatching(/keeps failing.*Bad directive/)]);
  expect(user.machines()).toEqual([]);
});

it('a cluster follows its spec, and rolls a bad command back', { timeout: TEST_MS }, async () => {
  const changeGroup = await expectToFollowItsSpec({
    deploy,
    skep,
    code: 'build',
    image: redisImage(),
    pullsImages: true,
  });
  expect(JSON.parse((await skep('status', '--json')).stdout).clusters).toMatchObject([
    { owner: 'stack', specVersion: 3 },
  ]);
  const machines = user.machines();
  expect(machines).toHaveLength(2);

  const output = await changeGroup({ command: BAD_COMMAND });
  expect(output).toMatch(/command\n +restart +db-1, db-2 .*\n +control API +keeps running/);
  expect(output).toMatch(
    /keeps failing.*Bad directive.*Updated and healthy: db-2@1\..*has rolled the stack back.*exit 1$/s,
  );
  expect(user.machines()).toEqual(machines);
});
