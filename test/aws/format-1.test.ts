/** A stack of the real 4efb16c0 gets this version, on an emulated account (see README.md). */

import type { Running } from 'skep/testing';
import { expect, it, onTestFinished } from 'vitest';
import type { EmulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import { expectEtcdToSurviveUpgrade } from '../compatibility/etcd-upgrade.ts';
import { FORMAT_1, runRelease, startRelease } from '../compatibility/releases.ts';
import { STEP_MS, useAccount } from './open-account.ts';
import { etcdImage } from './redis-image.ts';

let user: EmulatedUser;
const { skep, deploy, cdkDeploy } = useAccount((opened) => {
  user = opened;
});

it('`skep aws migrate` brings all keys of etcd along, and a deployment refuses before it', {
  timeout: STEP_MS,
}, async () => {
  const skepOld = (...args: string[]) => runRelease(FORMAT_1, args, user.state, user.environment);
  const volumeIds = () => user.account.front.volumes.all().map(({ volumeId }) => volumeId);
  // The emulator runs only this computer's architecture. lifecycle.test.ts has the change of the default.
  const architecture = 'architecture=x86_64';
  let volumes: string[] = [];
  let specPath = '';
  let tunnel: Running | undefined;
  onTestFinished(() => void tunnel?.child.kill('SIGINT'));
  await expectEtcdToSurviveUpgrade({
    skep,
    skepOld,
    image: etcdImage(),
    deploy: (...args) => deploy(...args, '--set', architecture),
    async deployOld(spec) {
      specPath = spec;
      const finished = await skepOld(
        'aws',
        'deploy',
        spec,
        '--yes',
        ...user.context,
        '--context',
        architecture,
      );
      tunnel = startRelease(FORMAT_1, ['aws', 'connect', '--json'], user.state, user.environment);
      if (finished.code === 0) await tunnel.line();
      return finished;
    },
    async prepare(deployAgain) {
      tunnel!.child.kill('SIGINT');
      await tunnel!.finished;
      const machines = user.machines();
      volumes = volumeIds();
      expect(await deployAgain()).toMatch(/skep aws migrate.*exit 5$/s);
      expect(await skep('disks', '--runner', 'aws')).toMatchObject({ code: 5 });
      expect(await skep('aws', 'destroy', '--yes')).toMatchObject({ code: 5 });
      await expect(cdkDeploy(`spec=${specPath}`, architecture)).rejects.toThrow(
        'skep aws migrate --stack Skep',
      );
      expect(user.machines()).toEqual(machines);

      for (const _ of ['first', 'repeated'])
        expect(await skep('aws', 'migrate', '--yes')).toMatchObject({ code: 0 });
      expect([user.machines(), user.controlInstance()]).toEqual([[], undefined]);
    },
  });
  expect([volumeIds(), user.machines().length]).toEqual([volumes, 3]);
  expect((await skep('aws', 'migrate', '--yes')).stdout).toContain('needs no migration');
});
