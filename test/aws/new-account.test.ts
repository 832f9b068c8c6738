/** Follows docs/how-to/deploy-on-aws.md#run-your-program with Redis on an emulated new account (see README.md), and then only the commands that Skep prints. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { DescribeRepositoriesCommand, ECRClient } from '@aws-sdk/client-ecr';
import type { NodeView, RunRecord } from '@skep/contract';
import { describe, expect, it, onTestFinished } from 'vitest';
import { clientOf, type EmulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import { newAccount, vcpusOf } from '../../tools/aws-local/account/front/limits.ts';
import { runRedis } from '../cli/portable-examples.ts';
import { BASE_IMAGE } from '../containers/image.ts';
import { endAtFirstFailure, STEP_MS, useAccount } from './open-account.ts';

const REDIS = join(import.meta.dirname, '../../examples/redis-sentinel/hunt.yaml');
let user: EmulatedUser;
let advised: string[];

const {
  skep,
  connect: openTunnel,
  disconnect,
} = useAccount((opened) => {
  user = opened;
  Object.assign(limits(), newAccount, { missingTypes: ['c7a.medium'] });
});
const limits = () => user.account.front.instances.limits;
const commandIn = (text: string) => /Run: npx skep (.*)/.exec(text)?.[1]?.split(' ') ?? [text];
/** The emulator needs its own AMI and addresses, and this computer cannot pull a base image. */
function deploy(args: string[]) {
  const own = user.settings.filter((each) => /^(amiParameter|cidr)=/.test(each));
  const base = args.includes('--local-build') ? [`baseImage=${BASE_IMAGE}`] : [];
  return skep(...args, ...[...own, ...base].flatMap((each) => ['--set', each]), '--yes');
}

describe('a new account', { timeout: STEP_MS }, () => {
  endAtFirstFailure();

  const ofGuide = ['aws', 'deploy', '--set', 'cluster=false', '--ttl', '4h'];

  it('has a doctor that names its policies and quotas', async () => {
    const { stdout } = await skep('doctor', 'aws');
    expect(stdout).toMatch(/missing +a policy that allows EC2 Fleet.*missing +a policy that allows Spot/s);
    expect(stdout).toMatch(/missing +on-demand vCPUs.*missing +concurrent CodeBuild builds/s);
  });

  it('is offered a local build if its quota is 0', async () => {
    const { code, stderr } = await deploy(ofGuide);
    expect([code === 0, commandIn(stderr)]).toEqual([false, expect.arrayContaining(['--local-build', '4h'])]);
  });

  it('is offered the same if only the first build shows the limit', async () => {
    limits().shownBuilds = 15;
    const { stderr } = await deploy(ofGuide);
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

  it('has a build function that names the local image', async () => {
    const { stdout, stderr } = await skep('aws', 'build');
    expect(stdout, stderr).toMatch(/^The image is .*skep-groups.*@sha256:/);
  });

  it('finds a shared file, and copies it back with the advised command', async () => {
    const [spec, file] = [join(user.state, 'lab.yaml'), join(user.state, 'honey.bin')];
    writeFileSync(spec, '{ name: lab, bootstrap: 1, index: 1, peers: 1 }');
    writeFileSync(file, randomBytes(2_000_000));
    const api = await openTunnel();
    onTestFinished(disconnect);
    expect(await skep('up', spec, '--api', api)).toMatchObject({ code: 0 });
    const { magnet } = JSON.parse((await skep('share', file, '--json')).stdout);
    const search = async () => (await skep('torrent', 'search', 'honey')).stderr;
    await expect.poll(search, { timeout: 120_000, interval: 2_000 }).toContain("skep fetch 'MAGNET' -o DIR");
    expect(await skep('fetch', magnet, '-o', join(user.state, 'back'))).toMatchObject({ code: 0 });
    expect(readFileSync(join(user.state, 'back/honey.bin')).equals(readFileSync(file))).toBe(true);

    // As on AWS, this computer cannot reach the peer itself.
    const nodes: NodeView[] = JSON.parse((await skep('nodes', '--json')).stdout);
    const { address } = nodes.find(({ role }) => role === 'peer')!;
    await expect(once(connect(address!), 'connect')).rejects.toThrow('ECONNREFUSED');
    expect(await skep('down', '--yes')).toMatchObject({ code: 0 });
  });

  it('kills the leader of its deployed ring while a file spreads, twice, with no spare vCPU', async () => {
    const [spec, file] = [join(user.state, 'ring.yaml'), join(user.state, 'leader.yaml')];
    writeFileSync(spec, '{ name: ring, bootstrap: 2, peers: 2, upload: 100 KiB/s }');
    const scenario = {
      name: 'leader',
      content: [{ name: 'image.bin', bytes: '2 MiB' }],
      timeline: [{ at: '8s', fault: { kind: 'crash', nodes: 'leader' } }],
      expect: { downloads: { within: '5m' }, healed: { within: '7m' } },
    };
    writeFileSync(file, JSON.stringify(scenario));
    const deployed = await deploy([
      ...advised.map((arg) => arg.replace('cluster=false', 'cluster=true')),
      spec,
    ]);
    expect(deployed.code, deployed.stderr).toBe(0);
    const running = user.account.front.instances.all().filter(({ state }) => state === 'running');
    expect(running.reduce((sum, { launch }) => sum + vcpusOf(launch.instanceType), 0)).toBe(limits().vcpus);

    for (const turn of ['first', 'second']) {
      const out = join(user.state, turn);
      const flags = ['--cluster', 'ring', '--runner', 'aws', '--yes', '--out', out];
      const { code, stdout, stderr } = await skep('run', file, ...flags);
      expect(code, stderr + stdout).toBe(0);
      const record: RunRecord = JSON.parse(readFileSync(join(out, 'leader-1-aws/run.json'), 'utf8'));
      expect(record.metrics.downloadMedian).toBeGreaterThan(record.faults[0]!.atMs);
    }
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
