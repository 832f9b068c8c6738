/** A user of the real 4efb16c0 pulls this version, on Docker. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli } from 'skep/testing';
import { expect, it, onTestFinished } from 'vitest';
import { etcdImage } from '../aws/redis-image.ts';
import { expectEtcdToSurviveUpgrade } from '../compatibility/etcd-upgrade.ts';
import { FORMAT_1, imageOf, runRelease } from '../compatibility/releases.ts';
import { productImage } from './image.ts';

it('`skep up` brings all keys of etcd along, once it has the new image', { timeout: 1_200_000 }, async () => {
  const [image, oldImage] = [productImage(), imageOf(FORMAT_1)];
  const state = mkdtempSync(join(tmpdir(), 'skep-format-'));
  const skep = (...args: string[]) => runCli(args, state);
  const skepOld = (...args: string[]) => runRelease(FORMAT_1, args, state);
  onTestFinished(async () => {
    await skep('down', '--delete-disks', '--yes');
    rmSync(state, { recursive: true });
  });
  await expectEtcdToSurviveUpgrade({
    skep,
    skepOld,
    image: etcdImage(),
    deploy: (...args) => skep('up', ...args, '--runner', 'docker', '--image', image),
    deployOld: (spec) => skepOld('up', spec, '--runner', 'docker', '--image', oldImage),
    async prepare() {
      expect((await skep('up', '--runner', 'docker', '--image', 'skep:missing')).stderr).toContain(
        'needs the image skep:missing',
      );
      expect((await skepOld('status')).stdout).toContain('3 ready');
    },
  });
});
