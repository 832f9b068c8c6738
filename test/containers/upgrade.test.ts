/** A user of the real previous release pulls this version, on Docker. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli } from 'skep/testing';
import { expect, it, onTestFinished } from 'vitest';
import { etcdImage } from '../aws/redis-image.ts';
import { imageOf, PREVIOUS, runRelease } from '../compatibility/releases.ts';
import { expectProgramsToOutlastUpgrades } from '../compatibility/upgrade-journey.ts';
import { BASE_IMAGE, productImage } from './image.ts';

function openOldDocker() {
  const [image, oldImage] = [productImage(), imageOf(PREVIOUS)];
  const state = mkdtempSync(join(tmpdir(), 'skep-upgrade-'));
  const skep = (...args: string[]) => runCli(args, state);
  const skepOld = (...args: string[]) => runRelease(PREVIOUS, args, state);
  onTestFinished(async () => {
    await skep('down', '--delete-disks', '--yes');
    rmSync(state, { recursive: true });
  }, 120_000);
  return {
    skepImage: image,
    skep,
    skepOld,
    deploy: (...args: string[]) => skep('up', ...args, '--runner', 'docker', '--image', image),
    deployOld: (spec: string) => skepOld('up', spec, '--runner', 'docker', '--image', oldImage),
  };
}

it('etcd keeps its containers through an upgrade and the way back', { timeout: 1_200_000 }, async () => {
  const { skepImage: image, ...runner } = openOldDocker();
  const { skep } = runner;
  const [name, etcd] = ['skep-test-upgraded:latest', etcdImage()];
  const giveTagTo = (target: string) => void execFileSync('docker', ['tag', target, name]);
  giveTagTo(etcd);
  await expectProgramsToOutlastUpgrades({
    ...runner,
    tag: { name, move: () => giveTagTo(BASE_IMAGE), moveBack: () => giveTagTo(etcd) },
    async upgrade() {
      expect((await skep('upgrade')).stderr).toMatch(/Nothing was changed.*with --image/);
      return skep('upgrade', '--image', image);
    },
    goBack: () => skep('upgrade', '--back'),
    killMachine: ({ machine }) => execFileSync('docker', ['kill', machine!]),
  });
});
