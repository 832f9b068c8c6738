/** Builds the images of groups in an emulated account (see README.md), and runs the examples that every runner passes. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CreateRepositoryCommand, DescribeRepositoriesCommand, ECRClient } from '@aws-sdk/client-ecr';
import { createNodeHost } from '@skep/host/node';
import { runCli, startCli } from 'skep/testing';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { clientOf, type EmulatedUser, emulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import { expectFaultsToReachPrograms } from '../cli/fault-table.ts';
import { expectImagesToRunUnchanged } from '../cli/image-table.ts';
import { expectSlowStoreNotToFail } from '../cli/planted-store.ts';
import { runGossipsub, runRedis } from '../cli/portable-examples.ts';
import { BASE_IMAGE } from '../containers/image.ts';
import { DeployedCluster } from './deployed-cluster.ts';

const STEP_MS = 600_000;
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

const host = createNodeHost();
let user: EmulatedUser;
let stack: DeployedCluster;

const skep = (...args: string[]) => runCli(args, user.state, user.environment);
const onAws = (args: string[]) => skep(...args, '--runner', 'aws');
const groupBuilds = () => user.account.front.builds.statuses().slice(1);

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

beforeAll(async () => {
  user = await emulatedUser();
  await user.bootstrap();
  // The stack declares arm64, which need not be the architecture that really runs.
  const context = [...user.settings.filter((each) => each !== '--set'), 'architecture=arm64'];
  const options = [...context, 'cluster=false'].flatMap((each) => ['--set', each]);
  const { code, stderr } = await skep('aws', 'deploy', '--yes', ...options);
  expect(code, stderr).toBe(0);
  stack = await DeployedCluster.of(user, host, 'Skep');
}, 2 * STEP_MS);
afterEach(() => expect(user.account.front.permissions.denials.splice(0)).toEqual([]));
afterAll(async () => {
  await host.close();
  expect((await user?.stop()) ?? []).toEqual([]);
}, STEP_MS);

describe('a group with build on AWS', { timeout: STEP_MS }, () => {
  it('is not built in a dry run', async () => {
    const { code, stderr } = await onAws([...runArguments(writeProject('app', APP)), '--dry-run']);
    expect(code, stderr).toBe(0);
    expect(groupBuilds()).toEqual([]);
  });

  it('shows the end of the log of a failed build, and launches no node', async () => {
    const { code, stderr } = await onAws(
      runArguments(writeProject('broken', 'RUN echo no $((6 * 7)) && false')),
    );
    expect(stderr).toMatch(/\| no 42\n.*could not build the image of app, so it has started no node/s);
    expect(code).not.toBe(0);
    expect(user.account.front.instances.all()).toEqual([user.controlInstance()]);
  });

  it('is built for skep run, with the architecture that really runs', async () => {
    const { code, stdout, stderr } = await onAws(runArguments(writeProject('app', APP)));
    expect(code, stdout + stderr).toBe(0);
    expect(stderr).toContain(`The nodes run on ${ownArchitecture}.`);
    expect(stderr).toMatch(/2\/3 +RUN echo.*Built the image of app/s);
    expect(groupBuilds()).toEqual(['FAILED', 'SUCCEEDED']);
    expect([...user.account.front.permissions.callers].join()).toContain('GroupsRole');
  });

  it('is not built again for skep up', async () => {
    const tunnel = startCli(['aws', 'connect', '--json'], user.state, user.environment);
    onTestFinished(async () => {
      tunnel.child.kill('SIGINT');
      await tunnel.finished;
    });
    const { api } = JSON.parse(await tunnel.line());
    const { code, stdout, stderr } = await skep('up', writeProject('app', APP), '--api', api);
    expect(code, stdout + stderr).toBe(0);
    expect(stderr).toContain(`The nodes run on ${ownArchitecture}.`);
    expect(groupBuilds()).toEqual(['FAILED', 'SUCCEEDED']);
    expect(stderr).toMatch(/Reusing the image of app, which CodeBuild built .* at 20\d\d-.* --rebuild/);
    expect(await skep('down', '--delete-disks', '--yes', '-c', 'app', '--api', api)).toMatchObject({
      code: 0,
    });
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
    const args = [...runArguments(writeProject('slow', SLOW)), '--runner', 'aws'];
    const { child, finished } = startCli(args, user.state, user.environment);
    await expect.poll(groupBuilds, { timeout: STEP_MS }).toContain('IN_PROGRESS');
    child.kill('SIGINT');
    expect(await finished).toMatchObject({ code: 130 });
    await expect.poll(() => groupBuilds().at(-1), { timeout: 60_000 }).toBe('STOPPED');
  });

  it('runs the Redis example', () => runRedis(onAws, { builds: true }));

  it('has resets, faults on ports and custom faults', () => expectFaultsToReachPrograms(onAws));

  it('does not blame a slow store', () => expectSlowStoreNotToFail(onAws));

  it('runs the gossipsub example with its topology', () => runGossipsub(onAws));

  it('loses its running build and its repository in a destroy, which keeps the user’s own repository', async () => {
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
