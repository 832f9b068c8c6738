/** A user of the real 0cddb55c pulls this version, on Docker. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli } from 'skep/testing';
import { expect, it, onTestFinished } from 'vitest';
import { etcdImage } from '../aws/redis-image.ts';
import { COUNTER, openProject, patiently } from '../cli/kept-data.ts';
import { FORMAT_2, imageOf, runRelease } from '../compatibility/releases.ts';
import { expectProgramsToOutlastUpgrades } from '../compatibility/upgrade-journey.ts';
import { BASE_IMAGE, productImage } from './image.ts';

function openOldDocker() {
  const [image, oldImage] = [productImage(), imageOf(FORMAT_2)];
  const state = mkdtempSync(join(tmpdir(), 'skep-upgrade-'));
  const skep = (...args: string[]) => runCli(args, state);
  const skepOld = (...args: string[]) => runRelease(FORMAT_2, args, state);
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

it('an update spares the VOLUME of an old machine, until the guide’s steps have moved it', {
  timeout: 600_000,
}, async () => {
  const runner = { ...openOldDocker(), image: BASE_IMAGE };
  const { apply, build, run, node } = openProject(runner);
  const command = `SKEP_DATA=/data; ${COUNTER}`;
  const versionOf = (version: number) => ({
    db: {
      ...build('db', `RUN mkdir -m 777 /data\nVOLUME /data\nENV VERSION=${version}`),
      command,
      minReady: '1s',
    },
  });
  const old = openProject({ ...runner, deploy: runner.deployOld, skep: runner.skepOld });
  old.build('db', 'RUN mkdir -m 777 /data\nVOLUME /data\nENV VERSION=1');
  expect(await old.apply({ db: { build: 'db', command, minReady: '1s' } })).toMatch(/exit 0$/);
  await expect.poll(() => old.run('status'), patiently).toContain('db-1 has written to /data');
  expect(await run('upgrade', '--image', runner.skepImage)).toMatch(/exit 0$/);
  expect(await apply(versionOf(2))).toMatch(/has stopped.*data-in-a-volume.*exit 1$/s);

  const guide = readFileSync(new URL('../../docs/how-to/upgrade-skep.md', import.meta.url), 'utf8');
  const [, copy] = /^npx skep exec db-1 '([^']*skep-volumes[^']*)'/m.exec(guide)!;
  expect(await run('nodes', 'stop', 'db-1')).toMatch(/exit 0$/);
  expect(await run('exec', 'db-1', copy!)).toMatch(/exit 0$/);
  expect(await run('nodes', 'redeploy', 'db-1', '--force')).toMatch(/exit 0$/);
  expect(await run('nodes', 'start', 'db-1')).toMatch(/exit 0$/);
  await expect.poll(() => node('db-1'), patiently).toMatchObject({ generation: 2, tags: { starts: 'xx' } });
  expect(await apply(versionOf(3))).toMatch(/exit 0$/);
  expect(await node('db-1')).toMatchObject({ generation: 3, tags: { starts: 'xxx' } });
});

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
