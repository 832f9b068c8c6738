/**
 * Runs `skep aws deploy`, `demo --runner aws`, `run --runner aws`, `connect`, `test`, `build` and `destroy`
 * against an emulated account. fake-tunnel.js replaces Session Manager.
 */
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Finished, type Running, runCli, startCli } from 'skep/testing';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type EmulatedUser, emulatedUser } from './emulated-user.ts';

const STACK = 'Bees';
const SET_UP_MS = 600_000;
const STEP_MS = 600_000;
const SCENARIO = `name: small
cluster: { bootstrap: 1, peers: 2 }
network: { latency: 5ms }
content: [{ name: a.bin, bytes: 2 MiB, seeders: 1 }]
expect: { downloads: { within: 2m } }
`;

describe('the AWS commands (need a Docker engine and test/aws/install-emulators)', () => {
  let user: EmulatedUser;
  const running: Running[] = [];

  beforeAll(async () => {
    user = await emulatedUser();
  }, SET_UP_MS);
  afterAll(async () => {
    for (const { child, finished } of running.splice(0)) {
      child.kill('SIGKILL');
      await finished;
    }
    expect((await user?.stop()) ?? []).toEqual([]);
  }, SET_UP_MS);

  const skep = (...args: string[]): Promise<Finished> => runCli(args, user.state, user.environment);
  const runJson = async (...args: string[]) => {
    const { code, stdout, stderr } = await skep(...args, '--json');
    expect({ code, stderr }).toMatchObject({ code: 0 });
    return JSON.parse(stdout);
  };

  it(
    'deploy requires a bootstrapped account and a confirmation',
    async () => {
      const early = await skep('aws', 'deploy', '--stack', STACK, '--yes', ...user.context);
      expect(early).toMatchObject({
        code: 5,
        stderr: expect.stringMatching(/npx cdk bootstrap aws:\/\/000000000000\/eu-central-1/),
      });
      const unconfirmed = await skep('aws', 'deploy', '--stack', STACK, ...user.context);
      expect(unconfirmed).toMatchObject({ code: 2, stderr: expect.stringMatching(/Use --yes/) });
    },
    STEP_MS,
  );

  it(
    'deploy stops the CDK on Ctrl-C and reports the state of the stack',
    async () => {
      const deploying = startCli(
        ['aws', 'deploy', '--stack', STACK, '--yes', ...user.context],
        user.state,
        user.environment,
      );
      running.push(deploying);
      // The command recreates this log when it starts the CDK.
      rmSync(join(user.state, 'deployments'), { recursive: true, force: true });
      const log = join(user.state, 'deployments', `${STACK}.log`);
      await expect.poll(() => existsSync(log), { timeout: 60_000 }).toBe(true);
      deploying.child.kill('SIGINT');
      const { code, stderr } = await deploying.finished;
      expect({ code, stderr }).toMatchObject({
        code: 130,
        stderr: expect.stringMatching(/Stopped before CloudFormation/),
      });
    },
    STEP_MS,
  );

  it(
    'deploy shows the cost, then creates a stack without a cluster',
    async () => {
      await user.bootstrap();
      const { code, stdout, stderr } = await skep(
        ...['aws', 'deploy', '--stack', STACK, '--yes', '--json', '--ttl', '2h', ...user.context],
        ...['--context', 'cluster=false'],
      );
      expect({ code, stderr }).toMatchObject({
        code: 0,
        stderr: expect.stringMatching(/^total +\$0\.\d+/m),
      });
      const deployed = JSON.parse(stdout);
      expect(deployed).toMatchObject({
        stack: STACK,
        region: 'eu-central-1',
        outputs: { BuildFunction: expect.any(String), SourceHash: expect.any(String) },
      });
      expect(Date.parse(deployed.expiresAt)).toBeGreaterThan(Date.now());
    },
    STEP_MS,
  );

  it(
    'demo runs on instances and terminates them afterwards',
    async () => {
      const report = await runJson('demo', '--runner', 'aws', '--stack', STACK, '--exit', '--peers', '3');
      expect(report).toMatchObject({ nodes: 9, search: { answeredBy: 'index-1@2' }, ok: true });
      expect(report.downloads.map(({ sha256Ok }: { sha256Ok: boolean }) => sha256Ok)).toEqual([
        true,
        true,
        true,
      ]);
      expect(Object.keys(report.healing).sort()).toEqual([
        'detectedMs',
        'electedMs',
        'firstLookupMs',
        'redeployedMs',
      ]);
      expect(user.machines()).toEqual([]);
    },
    STEP_MS,
  );

  /** Starts `skep run`, and waits until the run's three instances exist. */
  async function startRun(text: string, ...args: string[]): Promise<Running> {
    const file = join(user.state, 'scenario.yaml');
    const before = user.machines().length;
    writeFileSync(file, text);
    const run = startCli(
      ['run', file, '--runner', 'aws', '--stack', STACK, '--out', user.state, ...args],
      user.state,
      user.environment,
    );
    running.push(run);
    await Promise.race([
      expect.poll(() => user.machines().length, { timeout: STEP_MS }).toBe(before + 3),
      run.finished.then(({ stderr }) => expect.fail(stderr)),
    ]);
    return run;
  }

  it(
    'run collects a study after both the command and the control API’s instance have died',
    async () => {
      const { child } = await startRun(SCENARIO, '--repeats', '2');
      const first = user.machines();
      child.kill('SIGKILL');
      await expect
        .poll(() => user.machines().some((id) => !first.includes(id)), { timeout: STEP_MS })
        .toBe(true);
      await user.terminateControlApi();

      const folder = join(user.state, 'small-study-aws');
      const { code, stdout, stderr } = await skep('run', folder, '--stack', STACK);
      expect(code, stdout + stderr).toBe(0);
      expect(stderr.match(/run \d began again/g)).toEqual(['run 2 began again']);
      const read = (file: string) => readFileSync(join(folder, file), 'utf8');
      expect(read('runs.csv').match(/,aws,passed,/g)).toHaveLength(2);
      expect(read('runs/0001-small-seed-1/samples.ndjson')).toContain('"haveBytes":2097152');
      expect(user.machines()).toEqual([]);
    },
    STEP_MS,
  );

  it(
    'run terminates its instances on Ctrl-C',
    async () => {
      const { child, finished } = await startRun(`${SCENARIO}for: 4m`);
      child.kill('SIGINT');
      expect(await finished).toMatchObject({ code: 130, stderr: expect.stringContaining('Cancelled.') });
      expect(user.machines()).toEqual([]);
    },
    STEP_MS,
  );

  it(
    'connect, test and build work on the deployed stack',
    async () => {
      const connected = startCli(
        ['aws', 'connect', '--stack', STACK, '--json'],
        user.state,
        user.environment,
      );
      running.push(connected);
      const { api } = JSON.parse(await connected.line());
      await user.createCluster(api, { name: 'bees', bootstrap: 1, peers: 1 });
      const status = await runJson('status');
      expect(status.clusters).toMatchObject([
        { name: 'bees', nodes: [{ state: 'serving' }, { state: 'serving' }] },
      ]);
      const tested = await runJson('test', '--stack', STACK, '--cluster', 'bees');
      expect(tested.results.map(({ slot }: { slot: string }) => slot)).toEqual(['bootstrap-1', 'peer-1']);
      expect(await runJson('aws', 'build', '--stack', STACK, '--wait')).toMatchObject({
        state: 'built',
        image: expect.stringMatching(/@sha256:[0-9a-f]{64}$/),
      });
      connected.child.kill('SIGINT');
      expect((await connected.finished).code).toBe(0);
    },
    STEP_MS,
  );

  it(
    'destroy removes the stack, its cluster and a study in progress, and finds no leftovers',
    async () => {
      (await startRun(`${SCENARIO}for: 4m`, '--repeats', '2')).child.kill('SIGKILL');
      expect(await runJson('aws', 'destroy', '--stack', STACK, '--yes')).toMatchObject({
        stack: STACK,
        left: [],
      });
      expect(user.machines()).toEqual([]);
      expect(existsSync(join(user.state, 'deployments', `${STACK}.json`))).toBe(false);
      expect(await skep('aws', 'destroy', '--stack', STACK, '--yes')).toMatchObject({ code: 3 });
    },
    STEP_MS,
  );
});
