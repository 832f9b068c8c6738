/** Tests the fake `docker`, `systemctl` and `poweroff` commands of an emulated instance. */
import { execFileSync, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { CreateRepositoryCommand, DescribeImagesCommand, ECRClient } from '@aws-sdk/client-ecr';
import Docker from 'dockerode';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { BASE_IMAGE, productImage } from '../../../../test/containers/image.ts';
import { until } from '../../../../test/setup/waiting.ts';
import type { Emulator } from '../emulator.ts';
import { startMiniStack } from '../ministack.ts';
import { buildInstanceImage } from './image.ts';

const START_MS = 900_000;
const TEST_MS = 120_000;

describe('an emulated instance (needs a Docker engine and tools/aws-local/install-emulators)', () => {
  const name = `skep-instance-${randomBytes(4).toString('hex')}`;
  const pushed: string[] = [];
  let ministack: Emulator;
  const registry = '000000000000.dkr.ecr.eu-central-1.amazonaws.com';
  /** Image references by digest, as in user data. */
  let product: string;
  let other: string;

  beforeAll(async () => {
    const image = productImage();
    const instanceImage = await buildInstanceImage(image);
    ministack = await startMiniStack();
    product = await push(image, 'product');
    other = await push(BASE_IMAGE, 'other');
    // Skip main.ts to test the fakes in isolation.
    execFileSync('docker', [
      ...['run', '--detach', '--network', 'host', '--name', name],
      ...['--cap-add', 'SYS_ADMIN', '--security-opt', 'apparmor=unconfined'],
      ...['--volume', '/var/lib/emulated-docker'],
      ...['--env', `AWS_ENDPOINT_URL=${ministack.url}`, '--env', 'AWS_REGION=eu-central-1'],
      ...['--entrypoint', 'tini', instanceImage, '--', 'sleep', 'infinity'],
    ]);
    shell(`aws ecr get-login-password --region eu-central-1 | docker login ${registry}`);
  }, START_MS);

  afterAll(async () => {
    spawnSync('docker', ['rm', '--force', '--volumes', name]);
    spawnSync('docker', ['rmi', ...pushed]);
    await ministack?.stop();
  });

  const run = (...command: string[]) => spawnSync('docker', ['exec', name, ...command], { encoding: 'utf8' });
  const shell = (script: string) => run('sh', '-c', script);

  /** Pushes an image and returns its ECR reference, `registry/repository@digest`. */
  async function push(image: string, repositoryName: string): Promise<string> {
    const ecr = new ECRClient({
      endpoint: ministack.url,
      region: ministack.environment.AWS_REGION!,
      credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
    });
    await ecr.send(new CreateRepositoryCommand({ repositoryName }));
    const reference = `127.0.0.1:${ministack.port}/${repositoryName}:trial`;
    pushed.push(reference);
    execFileSync('docker', ['tag', image, reference]);
    execFileSync('docker', ['push', '--quiet', reference], { stdio: 'pipe' });
    const { imageDetails } = await ecr.send(new DescribeImagesCommand({ repositoryName }));
    return `${registry}/${repositoryName}@${imageDetails![0]!.imageDigest}`;
  }

  it(
    'pulls only the images that the registry has',
    () => {
      expect(run('docker', 'pull', '--quiet', product)).toMatchObject({
        status: 0,
        stdout: `${product}\n`,
      });
      const unknown = product.replace(/[0-9a-f]{4}$/, '0000');
      expect(run('docker', 'pull', unknown)).toMatchObject({
        status: 1,
        stderr: expect.stringContaining('the registry returned 404'),
      });
    },
    TEST_MS,
  );

  it(
    'runs a container with its user, environment and mounts, and without capabilities',
    () => {
      run('docker', 'pull', '--quiet', product);
      shell('mkdir -p /srv/data && chown 10001:10001 /srv/data && echo "FROM_FILE=1" > /tmp/env');
      const script =
        'id -u; echo "$FROM_FILE $GIVEN $NODE_ENV"; grep CapBnd /proc/self/status; echo kept > /data/file; exit 7';
      const ran = run(
        ...['docker', 'run', '--pull', 'never', '--name', 'trial', '--network', 'host', '--read-only'],
        ...['--cap-drop', 'ALL', '--mount', 'type=bind,source=/srv/data,target=/data'],
        ...['--env-file', '/tmp/env', '--env', 'GIVEN=2', product, 'sh', '-c', script],
      );
      expect(ran.status).toBe(7);
      const [user, variables, capabilities] = ran.stdout.split('\n');
      expect([user, variables]).toEqual(['10001', '1 2 production']);
      expect(capabilities).toMatch(/CapBnd:\s+0+$/);
      expect(shell('cat /srv/data/file').stdout).toBe('kept\n');
    },
    TEST_MS,
  );

  it(
    'runs another image with its own files and processes',
    () => {
      expect(run('docker', 'pull', other)).toMatchObject({ status: 0 });
      const { Cmd } = JSON.parse(run('docker', 'image', 'inspect', '--format', 'ignored', other).stdout);
      expect(Cmd).toEqual(['/bin/sh', '-c', 'node']);
      const script = 'echo $$ $(id -u); ls -d /skep /.skep/busybox; grep CapEff /proc/self/status';
      const { stdout, stderr } = run(
        ...['docker', 'run', '--user', '10001:10001', '--mount', 'type=volume,source=tools,target=/.skep'],
        ...['--entrypoint', 'sh', other, '-c', script],
      );
      expect(stdout, stderr).toMatch(/^1 10001\n\/.skep\/busybox\nCapEff:\s+0+\n$/);
    },
    TEST_MS,
  );

  it(
    'kills a container by name',
    async () => {
      run('docker', 'pull', '--quiet', product);
      const command = `docker run --name long ${product} sh -c "sleep 1000"; echo $? > /tmp/status`;
      shell(`setsid --fork sh -c '${command}'`);
      await until('the container to start', () => run('docker', 'rm', '--force', 'long').status === 0);
      await until('exit status 137', () => shell('cat /tmp/status').stdout === '137\n');
      expect(run('docker', 'rm', '--force', 'long')).toMatchObject({
        status: 1,
        stderr: 'there is no container long\n',
      });
    },
    TEST_MS,
  );

  it(
    'restarts a unit with Restart=always and sends its output to the console',
    async () => {
      shell(`printf '#!/bin/sh\\necho again >> /tmp/times\\necho output of the unit\\n' > /usr/bin/often; chmod +x /usr/bin/often
printf '[Service]\\nExecStart=/usr/bin/often\\nRestart=always\\nRestartSec=0.1\\n' > /etc/systemd/system/often.service`);
      expect(run('systemctl', 'start', '--no-block', 'often.service', 'often.timer').status).toBe(0);
      await until('the unit to run three times', () => Number(shell('wc -l < /tmp/times').stdout) >= 3);
      const console = await new Docker().getContainer(name).logs({ stdout: true });
      expect(console.toString()).toContain('output of the unit');
      expect(run('systemctl', 'isolate', 'rescue.target').status).toBe(1);
    },
    TEST_MS,
  );

  it(
    'powers off when a unit with FailureAction=poweroff fails',
    async () => {
      shell(
        `printf '[Service]\\nExecStart=/bin/false\\nFailureAction=poweroff\\n' > /etc/systemd/system/once.service`,
      );
      run('systemctl', 'start', 'once.service');
      await until('the instance to be off', async () => {
        const { State } = await new Docker().getContainer(name).inspect();
        return !State.Running;
      });
    },
    TEST_MS,
  );
});
