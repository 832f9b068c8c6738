/**
 * EBS volumes, which are sparse files that appear in a guest as loop devices. MiniStack's own version ignores tokens, zones and states.
 * https://docs.aws.amazon.com/ebs/latest/userguide/ebs-volume-lifecycle.html
 */
import { randomBytes } from 'node:crypto';
import { rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClientTokens } from './client-tokens.ts';
import type { Instances } from './instances.ts';
import { Ec2Error } from './query-protocol.ts';
import type { CreateVolume, Tag } from './requests.ts';

export interface Volume {
  readonly volumeId: string;
  readonly request: CreateVolume;
  readonly createdAt: Date;
  tags: readonly Tag[];
  sizeGiB: number;
  isCreating: boolean;
  /** The latest instance. Its end detaches the volume. */
  instanceId?: string;
  modification?: { readonly targetGiB: number; state: 'modifying' | 'optimizing' };
}

const GIB = 2 ** 30;
/** Creating and resizing take this long. */
const WORK_MS = 1_000;
/** Longer than a guest needs to boot, so its user data must wait for the device. */
const ATTACH_MS = 8_000;

export class Volumes {
  readonly #instances: Instances;
  readonly #folder: string;
  readonly #onError: (message: string) => void;
  readonly #tokens = new ClientTokens();
  readonly #kept = new Map<string, Volume>();

  /** Guests must see `folder`, which gets one file for each volume. */
  constructor(
    { instances }: { instances: Instances },
    options: { folder: string; onError: (message: string) => void },
  ) {
    this.#instances = instances;
    this.#folder = options.folder;
    this.#onError = options.onError;
  }

  all(): readonly Volume[] {
    return [...this.#kept.values()];
  }

  /** Throws `InvalidVolume.NotFound`. */
  get(volumeId: string): Volume {
    const volume = this.#kept.get(volumeId);
    if (volume !== undefined) return volume;
    throw new Ec2Error('InvalidVolume.NotFound', `The volume '${volumeId}' does not exist.`);
  }

  /** The instance to which the volume is attached. */
  userOf({ instanceId }: Volume): string | undefined {
    return instanceId && this.#instances.get(instanceId).state !== 'terminated' ? instanceId : undefined;
  }

  stateOf(volume: Volume): 'creating' | 'available' | 'in-use' {
    if (volume.isCreating) return 'creating';
    return this.userOf(volume) ? 'in-use' : 'available';
  }

  create(request: CreateVolume): Volume {
    const earlier = this.#tokens.find(request.ClientToken, request, () => false);
    if (earlier !== undefined && !this.#kept.has(earlier))
      throw new Ec2Error('IdempotentParameterMismatch', 'The client token belongs to a deleted volume.');
    if (earlier !== undefined) return this.get(earlier);
    const volumeId = `vol-${randomBytes(9).toString('hex').slice(0, 17)}`;
    const tags = request.TagSpecification.flatMap(({ Tag }) => Tag);
    const volume: Volume = {
      volumeId,
      request,
      tags,
      createdAt: new Date(),
      sizeGiB: request.Size,
      isCreating: true,
    };
    this.#tokens.keep(request.ClientToken, request, volumeId);
    this.#kept.set(volumeId, volume);
    // A new encrypted volume does not read as zeros.
    writeFileSync(this.fileOf(volumeId), randomBytes(2 ** 20));
    truncateSync(this.fileOf(volumeId), request.Size * GIB);
    this.#later(WORK_MS, () => {
      volume.isCreating = false;
      if (this.#instances.limits.deniesVolumeKey) this.delete(volumeId);
    });
    return volume;
  }

  /** Adds the tags, or changes their values. */
  tag(volumeId: string, tags: readonly Tag[]): void {
    const volume = this.get(volumeId);
    volume.tags = [...volume.tags.filter(({ Key }) => !tags.some((tag) => tag.Key === Key)), ...tags];
  }

  attach(volumeId: string, instanceId: string): void {
    const volume = this.get(volumeId);
    const instance = this.#instances.get(instanceId);
    if (this.userOf(volume))
      throw new Ec2Error('VolumeInUse', `${volumeId} is already attached to an instance`);
    if (volume.isCreating) throw new Ec2Error('IncorrectState', `${volumeId} is not 'available'.`);
    if (instance.state !== 'running')
      throw new Ec2Error('IncorrectState', `Instance '${instanceId}' is not 'running'.`);
    if (instance.subnet.zone !== volume.request.AvailabilityZone)
      throw new Ec2Error(
        'InvalidVolume.ZoneMismatch',
        `The volume '${volumeId}' is not in the same availability zone as instance '${instanceId}'`,
      );
    volume.instanceId = instanceId;
    this.#later(ATTACH_MS, () => this.#instances.attach(instanceId, volumeId));
  }

  modify(volumeId: string, targetGiB: number): void {
    const volume = this.get(volumeId);
    if (targetGiB < volume.sizeGiB)
      throw new Ec2Error('InvalidParameterValue', 'New size cannot be smaller than existing size');
    if (this.#instances.limits.refusesGrowth)
      throw new Ec2Error(
        'VolumeModificationRateExceeded',
        "You've reached the maximum modification rate per volume limit.",
      );
    const modification: Volume['modification'] = { targetGiB, state: 'modifying' };
    volume.modification = modification;
    this.#later(WORK_MS, () => {
      truncateSync(this.fileOf(volumeId), targetGiB * GIB);
      volume.sizeGiB = targetGiB;
      modification.state = 'optimizing';
    });
  }

  delete(volumeId: string): void {
    const volume = this.get(volumeId);
    const user = this.userOf(volume);
    if (user) throw new Ec2Error('VolumeInUse', `Volume ${volumeId} is currently attached to ${user}`);
    if (volume.isCreating) throw new Ec2Error('IncorrectState', `${volumeId} is not 'available'.`);
    this.#kept.delete(volumeId);
    rmSync(this.fileOf(volumeId));
  }

  fileOf(volumeId: string): string {
    return join(this.#folder, volumeId);
  }

  #later(delayMs: number, action: () => void | Promise<void>): void {
    sleep(delayMs, undefined, { ref: false })
      .then(action)
      .catch((error: Error) => this.#onError(`a volume has failed: ${error.message}`));
  }
}
