/**
 * Runs the launcher compliance suite on `AwsLauncher`, with the real `deploy` and `teardown` functions and
 * moto.
 */
import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { describeLauncher } from '@skep/control-api/launcher-compliance';
import { AwsLauncher } from '@skep/control-api/launchers/aws';
import { createNodeHost } from '@skep/host/node';
import { afterAll, beforeAll, describe } from 'vitest';
import { type MotoAccount, MotoDeployment, startMotoAccount } from './deployment-on-moto.ts';

const TIMEOUT_MS = 60_000;
const { clock } = createNodeHost();
const compute = {
  hash: (algorithm: string, bytes: Uint8Array) =>
    new Uint8Array(createHash(algorithm).update(bytes).digest()),
};

describe('on moto', { timeout: 120_000 }, () => {
  let account: MotoAccount;
  let deployments = 0;
  beforeAll(async () => {
    account = await startMotoAccount();
  }, TIMEOUT_MS);
  afterAll(() => account.stop());

  describeLauncher('AwsLauncher', async () => {
    deployments += 1;
    const deployment = await MotoDeployment.start(account, `bees-${deployments}`);
    const make = () =>
      new AwsLauncher(
        { clock, lambda: deployment.lambda, sqs: account.sqs },
        {
          deployFunction: 'deploy',
          teardownFunction: 'teardown',
          eventsQueue: deployment.eventsQueue,
          subnets: account.subnets,
        },
      );
    let launcher = make();
    return {
      launcher,
      compute,
      boots: false,
      restart() {
        launcher.close();
        launcher = make();
        return launcher;
      },
      behaving(request, behaviour) {
        // Other behaviours need no setup: an instance cannot refuse to be terminated.
        if (behaviour === 'exits') deployment.exitingImmediately.add(request.machine.token);
        return request;
      },
      async isRunning(machine) {
        const instances = await deployment.instancesOf(machine);
        return instances.some(({ State }) => State?.Name === 'running');
      },
      async until(condition) {
        const deadlineMs = performance.now() + TIMEOUT_MS;
        while (!(await condition())) {
          if (performance.now() > deadlineMs) throw new Error(`timed out after ${TIMEOUT_MS} ms`);
          await sleep(20);
        }
      },
      async close() {
        launcher.close();
        await deployment.stop();
      },
    };
  });
});
