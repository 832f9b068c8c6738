/** Deletes the volumes of programs, on request. */
import { type DataLossRequest, type Disk, deleteDisks, type TeardownAnswer } from '@skep/contract';
import type { Clock } from '@skep/host';
import { mapLimit, sleep } from '@skep/host/timing';
import type { Volumes } from '../ec2/volumes.ts';
import { POLL_MS } from './machines.ts';

const MAX_CONCURRENCY = 16;

/** Tries each disk once, and describes those that remain. */
export async function deleteOnce(
  volumes: Volumes,
  disks: readonly Disk[],
  request: DataLossRequest,
): Promise<string[]> {
  const errors = await mapLimit(disks, MAX_CONCURRENCY, (disk) =>
    deleteDisks(volumes, [disk], request).then(
      () => [],
      ({ name, message }: Error) => [
        disk.machine
          ? `${disk.id} is attached to ${disk.machine}`
          : `${disk.id} could not be deleted: ${name}: ${message}`,
      ],
    ),
  );
  return errors.flat();
}

/** Deletes the disks with these ids, and waits up to `waitMs` until their instances have released them. Idempotent. */
export async function deleteByIds(
  { clock, volumes }: { clock: Clock; volumes: Volumes },
  ids: readonly string[],
  waitMs: number,
): Promise<TeardownAnswer> {
  for (const deadlineMs = clock.now() + waitMs; ; await sleep(clock, POLL_MS)) {
    const named = (await volumes.list()).filter(({ id }) => ids.includes(id));
    const left = await deleteOnce(volumes, named, { isRequested: true });
    if (left.length === 0) return { state: 'gone', left, gone: [] };
    if (clock.now() + POLL_MS > deadlineMs) return { state: 'ending', left, gone: [] };
  }
}
