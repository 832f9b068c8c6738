/** Implements `Volumes` on EBS. */
import {
  AttachVolumeCommand,
  CreateVolumeCommand,
  DeleteVolumeCommand,
  DescribeLaunchTemplateVersionsCommand,
  DescribeVolumesModificationsCommand,
  type EC2Client,
  ModifyVolumeCommand,
  paginateDescribeVolumes,
  type Volume,
} from '@aws-sdk/client-ec2';
import { tagKeys } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import type { Clock } from '@skep/host';
import { classifyRunError } from './run-errors.ts';
import { type CreateOutcome, DEVICE_NAME, type EbsVolume, type NewVolume, type Volumes } from './volumes.ts';

export interface Ec2VolumesOptions {
  readonly deployment: string;
  /** Another stack may have had a deployment of the same name, and its disks may have outlasted it. */
  readonly stack?: string | undefined;
  /** Only `create` needs it. A new volume gets the key, the speed and the tags of this template's root volume. */
  readonly template?: { readonly id: string; readonly version: string } | undefined;
}

export class Ec2Volumes implements Volumes {
  readonly #ec2: EC2Client;
  readonly #clock: Clock;
  readonly #options: Ec2VolumesOptions;

  constructor(components: { ec2: EC2Client; clock: Clock }, options: Ec2VolumesOptions) {
    this.#ec2 = components.ec2;
    this.#clock = components.clock;
    this.#options = options;
  }

  async create(volume: NewVolume, timeoutMs: number): Promise<CreateOutcome> {
    const aborting = new AbortController();
    const timer = this.#clock.setTimer(timeoutMs, () => aborting.abort());
    try {
      await this.#create(volume, aborting.signal);
      return { kind: 'accepted' };
    } catch (error) {
      const { name, message, $metadata } = error as Error & { $metadata?: { httpStatusCode?: number } };
      const { kind, ...failure } = classifyRunError(name, message, $metadata?.httpStatusCode);
      // An earlier call has used the token. EBS also gives this answer if that call's volume has vanished.
      if (kind === 'mismatch') return { kind: 'accepted' };
      return { ...failure, kind: kind === 'refused' ? kind : 'unknown' };
    } finally {
      timer.cancel();
    }
  }

  async #create({ clusterUid, slot, generation, token, zone, sizeGiB }: NewVolume, abortSignal: AbortSignal) {
    const { deployment, stack, template } = this.#options;
    const { LaunchTemplateVersions = [] } = await this.#ec2.send(
      new DescribeLaunchTemplateVersionsCommand({
        LaunchTemplateId: template!.id,
        Versions: [template!.version],
      }),
      { abortSignal },
    );
    const { BlockDeviceMappings = [], TagSpecifications = [] } =
      LaunchTemplateVersions[0]!.LaunchTemplateData!;
    const { KmsKeyId, Iops, Throughput } = BlockDeviceMappings[0]?.Ebs ?? {};
    const ofTemplate = TagSpecifications.find(({ ResourceType }) => ResourceType === 'volume')?.Tags ?? [];
    const tags = defined({
      ...Object.fromEntries(ofTemplate.map(({ Key, Value }) => [Key, Value])),
      Name: `${deployment} ${slot}`,
      [tagKeys.deployment]: deployment,
      [tagKeys.stack]: stack,
      [tagKeys.uid]: clusterUid,
      [tagKeys.slot]: slot,
      [tagKeys.generation]: String(generation),
      [tagKeys.disk]: token,
    });
    const command = new CreateVolumeCommand({
      ClientToken: token,
      AvailabilityZone: zone,
      Size: sizeGiB,
      VolumeType: 'gp3',
      Encrypted: true,
      KmsKeyId,
      Iops,
      Throughput,
      TagSpecifications: [
        {
          ResourceType: 'volume',
          Tags: Object.entries(tags).map(([Key, Value]) => ({ Key, Value: String(Value) })),
        },
      ],
    });
    await this.#ec2.send(command, { abortSignal });
  }

  async list({ clusterUid, slot }: Parameters<Volumes['list']>[0]): Promise<readonly EbsVolume[]> {
    const { deployment, stack } = this.#options;
    const tags = defined({
      [tagKeys.deployment]: deployment,
      [tagKeys.stack]: stack,
      [tagKeys.uid]: clusterUid,
      [tagKeys.slot]: slot,
    });
    const Filters = [
      ...Object.entries(tags).map(([key, value]) => ({ Name: `tag:${key}`, Values: [value] })),
      { Name: 'tag-key', Values: [tagKeys.disk] },
      { Name: 'status', Values: ['creating', 'available', 'in-use', 'error'] },
    ];
    const found: EbsVolume[] = [];
    for await (const page of paginateDescribeVolumes({ client: this.#ec2 }, { Filters }))
      found.push(...(page.Volumes ?? []).map(volumeOf));
    return found;
  }

  /** https://docs.aws.amazon.com/ebs/latest/userguide/monitoring-volume-modifications.html */
  async grow(VolumeId: string, sizeGiB: number): Promise<boolean> {
    const Filters = [{ Name: 'volume-id', Values: [VolumeId] }];
    const { VolumesModifications = [] } = await this.#ec2.send(
      new DescribeVolumesModificationsCommand({ Filters }),
    );
    const begun = VolumesModifications.find(
      ({ TargetSize = 0, ModificationState }) => TargetSize >= sizeGiB && ModificationState !== 'failed',
    );
    if (begun !== undefined) return begun.ModificationState !== 'modifying';
    await this.#ec2.send(new ModifyVolumeCommand({ VolumeId, Size: sizeGiB })).catch((error: Error) => {
      // The listing may lack the modification that the last call has started.
      if (error.name !== 'IncorrectModificationState') throw error;
    });
    return false;
  }

  async attach(VolumeId: string, InstanceId: string): Promise<void> {
    await this.#ec2.send(new AttachVolumeCommand({ VolumeId, InstanceId, Device: DEVICE_NAME }));
  }

  async delete(VolumeId: string): Promise<string | undefined> {
    try {
      await this.#ec2.send(new DeleteVolumeCommand({ VolumeId }));
      return undefined;
    } catch (error) {
      const { name, message } = error as Error;
      return name === 'InvalidVolume.NotFound'
        ? undefined
        : `${VolumeId} could not be deleted: ${name}: ${message}`;
    }
  }
}

function volumeOf({ VolumeId, State, Size, Tags = [], Attachments = [] }: Volume): EbsVolume {
  const tag = (key: string) => Tags.find(({ Key }) => Key === key)?.Value ?? '';
  return {
    volumeId: VolumeId!,
    state: State as EbsVolume['state'],
    sizeGiB: Size!,
    token: tag(tagKeys.disk),
    clusterUid: tag(tagKeys.uid),
    slot: tag(tagKeys.slot),
    generation: Number(tag(tagKeys.generation)),
    instanceId: Attachments.find((attachment) => attachment.State !== 'detached')?.InstanceId,
  };
}
