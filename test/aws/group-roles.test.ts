/** A user's CDK app gives its groups IAM roles, and their programs use a real SDK. The steps depend on their order. */
import { execFile } from 'node:child_process';
import { symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { ListObjectsV2Command, S3Client } from '@aws-sdk/client-s3';
import { build } from 'esbuild';
import { describe, expect, it } from 'vitest';
import { clientOf, type EmulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import { root } from '../../tools/current-build.ts';
import { BASE_IMAGE } from '../containers/image.ts';
import { endAtFirstFailure, STEP_MS, useAccount } from './open-account.ts';

const SESSION_MS = 30_000;

let user: EmulatedUser;
const inHome = (name: string) => join(user.environment.HOME!, name);

/** `db` writes to the bucket `backups` all the time. `web` idles, and gets the bucket `uploads` from `moreCode`. */
async function cdk(command: string, moreCode = ''): Promise<void> {
  writeFileSync(
    inHome('app.mjs'),
    `import { Cluster } from '@skep/infra';
    import * as ec2 from 'aws-cdk-lib/aws-ec2';
    import * as s3 from 'aws-cdk-lib/aws-s3';
    import { App, Stack } from 'aws-cdk-lib/core';
    const stack = new Stack(new App(), 'Shop');
    const [backups, uploads] = ['backups', 'uploads'].map((bucketName) => new s3.Bucket(stack, bucketName, { bucketName }));
    const env = { BUCKET: backups.bucketName, AWS_EC2_METADATA_DISABLED: 'true' };
    const common = { build: 'writer', disk: 'none', minReadyMs: 1000, env };
    const cluster = new Cluster(stack, 'Nodes', {
      machineImage: ec2.MachineImage.fromSsmParameter(stack.node.getContext('amiParameter')),
      cidr: stack.node.getContext('cidr'),
      cluster: { groups: { db: { ...common, command: 'node /writer.cjs' }, web: { ...common, command: 'sleep 1d' } } },
    });
    backups.grantWrite(cluster.roleOf('db'));
    ${moreCode}`,
  );
  const args = [
    ...command.split(' '),
    '--no-notices',
    '--app',
    `${process.execPath} app.mjs`,
    ...user.context,
  ];
  await promisify(execFile)(process.execPath, ['node_modules/aws-cdk/bin/cdk', ...args], {
    cwd: user.environment.HOME!,
    env: { ...process.env, ...user.environment, CI: 'false', CDK_VALIDATION: 'false' },
  });
}

const { skep, connect } = useAccount(async (opened) => {
  user = opened;
  user.account.front.instances.limits.sessionMs = SESSION_MS;
  symlinkSync(join(root, 'node_modules'), inHome('node_modules'));
  const entryPoints = [join(import.meta.dirname, 'bucket-writer.ts')];
  await build({ entryPoints, bundle: true, platform: 'node', outfile: inHome('writer/writer.cjs') });
  writeFileSync(inHome('writer/Dockerfile'), `FROM ${BASE_IMAGE}\nCOPY writer.cjs /\n`);
  await cdk('deploy --require-approval never');
  await connect('--stack', 'Shop');
});

/** Resolves with the SDK's name for the error, or with `written`. */
async function write(slot: string, bucket: string): Promise<string> {
  const { code, stdout, stderr } = await skep('exec', slot, `node /writer.cjs ${bucket}`);
  return code === 0 ? 'written' : stdout + stderr;
}

/** The time from the first to the latest write of the first start of `db`. A refused write would end that start. */
async function writingMs(): Promise<number> {
  const client = new S3Client({ ...clientOf(user), forcePathStyle: true });
  const { Contents = [] } = await client.send(new ListObjectsV2Command({ Bucket: 'backups', Prefix: '1/' }));
  const times = Contents.map(({ Key }) => Number(Key!.slice('1/'.length)));
  return Math.max(...times) - Math.min(...times);
}

const takeDenials = () => user.account.front.permissions.denials.splice(0);

describe('the roles of groups', { timeout: STEP_MS }, () => {
  endAtFirstFailure();

  it('let a program write to its bucket, also after its first credentials have expired', async () => {
    await expect
      .poll(writingMs, { timeout: 6 * SESSION_MS, interval: 2_000 })
      .toBeGreaterThan(2 * SESSION_MS);
  });

  it('work in `skep exec`, and only for the granted bucket', async () => {
    expect(await write('db-1', 'backups')).toBe('written');
    expect(await write('db-1', 'uploads')).toContain('AccessDenied');
    expect(takeDenials()).toEqual([expect.stringMatching(/Roledb.* may not s3:PutObject on \S+uploads/)]);
  });

  it('give nothing to a group without a role', async () => {
    expect(await write('web-1', 'backups')).toContain('CredentialsProviderError');
  });

  it('come to a running group on its machines, and give it nothing of another group', async () => {
    const machines = user.machines();
    await cdk('deploy --require-approval never', "uploads.grantWrite(cluster.roleOf('web'));");
    expect(user.machines()).toEqual(machines);
    expect(await write('web-1', 'uploads')).toBe('written');
    expect(await write('web-1', 'backups')).toContain('AccessDenied');
    expect(takeDenials()).toEqual([expect.stringMatching(/Roleweb.* may not s3:PutObject on \S+backups/)]);
    expect((await skep('exec', 'db-1', 'echo $SKEP_INCARNATION')).stdout).toBe('1\n');
  });

  it('leave a running group again', async () => {
    await cdk('deploy --require-approval never');
    expect(await write('web-1', 'uploads')).toContain('CredentialsProviderError');
  });

  it('keep their credentials out of the status, the events and the logs', async () => {
    const token = (await skep('exec', 'db-1', 'printf $AWS_CONTAINER_AUTHORIZATION_TOKEN')).stdout;
    expect(token).toHaveLength(64);
    const texts = JSON.stringify([
      await skep('status', '--json'),
      await skep('events'),
      await skep('logs', 'db'),
    ]);
    expect(texts).toContain('iamRole');
    expect(texts).not.toContain(token);
    // The emulator's session tokens have this form.
    expect(texts).not.toMatch(/role:[\w-]+\/20/);
  });

  it('end with the stack, after their programs', async () => {
    await cdk('destroy --force');
    expect(user.machines()).toEqual([]);
  });
});
