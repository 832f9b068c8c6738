/** Builds, faults and disks of programs on an emulated account (see README.md). The tests share a stack that declares no cluster. */
import { execFile, execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import {
  CreateRepositoryCommand,
  DeleteRepositoryCommand,
  DescribeRepositoriesCommand,
  ECRClient,
} from '@aws-sdk/client-ecr';
import { tagKeys } from '@skep/contract';
import { createNodeHost } from '@skep/host/node';
import { afterAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { clientOf, type EmulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import { establishedAccount } from '../../tools/aws-local/account/front/limits.ts';
import { expectFaultsToReachPrograms } from '../cli/fault-table.ts';
import { expectToPinItsTag } from '../cli/image-pins.ts';
import { expectImagesToRunUnchanged } from '../cli/image-table.ts';
import { expectToKeepVolumes } from '../cli/image-volumes.ts';
import { COUNTER, type DiskRunner, openProject, patiently } from '../cli/kept-data.ts';
import { rehearseRelease } from '../cli/releases.ts';
import { BASE_IMAGE } from '../containers/image.ts';
import { DeployedCluster } from './deployed-cluster.ts';
import { STEP_MS, useAccount } from './open-account.ts';
import { expectToRestoreVolumes } from './restores.ts';

const ownArchitecture = process.arch === 'arm64' ? 'arm64' : 'amd64';
/** Its command comes from the image, and needs a file that only the image has. */
const APP = `RUN echo '{"metrics": {"answer": 42}}' >/answer\nCMD while cat /answer; do sleep 1; done`;
const SLOW = 'RUN sleep 600';
const SCENARIO = {
  name: 'app',
  setup: 'echo "The nodes run on $SKEP_ARCH."',
  cluster: { groups: { app: { build: '.' } } },
  for: '3s',
  expect: { metrics: [{ metric: 'app.answer', atLeast: 42 }] },
};
const counter = { command: COUNTER, ready: { log: 'starts' }, minReady: '1s' };

const host = createNodeHost();
let user: EmulatedUser;
let stack: DeployedCluster;
let api: string;
let earlierBuilds: number;

const onAws = (args: string[]) => skep(...args, '--runner', 'aws');
/** The states of the builds that this test has started. */
const groupBuilds = () => user.account.front.builds.statuses().slice(earlierBuilds);
const volumes = () => user.account.front.volumes.all();

/** Writes a folder with a Dockerfile and a scenario, and returns the scenario's path. */
function writeProject(name: string, instructions: string): string {
  const folder = join(user.environment.HOME!, name);
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'Dockerfile'), `FROM ${BASE_IMAGE}\n${instructions}\n`);
  writeFileSync(join(folder, 'scenario.yaml'), JSON.stringify(SCENARIO));
  return join(folder, 'scenario.yaml');
}

const runArguments = (file: string) => ['run', file, '--out', join(user.state, 'runs')];

/** Uploads a folder as a user of REST would, and starts its build. Returns the pack's id. */
async function startBuild(name: string, instructions: string): Promise<string> {
  const archive = execFileSync('tar', ['czf', '-', '.'], {
    cwd: join(writeProject(name, instructions), '..'),
  });
  const pack = (await stack.api.storePack({ body: new Uint8Array(archive) })).Dockerfile!.id;
  expect(await stack.api.createBuild({ body: { pack } })).toMatchObject({ sha256: pack, state: 'building' });
  return pack;
}

const runner = (): DiskRunner => ({
  deploy: (...args) => skep('up', ...args, '--api', api),
  skep,
  image: BASE_IMAGE,
});

/** For a cluster beside the stack, which is deleted after the test. */
function ownCluster() {
  onTestFinished(async () => {
    expect(await skep('down', '--delete-disks', '--yes')).toMatchObject({ code: 0 });
    expect(volumes()).toEqual([]);
  }, STEP_MS);
  return openProject(runner());
}

const { start, skep, connect, disconnect } = useAccount(async (opened) => {
  user = opened;
  // The stack declares arm64, which need not be the architecture that really runs.
  const options = ['--set', 'architecture=arm64', '--set', 'cluster=false'];
  const { code, stderr } = await skep('aws', 'deploy', '--yes', ...user.settings, ...options);
  expect(code, stderr).toBe(0);
  stack = await DeployedCluster.of(user, host, 'Skep');
  api = await connect();
});
beforeEach(() => {
  earlierBuilds = user.account.front.builds.statuses().length;
});
afterAll(() => host.close());

describe('a group with build on AWS', { timeout: STEP_MS }, () => {
  it('is not built in a dry run', async () => {
    const { code, stderr } = await onAws([...runArguments(writeProject('app', APP)), '--dry-run']);
    expect(code, stderr).toBe(0);
    expect(groupBuilds()).toEqual([]);
  });

  it('shows the end of the log of a failed build, and launches no node', async () => {
    const before = user.account.front.instances.all();
    const { code, stderr } = await onAws(
      runArguments(writeProject('broken', 'RUN echo no $((6 * 7)) && false')),
    );
    expect(stderr).toMatch(/\| no 42\n.*could not build the image of app, so it has started no node/s);
    expect(code).not.toBe(0);
    expect(user.account.front.instances.all()).toEqual(before);
    expect(groupBuilds()).toEqual(['FAILED']);
  });

  it('is built for skep run, with the architecture that really runs, and not again for skep up', async () => {
    const file = writeProject('app', APP);
    const run = await onAws(runArguments(file));
    expect(run.code, run.stdout + run.stderr).toBe(0);
    expect(run.stderr).toContain(`The nodes run on ${ownArchitecture}.`);
    expect(run.stderr).toMatch(/2\/3 +RUN echo.*Built the image of app/s);
    expect([...user.account.front.permissions.callers].join()).toContain('GroupsRole');

    ownCluster();
    const up = await skep('up', file, '--api', api);
    expect(up.code, up.stdout + up.stderr).toBe(0);
    expect(up.stderr).toContain(`The nodes run on ${ownArchitecture}.`);
    expect(up.stderr).toMatch(/Reusing the image of app, which CodeBuild built .* at 20\d\d-.* --rebuild/);
    expect(groupBuilds()).toEqual(['SUCCEEDED']);
  });

  it('is built again with --rebuild, and runs the new image', async () => {
    const base = (answer: number) =>
      execFileSync('docker', ['build', '--quiet', '--tag', 'skep-test-team-base', '-'], {
        input: `FROM ${BASE_IMAGE}\nENV ANSWER=${answer}`,
      });
    const command = `CMD while echo "{\\"metrics\\": {\\"answer\\": $ANSWER}}"; do sleep 1; done`;
    const args = runArguments(writeProject('team', `FROM skep-test-team-base\n${command}`));
    base(1);
    expect(await onAws(args)).toMatchObject({ code: 1 });
    base(42);
    const { code, stdout, stderr } = await onAws([...args, '--rebuild']);
    expect(code, stdout + stderr).toBe(0);
  });

  it('runs images unchanged, and keeps them from the metadata service', () =>
    expectImagesToRunUnchanged(onAws, { IS_ON_AWS: '1' }));

  it('is built through REST, whose result a run takes', async () => {
    const params = { build: await startBuild('rest', APP) };
    const build = await stack.api.getBuild({ params, query: { wait: '5m' }, timeoutMs: STEP_MS });
    expect(await stack.api.createBuild({ body: { pack: build.sha256 } })).toEqual(build);
    const { lines, next } = await stack.api.getBuildLog({ params, query: {} });
    expect(lines.join('\n')).toContain('RUN echo');
    expect(await stack.api.getBuildLog({ params, query: { from: next } })).toMatchObject({ lines: [] });

    const scenario = JSON.stringify({ ...SCENARIO, setup: undefined });
    const { id } = await stack.api.createRun({
      body: { scenario, builds: { '.': { ...build, image: build.image! } } },
    });
    const run = await stack.api.getRun({ params: { run: id }, query: { wait: '5m' }, timeoutMs: STEP_MS });
    expect(run, run.problem).toMatchObject({ verdict: 'passed' });
  });

  it('stops its build on Ctrl-C', async () => {
    const { child, finished } = start(...runArguments(writeProject('slow', SLOW)), '--runner', 'aws');
    await expect.poll(groupBuilds, { timeout: STEP_MS }).toContain('IN_PROGRESS');
    child.kill('SIGINT');
    expect(await finished).toMatchObject({ code: 130 });
    await expect.poll(() => groupBuilds().at(-1), { timeout: 60_000 }).toBe('STOPPED');
  });

  it('has resets, faults on ports and custom faults', () => expectFaultsToReachPrograms(onAws));
});

describe('an EBS volume', { timeout: STEP_MS }, () => {
  it('keeps its data while a run rehearses a release, and ends with that run', async () => {
    const tags = new Set<string>();
    const listDisks = () => {
      for (const { request } of volumes()) tags.add(JSON.stringify(request));
      return volumes();
    };
    await rehearseRelease('build', { run: onAws, listDisks });
    // `reap` finds the volumes by this tag.
    expect([...tags]).toEqual(Array(2).fill(expect.stringContaining(tagKeys.endsWithRun)));
  });

  it('needs a usable key, and grows if EBS allows that', async () => {
    const { apply, node, run } = ownCluster();
    const { limits } = user.account.front.instances;
    onTestFinished(() => void Object.assign(limits, establishedAccount));
    const up = (disk: string) => apply({ app: { ...counter, disk } });
    const sizeGiB = async () => Math.round((await node('app-1'))!.program!.disk!.totalBytes / 2 ** 30);

    limits.deniesVolumeKey = true;
    expect(await up('1GiB')).toMatch(/EBS has discarded the new volume.*KMS key/);
    limits.deniesVolumeKey = false;
    expect([await up('1GiB'), await sizeGiB()]).toEqual([expect.stringMatching(/exit 0$/), 1]);
    expect([await up('3GiB'), await sizeGiB()]).toEqual([expect.stringMatching(/exit 0$/), 3]);
    limits.refusesGrowth = true;
    expect(await up('5GiB')).toMatch(/kept its old size.*RateExceeded.*exit 0$/s);
    expect([await sizeGiB(), (await node('app-1'))!.tags]).toEqual([3, { starts: 'xxx' }]);
    expect(await run('down')).toMatch(/app-1 \(vol-.*--yes/s);
  });

  it('has the VOLUMEs of its image', () => {
    ownCluster();
    return expectToKeepVolumes(runner());
  });

  it('has the data of a tag that moves', async () => {
    ownCluster();
    const ecr = new ECRClient(clientOf(user));
    const { repository } = await ecr.send(
      new CreateRepositoryCommand({ repositoryName: 'skep-groups/moving' }),
    );
    const { repositoryName } = repository!;
    onTestFinished(() =>
      ecr.send(new DeleteRepositoryCommand({ repositoryName, force: true })).then(() => {}),
    );
    const image = `${repository!.repositoryUri}:latest`;
    const local = image.replace(/^[^/]+/, new URL(user.environment.AWS_ENDPOINT_URL!).host);
    await expectToPinItsTag(runner(), image, () => {
      execFileSync('docker', ['tag', image, local]);
      return promisify(execFile)('docker', ['push', local]);
    });
  });

  it('returns with its node and its address, and is replaced only on request', async () => {
    const { apply, node, run } = ownCluster();
    const groups = { app: { ...counter, disk: '1GiB' } };
    const expectStarts = (starts: string) =>
      expect.poll(() => node('app-1'), patiently).toMatchObject({ health: 'healthy', tags: { starts } });
    async function remove(): Promise<void> {
      expect(await run('nodes', 'remove', 'app-1')).toMatch(/Its disk stays.*exit 0$/s);
      await expect.poll(() => run('status'), patiently).toContain('Unused disks: app-1');
    }

    expect(await apply(groups)).toMatch(/exit 0$/);
    const { address } = (await node('app-1'))!;
    await remove();
    expect(await apply(groups)).toMatch(/earlier disks, with the data: app-1 .*exit 0$/s);
    await expectStarts('xx');
    expect(await node('app-1')).toMatchObject({ address });

    expect(await run('nodes', 'redeploy', 'app-1', '--empty-disk', '--yes')).toMatch(/exit 0$/);
    await expectStarts('x');
    expect(volumes()).toHaveLength(1);

    await remove();
    user.account.front.volumes.delete(volumes()[0]!.volumeId);
    expect(await apply(groups)).toMatch(/disk of app-1 is lost.*--empty-disk.*exit [^0]$/s);
    expect(await run('nodes', 'redeploy', 'app-1', '--empty-disk', '--yes')).toMatch(/exit 0$/);
    await expectStarts('x');
  });

  it('returns from a snapshot, and leaves a failed zone', () => expectToRestoreVolumes(user, ownCluster()));
});

// This comes last, because it ends the shared stack.
describe('a destroy', { timeout: STEP_MS }, () => {
  it('stops a running build and deletes its repository, but keeps the user’s own repository', async () => {
    await disconnect();
    const ecr = new ECRClient(clientOf(user));
    await ecr.send(new CreateRepositoryCommand({ repositoryName: 'skep-groups/own' }));
    await startBuild('slow', SLOW);
    const { code, stderr } = await skep('aws', 'destroy', '--yes', '--discard-results');
    expect(code, stderr).toBe(0);
    expect(groupBuilds().at(-1)).toBe('STOPPED');
    const { repositories = [] } = await ecr.send(new DescribeRepositoriesCommand({}));
    const names = repositories.map(({ repositoryName }) => repositoryName!);
    expect(names.filter((name) => !name.startsWith('cdk-'))).toEqual(['skep-groups/own']);
  });
});
