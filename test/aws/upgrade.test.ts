/** A stack of the real 0cddb55c gets this version, on an emulated account (see README.md). The tests share that stack. */
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import type { EmulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import { FORMAT_2, runRelease } from '../compatibility/releases.ts';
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
const { skep, deploy, cdkDeploy, connect } = useAccount((opened) => {
  user = opened;
});

const skepOld = (...args: string[]) => runRelease(FORMAT_2, args, user.state, user.environment);

async function deployOld(spec: string) {
  const finished = await skepOld('aws', 'deploy', spec, '--yes', ...user.settings);
  if (finished.code === 0) await connect();
  return finished;
}

const oldRunner = () => ({ skep, skepOld, deploy, deployOld, image: etcdImage() });

it('a refused upgrade, and one whose control API crashes, leave the old release and restart no program', async () => {
  const { spec, writeSpec, inspect } = await startOldEtcd(oldRunner());
  const before = [await inspect(skepOld), user.machines()];
  const { instanceId } = user.controlInstance()!;
  writeSpec({ preStop: 'true' });
  expect(await deploy(spec, '--yes')).toMatchObject({
    code: 5,
    stderr: expect.stringContaining('Deploy twice'),
  });
  await expect(cdkDeploy(`spec=${spec}`)).rejects.toThrow('Deploy twice');
  expect(user.controlInstance()!.instanceId).toBe(instanceId);

  writeSpec();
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
  expect(JSON.parse((await skep('status', '--json')).stdout).version).toBe('0.1.0');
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
        /upgrade +Skep from 0\.1\.0 .*No node needs a change.*programs keep running.*: db-1, db-2, db-3/s,
      );
      expect(user.machines()).toEqual(machines);
      return finished;
    },
    goBack: deployOld,
    killMachine: ({ machine }) => user.account.front.instances.terminate([machine!], true),
    replacesOnWayBack: true,
  });

  // The root service of an old instance pulls an image only with a valid grant of the new control API.
  const machines = user.machines();
  appendFileSync(join(specPath, '../db/Dockerfile'), 'ENV RELEASE=second\n');
  expect(expectSuccess(await deploy(specPath, '--yes'))).toMatch(/restart +db-1, db-2, db-3 /);
  expect((await skep('exec', 'db-1', 'echo $RELEASE')).stdout).toBe('second\n');
  expect(user.machines()).toEqual(machines);
});
