/** A stack of the real previous release gets this version, on an emulated account (see README.md). The tests share that stack. */
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { version } from '@skep/host/version';
import { expect, it, vi } from 'vitest';
import type { EmulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import { PREVIOUS, PREVIOUS_VERSION, runRelease } from '../compatibility/releases.ts';
import {
  expectProgramsToOutlastUpgrades,
  expectSuccess,
  startOldEtcd,
} from '../compatibility/upgrade-journey.ts';
import { STEP_MS, useAccount } from './open-account.ts';
import { etcdImage } from './redis-image.ts';
import { SourceCopy } from './source-copy.ts';

vi.setConfig({ testTimeout: STEP_MS });

let user: EmulatedUser;
const { skep, deploy, connect } = useAccount((opened) => {
  user = opened;
});

const skepOld = (...args: string[]) => runRelease(PREVIOUS, args, user.state, user.environment);

async function deployOld(spec: string, ...options: string[]) {
  const finished = await skepOld('aws', 'deploy', spec, '--yes', ...user.settings, ...options);
  if (finished.code === 0) await connect();
  return finished;
}

const oldRunner = () => ({ skep, skepOld, deploy, deployOld, image: etcdImage() });

it('an upgrade whose control API crashes leaves the old release, and restarts no program', async () => {
  const { spec, inspect } = await startOldEtcd(oldRunner());
  const before = [await inspect(skepOld), user.machines()];
  const source = new SourceCopy(user);
  source.runAtStart('control-api', "throw new Error('The control API is broken.');");
  source.shortenInvocations(135_000);

  const failed = await source.skep('aws', 'deploy', spec, '--yes', ...user.settings);
  expect(failed).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/The control API does not answer.*has rolled the stack back/s),
  });
  await connect();
  expect([await inspect(skepOld), user.machines()]).toEqual(before);
  expect(JSON.parse((await skep('status', '--json')).stdout).version).toBe(PREVIOUS_VERSION);
});

it('etcd keeps its processes and its keys through an upgrade, the way back and another upgrade', async () => {
  let specPath = '';
  await expectProgramsToOutlastUpgrades({
    ...oldRunner(),
    async upgrade(spec) {
      specPath = spec;
      const machines = user.machines();
      const finished = await deploy(spec, '--yes');
      expect(expectSuccess(finished)).toMatch(
        new RegExp(
          `upgrade +Skep from ${PREVIOUS_VERSION} .*No node needs a change.*programs keep running.*: db-1, db-2, db-3`,
          's',
        ),
      );
      expect(user.machines()).toEqual(machines);
      return finished;
    },
    goBack: (spec) => deployOld(spec, '--set', `downgradeFrom=${version}`),
    killMachine: ({ machine }) => user.account.front.instances.terminate([machine!], true),
  });

  // The root service of an old instance pulls an image only with a valid grant of the new control API.
  const machines = user.machines();
  appendFileSync(join(specPath, '../db/Dockerfile'), 'ENV RELEASE=second\n');
  expect(expectSuccess(await deploy(specPath, '--yes'))).toMatch(/restart +db-1, db-2, db-3 /);
  expect((await skep('exec', 'db-1', 'echo $RELEASE')).stdout).toBe('second\n');
  expect(user.machines()).toEqual(machines);
});
