/** Follows the README on an emulated new account (see README.md), and then only the commands that Skep prints. */
import { join } from 'node:path';
import { DescribeRepositoriesCommand, ECRClient } from '@aws-sdk/client-ecr';
import { runCli } from 'skep/testing';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { clientOf, type EmulatedUser, emulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import { newAccount } from '../../tools/aws-local/account/front/limits.ts';
import { runRedis } from '../cli/portable-examples.ts';
import { BASE_IMAGE } from '../containers/image.ts';

const STEP_MS = 900_000;
const REDIS = join(import.meta.dirname, '../../examples/redis-sentinel/hunt.yaml');
let user: EmulatedUser;
let advised: string[];

const skep = (...args: string[]) => runCli(args, user.state, user.environment);
const limits = () => user.account.front.instances.limits;
const commandIn = (text: string) => /Run: npx skep (.*)/.exec(text)?.[1]?.split(' ') ?? [text];
/** The emulator needs its own AMI and addresses, and this computer cannot pull a base image. */
function deploy(args: string[]) {
  const own = user.context.filter((each) => /^(amiParameter|cidr)=/.test(each));
  const base = args.includes('--local-build') ? [`baseImage=${BASE_IMAGE}`] : [];
  return skep(...args, ...[...own, ...base].flatMap((each) => ['--context', each]), '--yes');
}

beforeAll(async () => {
  user = await emulatedUser();
  Object.assign(limits(), newAccount);
  await user.bootstrap();
}, STEP_MS);
afterEach(() => expect(user.account.front.permissions.denials.splice(0)).toEqual([]));
afterAll(async () => expect((await user?.stop()) ?? []).toEqual([]), STEP_MS);

describe('a new account', { timeout: STEP_MS }, () => {
  const ofReadme = ['aws', 'deploy', '--context', 'cluster=false', '--ttl', '4h'];

  it('has a doctor that names its policies and quotas', async () => {
    const { stdout } = await skep('doctor', 'aws');
    expect(stdout).toMatch(/missing +a policy that allows EC2 Fleet.*missing +a policy that allows Spot/s);
    expect(stdout).toMatch(/missing +on-demand vCPUs.*missing +concurrent CodeBuild builds/s);
  });

  it('is offered a local build if its quota is 0', async () => {
    const { code, stderr } = await deploy(ofReadme);
    expect([code === 0, commandIn(stderr)]).toEqual([false, expect.arrayContaining(['--local-build', '4h'])]);
  });

  it('is offered the same if only the first build shows the limit', async () => {
    limits().shownBuilds = 15;
    const { stderr } = await deploy(ofReadme);
    expect(stderr).toContain('CodeBuild has refused the build');
    advised = commandIn(stderr);
  });

  it('deploys with that command', async () => {
    const { code, stderr } = await deploy(advised);
    expect(code, stderr).toBe(0);
  });

  it('learns before any build that the run needs smaller instances, or on the Free plan a quota', async () => {
    limits().isOnFreePlan = true;
    const onFreePlan = await skep('run', REDIS, '--runner', 'aws');
    limits().isOnFreePlan = false;
    expect(onFreePlan.stderr).toContain('Run: aws service-quotas request-service-quota-increase');
    const { stderr } = await skep('run', REDIS, '--runner', 'aws');
    expect(stderr).not.toContain('Building');
    advised = commandIn(stderr);
    expect(advised).toEqual(expect.arrayContaining(['--local-build', '--instance-type', '4h']));
  });

  it('runs the Redis scenario after that deployment', async () => {
    const { code, stderr } = await deploy(advised);
    expect(code, stderr).toBe(0);
    await runRedis((args) => skep(...args, '--runner', 'aws'), { builds: true });
  });

  it('keeps nothing after a destroy', async () => {
    const { code, stderr } = await skep('aws', 'destroy', '--yes', '--discard-results');
    expect(code, stderr).toBe(0);
    const { repositories = [] } = await new ECRClient(clientOf(user)).send(
      new DescribeRepositoriesCommand({}),
    );
    expect(repositories.filter(({ repositoryName }) => !repositoryName!.startsWith('cdk-'))).toEqual([]);
    expect([user.machines(), user.controlInstance()]).toEqual([[], undefined]);
  });
});
