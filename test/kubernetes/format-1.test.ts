/** A user of the real 4efb16c0 pulls this version, and follows its advice. */
import { expect, it, onTestFinished } from 'vitest';
import { expectEtcdToSurviveUpgrade } from '../compatibility/etcd-upgrade.ts';
import { FORMAT_1, runRelease } from '../compatibility/releases.ts';
import { expectSuccess } from '../compatibility/upgrade-journey.ts';
import { labImageOf, openLab } from './lab.ts';

it('`skep upgrade` brings all keys of etcd along', { timeout: 1_200_000 }, async () => {
  const { skep, image, name, addDisks, at } = await openLab();
  onTestFinished(() => skep('down', '--delete-disks', '--yes').then(() => undefined), 300_000);
  const [oldImage] = await Promise.all([labImageOf(FORMAT_1), addDisks(3)]);
  const skepOld = (...args: string[]) => runRelease(FORMAT_1, args, at('state'));
  const place = ['--runner', 'kubernetes', '--namespace', name];
  await expectEtcdToSurviveUpgrade({
    skep,
    skepOld,
    deploy: (...args) => skep('up', ...args, ...place),
    deployOld: (spec) => skepOld('up', spec, ...place, '--image', oldImage),
    async prepare(deploy) {
      const refusal = await deploy();
      expect(refusal).toMatch(/Nothing was changed.*exit 2$/s);
      expect((await skepOld('status')).stdout).toContain('3 ready');
      expect((await skep('status')).stderr).toMatch(/format 1.*`skep upgrade`/);
      const [, advice] = /`skep (upgrade[^`]+)/.exec(refusal)!;
      expect(expectSuccess(await skep(...advice!.replace('IMAGE', image).split(' ')))).toContain(
        'no way back',
      );
      expect((await skep('upgrade', '--back')).stderr).toContain('knows no earlier version');
    },
  });
});
