/**
 * EBS snapshots, which are sparse copies of the files of volumes. MiniStack's own version has no content.
 * https://docs.aws.amazon.com/ebs/latest/userguide/ebs-creating-snapshot.html
 */
import { execFile, execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { Ec2Error } from './query-protocol.ts';
import type { CreateSnapshot, Tag } from './requests.ts';

export interface Snapshot {
  readonly snapshotId: string;
  readonly volumeId: string;
  readonly sizeGiB: number;
  /** Undefined if the volume was not encrypted. */
  readonly keyArn: string | undefined;
  readonly description: string;
  readonly startedAt: Date;
  tags: readonly Tag[];
  state: 'pending' | 'completed';
}

const PENDING_MS = 3_000;
/** Longer than one tick of the clock for file times, so that the next write changes the file's time. */
const FILE_CLOCK_MS = 20;

export class Snapshots {
  readonly #folder: string;
  readonly #kept = new Map<string, Snapshot>();

  /** `folder` has the file of each volume, and gets one for each snapshot. */
  constructor({ folder }: { folder: string }) {
    this.#folder = folder;
  }

  all(): readonly Snapshot[] {
    return [...this.#kept.values()];
  }

  /** Throws `InvalidSnapshot.NotFound`. */
  get(snapshotId: string): Snapshot {
    const snapshot = this.#kept.get(snapshotId);
    if (snapshot !== undefined) return snapshot;
    throw new Ec2Error('InvalidSnapshot.NotFound', `The snapshot '${snapshotId}' does not exist.`);
  }

  /** As on AWS, the snapshot lacks the volume's tags, and the writes that are still in the guest's cache. */
  async create(request: CreateSnapshot, volume: Pick<Snapshot, 'sizeGiB' | 'keyArn'>): Promise<Snapshot> {
    const snapshot: Snapshot = {
      snapshotId: `snap-${randomBytes(9).toString('hex').slice(0, 17)}`,
      volumeId: request.VolumeId,
      sizeGiB: volume.sizeGiB,
      keyArn: volume.keyArn,
      description: request.Description,
      startedAt: new Date(),
      tags: request.TagSpecification.flatMap(({ Tag }) => Tag),
      state: 'pending',
    };
    await copyUnchanged(this.#fileOf(snapshot.volumeId), this.#fileOf(snapshot.snapshotId));
    this.#kept.set(snapshot.snapshotId, snapshot);
    setTimeout(() => {
      snapshot.state = 'completed';
    }, PENDING_MS).unref();
    return snapshot;
  }

  /** Writes the snapshot's content into the file of a new volume. */
  restore(snapshotId: string, volumeId: string): void {
    execFileSync('cp', ['--sparse=always', this.#fileOf(snapshotId), this.#fileOf(volumeId)]);
  }

  delete(snapshotId: string): void {
    this.get(snapshotId);
    this.#kept.delete(snapshotId);
    rmSync(this.#fileOf(snapshotId));
  }

  #fileOf(id: string): string {
    return join(this.#folder, id);
  }
}

/** The kernel writes cached data even for a paused guest. A copy across such a write would mix two moments. */
async function copyUnchanged(source: string, target: string): Promise<void> {
  for (;;) {
    const { mtimeMs } = statSync(source);
    await sleep(FILE_CLOCK_MS);
    await promisify(execFile)('cp', ['--sparse=always', source, target]);
    if (statSync(source).mtimeMs === mtimeMs) return;
  }
}
