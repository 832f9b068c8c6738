/**
 * Runs the part "ring" of `npm run aws:acceptance` (see README.md). While the script pauses, the other tests
 * use its stack, so they depend on their order. fake-tunnel.js replaces Session Manager.
 */

import { existsSync, globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { BEING_VERIFIED, ENDLESS_ORPHAN_MS, RunTestsAnswer, StandUpAnswer } from '@skep/contract';
import { createNodeHost } from '@skep/host/node';
import { type Finished, type Running, runCli, startCli } from 'skep/testing';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { type EmulatedUser, emulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import { runRumours } from '../cli/rumours.ts';
import { BASE_IMAGE } from '../containers/image.ts';
import { type Acceptance, startAcceptance } from './acceptance-script.ts';
import { DeployedCluster } from './deployed-cluster.ts';
import { endAtFirstFailure, STEP_MS } from './open-account.ts';

const STACK = 'Bees';
const SET_UP_MS = 600_000;
const SCENARIO = `name: small
cluster: { bootstrap: 1, peers: 2 }
network: { latency: 5ms }
content: [{ name: a.bin, bytes: 2 MiB, seeders: 1 }]
expect: { downloads: { within: 2m } }
`;

describe('a deployment (needs a Docker engine and tools/aws-local/install-emulators)', () => {
  const host = createNodeHost();
  let user: EmulatedUser;
  let cluster: DeployedCluster;
  const running: Pick<Running, 'child' | 'finished'>[] = [];
  let acceptance: Acceptance;

  endAtFirstFailure();
  beforeAll(async () => {
    user = await emulatedUser();
  }, SET_UP_MS);
  afterAll(async () => {
    for (const { child, finished } of running.splice(0)) {
      child.kill('SIGKILL');
      await finished;
    }
    await host.close();
    expect((await user?.stop()) ?? []).toEqual([]);
  }, SET_UP_MS);

  afterEach(() => {
    expect([...new Set(user.account.front.permissions.denials.splice(0))]).toEqual([]);
  });

  const skep = (...args: string[]): Promise<Finished> => runCli(args, user.state, user.environment);
  const runJson = async (...args: string[]) => {
    const { code, stdout, stderr } = await skep(...args, '--json');
    expect({ code, stderr }).toMatchObject({ code: 0 });
    return JSON.parse(stdout);
  };

  function startScript(...args: string[]): Acceptance {
    const started = startAcceptance(user, '--stack', STACK, ...args);
    running.push(started);
    return started;
  }

  it(
    'the acceptance run cleans up and reports if the account is not bootstrapped',
    async () => {
      const { finished, report } = startScript();
      const { code, stdout } = await finished;
      expect(stdout).toContain('npx cdk bootstrap aws://000000000000/eu-central-1');
      expect(report()).toMatch(/Deploy \| failed.*Destroy Bees, and look for leftovers \| passed/s);
      expect(report()).not.toContain('previous release');
      expect(code).toBe(1);
    },
    STEP_MS,
  );

  it(
    'deploy stops the CDK on Ctrl-C and reports the state of the stack',
    async () => {
      await user.bootstrap();
      // The command creates this log just before it starts the CDK.
      rmSync(join(user.state, 'deployments'), { recursive: true, force: true });
      const deploying = startCli(
        ['aws', 'deploy', '--stack', STACK, '--yes', ...user.settings],
        user.state,
        user.environment,
      );
      running.push(deploying);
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
    'the acceptance run deploys in a new region, extends, expires, replaces the leader, updates, and runs a study and a program',
    async () => {
      const { verification } = user.account.front.instances;
      verification.isPending = true;
      const via = user.account.front.internet.commandPrefix('home').join(' ');
      acceptance = startScript('--only', 'ring', '--pause', '--base-image', BASE_IMAGE, '--via', via);
      const { output, report } = acceptance;
      await acceptance.waitFor(() => verification.refusedLaunches > 0 && output().includes(BEING_VERIFIED));
      verification.isPending = false;
      await acceptance.untilPaused();
      expect(report(), output()).toMatch(
        /Extend the time to live \| passed.*Let it expire \| passed.*replaced leader \| passed.*rolling update \| passed.*Run a study \| passed.*with a topology \| passed.*find the file again \| passed/s,
      );
      expect(report(), report()).not.toContain('| failed |');
      expect(output()).toMatch(/^total +\$0\.\d+.*^== Deploy.*rehearsal +acceptance: passed/ms);
      expect(user.machines()).toEqual([]);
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

  describe('a cluster of the deploy function', () => {
    const spec = { name: 'hive', bootstrap: 1, index: 0, peers: 1 };
    const NODE_COUNT = spec.bootstrap + spec.peers;

    beforeAll(async () => {
      cluster = await DeployedCluster.of(user, host, STACK);
      const request = { action: 'stand-up', spec, waitMs: 600_000 };
      const answer = await cluster.invoke(cluster.outputs.DeployFunction!, request, StandUpAnswer);
      expect(answer).toMatchObject({ complete: true });
    }, STEP_MS);
    afterAll(async () => {
      for (const { name } of await cluster.api.listClusters({ query: {} }))
        await cluster.api.deleteCluster({ params: { cluster: name } });
      await cluster.until('the instances to end', async () => user.machines().length === 0);
    }, STEP_MS);

    it('has all nodes serving when the function returns, and they would outlive the control API', async () => {
      expect(await cluster.view()).toMatchObject({
        orphanMs: ENDLESS_ORPHAN_MS,
        nodes: Array(NODE_COUNT).fill({ state: 'serving' }),
      });
    });

    it('requires a token except for /healthz', async () => {
      const status = async (path: string) => (await fetch(`${user.controlUrl}${path}`)).status;
      expect(await status('/v1/clusters')).toBe(401);
      expect(await status('/healthz')).toBe(200);
    });

    it.each([
      ['slot.sh', 'echo $SKEP_SLOT'],
      ['slot.py', 'import os; print(os.environ["SKEP_SLOT"])'],
      ['slot.ts', 'console.log(process.env.SKEP_SLOT as string)'],
    ])(
      'runs the script %s on every node through the run-tests function',
      async (file, source) => {
        const request = { cluster: cluster.name, script: { file, source } };
        const answer = await cluster.invoke(cluster.outputs.RunTestsFunction!, request, RunTestsAnswer);
        expect(answer).toMatchObject({ ok: true });
        for (const { slot, checks } of answer.results) expect(checks[0]?.output).toBe(`${slot}\n`);
      },
      STEP_MS,
    );

    it('denies the call of a function that has lost one permission', async () => {
      const name = cluster.outputs.RunTestsFunction!;
      const runTests = () => cluster.invoke(name, { cluster: cluster.name }, RunTestsAnswer);
      await expect(cluster.withoutPermission(name, 'dynamodb:PutItem', runTests)).rejects.toThrow();
      const denials = user.account.front.permissions.denials.splice(0);
      expect(denials[0]).toMatch(/RunTestsRole.* may not dynamodb:PutItem on .*"order\/"/);
    });

    it(
      'terminates and replaces the instance of a peer whose agent crashed',
      async () => {
        const peer = (await cluster.node('peer-1'))!;
        const instance = cluster.instanceOf(peer)!;
        await cluster.crashAgent(instance);
        await cluster.replacement(peer);
        expect(user.account.front.instances.get(instance.instanceId)).toMatchObject({
          state: 'terminated',
          reason: { code: 'Client.InstanceInitiatedShutdown' },
        });
      },
      STEP_MS,
    );

    it(
      'keeps its nodes, and run collects a study, after both the command and the control API’s instance have died',
      async () => {
        const ofCluster = user.machines();
        const { child } = await startRun(SCENARIO, '--repeats', '2');
        const first = user.machines();
        child.kill('SIGKILL');
        await expect
          .poll(() => user.machines().some((id) => !first.includes(id)), { timeout: STEP_MS })
          .toBe(true);
        const control = user.controlInstance()!;
        await cluster.cutPower(control);
        await cluster.until('the instance to end', async () => user.controlInstance() !== control);

        const folder = join(user.state, 'runs/small-study-aws');
        const { code, stdout, stderr } = await skep('run', folder, '--stack', STACK);
        expect(code, stdout + stderr).toBe(0);
        expect(stderr.match(/run \d began again/g)).toEqual(['run 2 began again']);
        const read = (file: string) => readFileSync(join(folder, file), 'utf8');
        expect(read('runs.csv').match(/,aws,passed,/g)).toHaveLength(2);
        expect(read('runs/0001-small-seed-1/samples.ndjson')).toContain('"haveBytes":2097152');
        await cluster.until('the new control API to see all nodes serving', async () => {
          const nodes = await cluster.nodes();
          return nodes.length === NODE_COUNT && nodes.every(({ state }) => state === 'serving');
        });
        expect(user.machines()).toEqual(ofCluster);
      },
      STEP_MS,
    );
  });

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
    'hunt shows its limit, runs side by side, and leaves neither instances nor results',
    async () => {
      const file = join(user.state, 'idle.yaml');
      const hunt = { nodes: 'app', longest: '2s', faults: ['pause'] };
      writeFileSync(
        file,
        JSON.stringify({
          name: 'idle',
          cluster: { groups: { app: { command: 'sleep 999' } } },
          hunt,
          recovery: '2s',
        }),
      );
      const place = ['--runner', 'aws', '--stack', STACK, '--out', join(user.state, 'hunts')];
      const { code, stdout, stderr } = await skep('hunt', file, ...place, '--runs', '3', '--jobs', '2');
      expect(code, stdout + stderr).toBe(0);
      expect(stderr).toMatch(/at most 10 instance-hours\. That would cost about \$\d/);
      expect(stderr).not.toContain('still has study');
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
      expect(user.controlInstance()).toBeUndefined();
      expect(await cluster.resources()).toEqual([]);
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

  it('has created the role of Auto Scaling before the image build, and has kept it', async () => {
    const services = ['autoscaling.amazonaws.com'];
    expect(await user.serviceLinkedRoles()).toEqual({ now: services, atBuilds: [services] });
  });

  it('has judged calls of each function, of the control API and of the nodes', () => {
    const callers = [...user.account.front.permissions.callers].join();
    const functions = ['Build', 'Deploy', 'RunTests', 'Teardown', 'Watchdog', 'Reap', 'Lifecycle'];
    for (const name of [...functions, 'ControlPlane', 'Fleet', 'Groups'])
      expect(callers).toContain(`${name}Role`);
  });
});
