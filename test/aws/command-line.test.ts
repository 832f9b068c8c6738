/**
 * Runs `npm run aws:acceptance` against an emulated account. While the script pauses, the other tests use its
 * stack for `demo --runner aws`, `run --runner aws` and `build`. fake-tunnel.js replaces Session Manager.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { BEING_VERIFIED } from '@skep/contract';
import { type Finished, type Running, runCli, startCli } from 'skep/testing';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { runRumours } from '../cli/rumours.ts';
import { type EmulatedUser, emulatedUser } from './emulated-user.ts';

const STACK = 'Bees';
const ACCEPTANCE = join(import.meta.dirname, '../../tools/aws-acceptance/main.ts');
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
  const running: Pick<Running, 'child' | 'finished'>[] = [];
  let acceptance: ReturnType<typeof startAcceptance>;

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

  /** The script works in the state directory, so its report and its folder `runs` are there. */
  function startAcceptance(...args: string[]) {
    mkdirSync(user.state, { recursive: true });
    // The price table lacks the default type for x86_64.
    const options = ['--stack', STACK, '--yes', '--instance-type', 't3.small', ...user.context, ...args];
    const child = spawn(process.execPath, [ACCEPTANCE, ...options], {
      cwd: user.state,
      env: { ...process.env, ...user.environment },
    });
    let stdout = '';
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (text) => {
        stdout += text;
      });
    }
    const finished = once(child, 'close').then(([code]) => ({ code, stdout, stderr: '' }));
    running.push({ child, finished });
    const report = () => readFileSync(join(user.state, 'aws-acceptance.md'), 'utf8');
    return { child, finished, report, output: () => stdout };
  }

  it(
    'the acceptance run cleans up and reports if the account is not bootstrapped',
    async () => {
      const { finished, report } = startAcceptance();
      const { code, stdout } = await finished;
      expect(stdout).toContain('npx cdk bootstrap aws://000000000000/eu-central-1');
      expect(report()).toMatch(/Deploy \| failed.*Destroy, and look for leftovers \| passed/s);
      expect(code).toBe(1);
    },
    STEP_MS,
  );

  it(
    'deploy stops the CDK on Ctrl-C and reports the state of the stack',
    async () => {
      await user.bootstrap();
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
    'the acceptance run deploys in a new region, extends, expires, replaces the leader and runs a study',
    async () => {
      const { verification } = user;
      verification.isPending = true;
      acceptance = startAcceptance('--pause');
      const { finished, output, report } = acceptance;
      const isWaiting = () => verification.refusedLaunches > 0 && output().includes(BEING_VERIFIED);
      await Promise.race([finished, expect.poll(isWaiting, { timeout: STEP_MS }).toBe(true)]);
      verification.isPending = false;
      await Promise.race([
        finished,
        expect.poll(() => output().includes('Press Enter'), { timeout: 2 * STEP_MS }).toBe(true),
      ]);
      expect(report(), output()).toMatch(
        /Extend the time to live \| passed.*Let it expire \| passed.*Run a study \| passed/s,
      );
      expect(report(), report()).not.toContain('| failed |');
      expect(output()).toMatch(/^total +\$0\.\d+.*^== Deploy.*rehearsal +acceptance: passed/ms);
      expect(user.machines()).toEqual([]);
    },
    2 * STEP_MS,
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
      ['run', file, '--runner', 'aws', '--stack', STACK, '--out', join(user.state, 'runs'), ...args],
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

      const folder = join(user.state, 'runs/small-study-aws');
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
    'run sends the files of the Python example to its instances',
    async () => {
      await runRumours(join(user.state, 'rumours'), (args) =>
        skep(...args, '--runner', 'aws', '--stack', STACK),
      );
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
    'build finds the image of the deployed stack',
    async () => {
      expect(await runJson('aws', 'build', '--stack', STACK, '--wait')).toMatchObject({
        state: 'built',
        image: expect.stringMatching(/@sha256:[0-9a-f]{64}$/),
      });
    },
    STEP_MS,
  );

  it(
    'the acceptance run saves missing results, destroys the stack with a study in progress, and finds no leftovers',
    async () => {
      (await startRun(`${SCENARIO}for: 4m`, '--repeats', '2')).child.kill('SIGKILL');
      rmSync(join(user.state, 'runs/small-study-aws'), { recursive: true });
      acceptance.child.stdin.write('\n');
      const { code, stdout } = await acceptance.finished;
      expect(code, stdout).toBe(0);
      expect(acceptance.report()).toContain(`Destroyed ${STACK}`);
      expect(user.machines()).toEqual([]);
      const saved = globSync(`runs/${STACK}/results/*/runs/*/samples.ndjson`, { cwd: user.state });
      expect(saved.map((path) => path.split('/').at(-2)).sort()).toEqual([
        // Its test has put its results into another folder, so they count as missing too.
        '0001-rumours-seed-1',
        '0001-small-seed-1',
        '0002-small-seed-2',
      ]);
      expect(await skep('aws', 'destroy', '--stack', STACK, '--yes')).toMatchObject({ code: 3 });
      expect(existsSync(join(user.state, 'deployments', `${STACK}.json`))).toBe(false);
    },
    STEP_MS,
  );
});
