/**
 * Runs `skep deploy`, `demo --runner aws`, `connect`, `test`, `build` and `destroy` against an emulated
 * account. fake-tunnel.js replaces Session Manager.
 */
import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type Finished, type Running, runCli, startCli } from 'skep/testing';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { hasEngine } from '../containers/image.ts';
import { type EmulatedUser, emulatedUser } from './emulated-user.ts';
import { hasMiniStack } from './ministack.ts';

const isRequired = process.env.SKEP_TEST_ALL === '1';
const stack = 'Bees';
const setUpMs = 600_000;
const stepMs = 600_000;

describe.skipIf(!isRequired && !(hasEngine() && hasMiniStack()))(
  'the AWS commands (need a Docker engine and test/aws/install-emulators)',
  () => {
    let user: EmulatedUser;
    const running: Running[] = [];

    beforeAll(async () => {
      user = await emulatedUser();
    }, setUpMs);
    afterAll(async () => {
      for (const { child, finished } of running.splice(0)) {
        child.kill('SIGKILL');
        await finished;
      }
      expect((await user?.stop()) ?? []).toEqual([]);
    }, setUpMs);

    const skep = (...args: string[]): Promise<Finished> => runCli(args, user.state, user.environment);
    const runJson = async (...args: string[]) => {
      const { code, stdout, stderr } = await skep(...args, '--json');
      expect({ code, stderr }).toMatchObject({ code: 0 });
      return JSON.parse(stdout);
    };

    it(
      'deploy requires a bootstrapped account and a confirmation',
      async () => {
        const early = await skep('deploy', '--stack', stack, '--yes', ...user.context);
        expect(early).toMatchObject({
          code: 5,
          stderr: expect.stringMatching(/npx cdk bootstrap aws:\/\/000000000000\/eu-central-1/),
        });
        const unconfirmed = await skep('deploy', '--stack', stack, ...user.context);
        expect(unconfirmed).toMatchObject({ code: 2, stderr: expect.stringMatching(/Use --yes/) });
      },
      stepMs,
    );

    it(
      'deploy stops the CDK on Ctrl-C and reports the state of the stack',
      async () => {
        const deploying = startCli(
          ['deploy', '--stack', stack, '--yes', ...user.context],
          user.state,
          user.environment,
        );
        running.push(deploying);
        // The command recreates this log when it starts the CDK.
        rmSync(join(user.state, 'deployments'), { recursive: true, force: true });
        const log = join(user.state, 'deployments', `${stack}.log`);
        await expect.poll(() => existsSync(log), { timeout: 60_000 }).toBe(true);
        deploying.child.kill('SIGINT');
        const { code, stderr } = await deploying.finished;
        expect({ code, stderr }).toMatchObject({
          code: 130,
          stderr: expect.stringMatching(/Stopped before CloudFormation/),
        });
      },
      stepMs,
    );

    it(
      'deploy shows the cost, then creates a stack without a cluster',
      async () => {
        await user.bootstrap();
        const { code, stdout, stderr } = await skep(
          ...['deploy', '--stack', stack, '--yes', '--json', '--ttl', '2h', ...user.context],
          ...['--context', 'cluster=false'],
        );
        expect({ code, stderr }).toMatchObject({
          code: 0,
          stderr: expect.stringMatching(/^total +\$0\.\d+/m),
        });
        const deployed = JSON.parse(stdout);
        expect(deployed).toMatchObject({
          stack,
          region: 'eu-central-1',
          outputs: { BuildFunction: expect.any(String), SourceHash: expect.any(String) },
        });
        expect(Date.parse(deployed.expiresAt)).toBeGreaterThan(Date.now());
      },
      stepMs,
    );

    it(
      'demo runs on instances and terminates them afterwards',
      async () => {
        const report = await runJson('demo', '--runner', 'aws', '--stack', stack, '--exit', '--peers', '3');
        expect(report).toMatchObject({ nodes: 7, ok: true });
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
      stepMs,
    );

    it(
      'connect, test and build work on the deployed stack',
      async () => {
        const connected = startCli(['connect', '--stack', stack, '--json'], user.state, user.environment);
        running.push(connected);
        const { api } = JSON.parse(await connected.line());
        await user.createCluster(api, { name: 'bees', bootstrap: 1, peers: 1 });
        const status = await runJson('status');
        expect(status.clusters).toMatchObject([
          { name: 'bees', nodes: [{ state: 'serving' }, { state: 'serving' }] },
        ]);
        const tested = await runJson('test', '--stack', stack, '--cluster', 'bees');
        expect(tested.results.map(({ slot }: { slot: string }) => slot)).toEqual(['bootstrap-1', 'peer-1']);
        expect(await runJson('build', '--stack', stack, '--wait')).toMatchObject({
          state: 'built',
          image: expect.stringMatching(/@sha256:[0-9a-f]{64}$/),
        });
        connected.child.kill('SIGINT');
        expect((await connected.finished).code).toBe(0);
      },
      stepMs,
    );

    it(
      'destroy removes the stack and its cluster and finds no leftovers',
      async () => {
        expect(await runJson('destroy', '--stack', stack, '--yes')).toMatchObject({ stack, left: [] });
        expect(user.machines()).toEqual([]);
        expect(existsSync(join(user.state, 'deployments', `${stack}.json`))).toBe(false);
        expect(await skep('destroy', '--stack', stack, '--yes')).toMatchObject({ code: 3 });
      },
      stepMs,
    );
  },
);
