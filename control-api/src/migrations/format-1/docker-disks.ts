/**
 * Docker cannot change the labels of a volume, so each disk is copied to a new one. The old volume stays
 * until its cluster is stopped. No machine gets the new one before the migration has ended, so a repeated
 * copy overwrites nothing of value.
 */
import { defined } from '@skep/contract/unknown-values';
import type { Clock } from '@skep/host';
import { sleep } from '@skep/host/timing';
import { type DockerEngine, isAlive } from '../../launchers/docker/engine.ts';
import { EngineError } from '../../launchers/docker/engine-error.ts';
import { diskLabels, labels } from '../../launchers/docker/naming.ts';
import { type AdoptDisks, oldVolumeName } from './old-disks.ts';

const COPY =
  'find /new -mindepth 1 -delete && cp --archive --reflink=auto --no-target-directory /old /new && sync --file-system /new';
const POLL_MS = 100;
const REASON_BYTES = 300;

export function adoptDockerDisks(
  { clock, engine }: { clock: Clock; engine: DockerEngine },
  { owner, image }: { owner: string; image: string },
): AdoptDisks {
  async function copy(clusterUid: string, from: string, to: string): Promise<void> {
    const name = `${to}-copy`;
    await engine.remove(name, { force: true });
    await engine.create(name, {
      Image: image,
      User: '0',
      Cmd: ['sh', '-c', COPY],
      Labels: { [labels.owner]: owner, [labels.cluster]: clusterUid },
      Healthcheck: { Test: ['NONE'] },
      HostConfig: {
        NetworkMode: 'none',
        Mounts: [
          { Type: 'volume', Source: from, Target: '/old', ReadOnly: true },
          { Type: 'volume', Source: to, Target: '/new' },
        ],
      },
    });
    await engine.start(name);
    let container = await engine.find(name);
    while (container !== undefined && isAlive(container.state)) {
      await sleep(clock, POLL_MS);
      container = await engine.find(name);
    }
    const output = (await engine.logs(name, REASON_BYTES)).trim().replaceAll('\n', ' / ');
    await engine.remove(name);
    if (container?.exitCode === 0) return;
    throw new EngineError(
      `Skep could not copy the volume ${from}, which is unchanged (${output}). Make room for a copy, and try again`,
      undefined,
    );
  }

  return async ({ name, uid, disks }) => {
    const volumes = (await engine.volumes({})).map((volume) => volume.name);
    for (const { slot, address } of disks) {
      const old = oldVolumeName(uid, slot);
      if (!volumes.includes(old)) continue;
      const id = `skep-${name}-${slot}-${uid.slice(0, 8)}`;
      const names = diskLabels(owner, { cluster: name, slot, clusterUid: uid });
      await engine.createVolume(id, defined({ ...names, [labels.address]: address?.host }));
      await copy(uid, old, id);
    }
  };
}
