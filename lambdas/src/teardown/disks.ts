/** Deletes the volumes of programs. Teardown's side of the protocol for disks in `launches/agreement.ts`. */
import { type TeardownAnswer, tableKeys } from '@skep/contract';
import { mapLimit, sleep } from '@skep/host/timing';
import type { EbsVolume, Volumes } from '../ec2/volumes.ts';
import { type DiskRow, MARGIN_MS } from '../launches/agreement.ts';
import { POLL_MS, type TeardownComponents } from './machines.ts';

export interface DiskTeardownComponents extends Omit<TeardownComponents, 'instances'> {
  readonly volumes: Volumes;
}

const MAX_CONCURRENCY = 16;

/** Runs one pass over the disks of a closed cluster, or of the closed deployment. Describes each that remains. */
export async function deleteDisks(
  components: DiskTeardownComponents,
  clusterUid: string | undefined,
): Promise<string[]> {
  const rows = await components.agreements.listDisks(clusterUid);
  const left = await deleteOnce(
    components,
    [...rows.values()].map(({ row }) => row),
    () => components.volumes.list({ clusterUid }),
  );
  if (left.length === 0) await components.agreements.remove(rows);
  return left;
}

/** Deletes the disk that a slot has had before generation `before`, and waits up to `waitMs` for that. Idempotent. */
export async function deleteDisk(
  components: DiskTeardownComponents,
  { clusterUid, slot, before }: { clusterUid: string; slot: string; before: number },
  waitMs: number,
): Promise<TeardownAnswer> {
  const { clock, agreements, volumes } = components;
  const key = tableKeys.disk({ clusterUid, slot });
  const list = async () =>
    (await volumes.list({ clusterUid, slot })).filter(({ generation }) => generation < before);
  for (const deadlineMs = clock.now() + waitMs; ; ) {
    const { row, version } = await agreements.readDisk(key);
    const isOld = row.state !== 'none' && row.generation < before;
    const left = await deleteOnce(components, isOld ? [row] : [], list);
    if (left.length === 0) {
      if (!isOld || (await agreements.change(key, version, { state: 'none' })))
        return { state: 'gone', left, gone: [] };
    } else if (clock.now() + POLL_MS > deadlineMs) return { state: 'ending', left, gone: [] };
    else await sleep(clock, POLL_MS);
  }
}

/** An empty list is proof only after all calls have finished and the listings have caught up. So the time is read before the list. */
async function deleteOnce(
  { clock, volumes }: DiskTeardownComponents,
  rows: readonly DiskRow[],
  list: () => Promise<readonly EbsVolume[]>,
): Promise<string[]> {
  const isOpen = rows.some((row) => row.state !== 'none' && clock.wallTime() < row.untilMs + MARGIN_MS);
  const errors = await mapLimit(await list(), MAX_CONCURRENCY, ({ volumeId }) => volumes.delete(volumeId));
  return [
    ...errors.filter((each) => each !== undefined),
    ...(isOpen ? ['a new volume may still appear'] : []),
  ];
}
