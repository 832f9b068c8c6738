/** Runs the part "store" of `npm run aws:acceptance` against an emulated account (see README.md). */
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { DescribeParametersCommand, SSMClient } from '@aws-sdk/client-ssm';
import { expect, it } from 'vitest';
import { clientOf, type EmulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import { root } from '../../tools/current-build.ts';
import { STEP_MS, useAccount } from './open-account.ts';
import { etcdImage } from './redis-image.ts';

let user: EmulatedUser;
const { skep } = useAccount((opened) => {
  user = opened;
});

it('the acceptance run upgrades Skep, grows etcd, uses its role, and leaves nothing', {
  timeout: STEP_MS,
}, async () => {
  mkdirSync(user.state, { recursive: true });
  const options = ['--only', 'store', '--stack', 'Bees', '--yes', '--instance-type', 't3.small'];
  const args = [
    join(root, 'tools/aws-acceptance/main.ts'),
    ...options,
    '--base-image',
    etcdImage(),
    ...user.settings,
  ];
  const env = { ...process.env, ...user.environment };
  await promisify(execFile)(process.execPath, args, { cwd: user.state, env }).catch(({ stdout, stderr }) =>
    expect.fail(stdout + stderr),
  );

  expect(readFileSync(join(user.state, 'aws-acceptance.md'), 'utf8')).toMatch(
    /keeps its process \| passed.*three members \| passed.*parameter with it \| passed.*leftovers \| passed/s,
  );
  expect(user.account.front.permissions.denials.splice(0)).toEqual([
    expect.stringMatching(/Roledb.* may not ssm:GetParameter on \S+other/),
  ]);
  expect([user.machines(), user.controlInstance()]).toEqual([[], undefined]);
  const disks = await skep('disks', '--runner', 'aws', '--stack', 'Bees-store', '--json');
  expect(JSON.parse(disks.stdout)).toEqual([]);
  const { Parameters } = await new SSMClient(clientOf(user)).send(new DescribeParametersCommand());
  expect(JSON.stringify(Parameters)).not.toContain('Bees');
});
