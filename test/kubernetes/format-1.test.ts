/** A user of the real 4efb16c0 pulls this version, and follows its advice. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { expectEtcdToSurviveUpgrade } from '../compatibility/etcd-upgrade.ts';
import { FORMAT_1, imageOf, runRelease } from '../compatibility/releases.ts';
import { loadImage, run } from './cluster.ts';
import { openLab } from './lab.ts';

it('`helm upgrade` brings all keys of etcd along', { timeout: 1_200_000 }, async () => {
  const oldImage = 'skep-test-lab:format-1';
  const dockerfile = `FROM ${imageOf(FORMAT_1)}\nCOPY usr/bin/etcd usr/bin/etcdctl /usr/bin/`;
  const script =
    'folder=$(mktemp -d); cp --parents /usr/bin/etcd /usr/bin/etcdctl $folder; docker build --quiet --file - --tag "$0" $folder && rm -r $folder';
  await run('sh', ['-c', script, oldImage], dockerfile);
  const { skep, image, name, addDisks, at } = await openLab();
  onTestFinished(() => skep('down', '--delete-disks', '--yes').then(() => undefined), 300_000);
  await Promise.all([addDisks(3), loadImage(oldImage)]);
  const skepOld = (...args: string[]) => runRelease(FORMAT_1, args, at('state'));
  const place = ['--runner', 'kubernetes', '--namespace', name];
  await expectEtcdToSurviveUpgrade({
    skep,
    skepOld,
    deploy: (...args) => skep('up', ...args, ...place),
    deployOld: (spec) => skepOld('up', spec, ...place, '--image', oldImage),
    async prepare(deploy) {
      const refusal = await deploy();
      expect(refusal).toMatch(/format 1.*exit 5$/s);
      expect((await skepOld('status')).stdout).toContain('3 ready');
      const [command] = /helm upgrade[^`]+/.exec(refusal)!;
      await promisify(execFile)('sh', ['-c', command.replace('IMAGE', image)]);
    },
  });
});
