/** A user of the real 0cddb55c pulls this version, on Docker. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli } from 'skep/testing';
import { expect, it, onTestFinished } from 'vitest';
import { etcdImage } from '../aws/redis-image.ts';
import { FORMAT_2, imageOf, runRelease } from '../compatibility/releases.ts';
import { expectProgramsToOutlastUpgrades } from '../compatibility/upgrade-journey.ts';
import { productImage } from './image.ts';

it('etcd keeps its containers through an upgrade and the way back', { timeout: 1_200_000 }, async () => {
  const [image, oldImage] = [productImage(), imageOf(FORMAT_2)];
  const state = mkdtempSync(join(tmpdir(), 'skep-upgrade-'));
  const skep = (...args: string[]) => runCli(args, state);
  const skepOld = (...args: string[]) => runRelease(FORMAT_2, args, state);
  onTestFinished(async () => {
    await skep('down', '--delete-disks', '--yes');
    rmSync(state, { recursive: true });
  }, 120_000);
  await expectProgramsToOutlastUpgrades({
    skep,
    skepOld,
    image: etcdImage(),
    deploy: (...args) => skep('up', ...args, '--runner', 'docker', '--image', image),
    deployOld: (spec) => skepOld('up', spec, '--runner', 'docker', '--image', oldImage),
    async upgrade() {
      expect((await skep('upgrade')).stderr).toMatch(/Nothing was changed.*with --image/);
      return skep('upgrade', '--image', image);
    },
    goBack: () => skep('upgrade', '--back'),
    killMachine: ({ machine }) => execFileSync('docker', ['kill', machine!]),
  });
});
