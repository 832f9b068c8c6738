/** A volume of format 1, with the name and the labels that its release gave it. */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { adoptDockerDisks } from '@skep/control-api/migrations/format-1/docker-disks';
import { createNodeHost } from '@skep/host/node';
import { expect, it, onTestFinished } from 'vitest';
import { DockerDisks } from '../../control-api/src/launchers/docker/disks.ts';
import { DockerEngine } from '../../control-api/src/launchers/docker/engine.ts';
import { productImage } from './image.ts';

const docker = (...args: string[]) => execFileSync('docker', args, { encoding: 'utf8' }).trim();

it('becomes the disk of its node, with its files and their owner', { timeout: 900_000 }, async () => {
  const [host, engine, image] = [createNodeHost(), new DockerEngine(), productImage()];
  const uid = randomBytes(16).toString('hex');
  const owner = `format-1-${uid}`;
  onTestFinished(async () => {
    for (const { name } of await engine.volumes({ 'skep.control-api': owner }))
      await engine.removeVolume(name);
    await host.close();
  });
  const inVolume = (volume: string, script: string) =>
    docker('run', '--rm', '--user=0', '--network=none', `--volume=${volume}:/v`, image, 'sh', '-c', script);
  const old = `skep-${uid.slice(0, 12)}-db-1`;
  await engine.createVolume(old, { 'skep.control-api': owner, 'skep.cluster': uid, 'skep.slot': 'db-1' });
  inVolume(old, 'mkdir /v/program && echo blue >/v/program/colour && chown 999 /v/program/colour');

  const adopt = adoptDockerDisks({ clock: host.clock, engine }, { owner, image });
  const cluster = { name: 'lab', uid, createdAtMs: 0, disks: [{ slot: 'db-1', address: undefined }] };
  for (const _ of ['first', 'repeated']) await adopt(cluster);
  const disks = await new DockerDisks({ engine }, { owner }).list();
  expect(disks).toMatchObject([{ cluster: 'lab', slot: 'db-1', state: 'unused' }]);
  expect(inVolume(disks[0]!.id, 'cd /v/program && cat colour && stat -c %u colour')).toBe('blue\n999');
});
