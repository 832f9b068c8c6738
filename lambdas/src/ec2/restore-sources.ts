/** Describes the snapshots and volumes from which a node can be restored. IAM enforces the deployment's tag too. */
import {
  type EC2Client,
  type Filter,
  paginateDescribeSnapshots,
  paginateDescribeVolumes,
  type Snapshot,
  type Tag,
  type Volume,
} from '@aws-sdk/client-ec2';
import { type Disk, type DiskStore, type RestoreSource, tagKeys } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { diskOf } from '@skep/control-api/disks/aws';

/** EC2's limit for one call. */
const MAX_FILTER_VALUES = 200;

const tagOf = ({ Tags = [] }: { Tags?: Tag[] | undefined }, key: string) =>
  Tags.find(({ Key }) => Key === key)?.Value;

/** The methods reject with the errors of the SDK. */
export class RestoreSources {
  readonly #ec2: EC2Client;
  readonly #volumes: DiskStore;
  readonly #deployment: string;
  readonly #region: string;

  constructor(
    components: { ec2: EC2Client; volumes: DiskStore },
    options: { deployment: string; region: string },
  ) {
    this.#ec2 = components.ec2;
    this.#volumes = components.volumes;
    this.#deployment = options.deployment;
    this.#region = options.region;
  }

  /** Includes the snapshots of disks that lack the tags. CreateSnapshot copies none, and their `problem` says how to add them. */
  async snapshots(): Promise<RestoreSource[]> {
    const disks = await this.#volumes.list();
    const found = [
      ...(await this.#snapshots(`tag:${tagKeys.deployment}`, [this.#deployment])),
      ...(await this.#snapshots(
        'volume-id',
        disks.map(({ id }) => id),
      )),
    ];
    const distinct = new Map(found.map((snapshot) => [snapshot.SnapshotId, snapshot]));
    return [...distinct.values()]
      .map((snapshot) => this.#ofSnapshot(snapshot, disks))
      .filter(({ slot }) => slot);
  }

  /** See `DiskRestorer.sources`. */
  async describe(ids: readonly string[]): Promise<RestoreSource[]> {
    const disks = await this.#volumes.list();
    const volumes: Volume[] = [];
    // Unlike the parameter VolumeIds, a filter does not fail for an unknown id.
    const Filters: Filter[] = [{ Name: 'volume-id', Values: [...ids] }];
    if (ids.length > 0)
      for await (const page of paginateDescribeVolumes({ client: this.#ec2 }, { Filters }))
        volumes.push(...(page.Volumes ?? []));
    const origins = volumes.flatMap(({ SnapshotId }) => SnapshotId || []);
    const snapshots = await this.#snapshots('snapshot-id', [...ids, ...origins]);
    const snapshotNamed = (id: string | undefined) => snapshots.find(({ SnapshotId }) => SnapshotId === id);
    return ids.map((id) => {
      const snapshot = snapshotNamed(id);
      if (snapshot !== undefined) return this.#ofSnapshot(snapshot, disks);
      const volume = volumes.find(({ VolumeId }) => VolumeId === id);
      if (volume !== undefined) return this.#ofVolume(volume, snapshotNamed(volume.SnapshotId));
      const problem = `This account has no snapshot or volume ${id} in ${this.#region}. See \`skep disks snapshots\`.`;
      return { id, isSnapshot: id.startsWith('snap-'), problem };
    });
  }

  async #snapshots(Name: string, values: readonly string[]): Promise<Snapshot[]> {
    const found = [];
    for (let start = 0; start < values.length; start += MAX_FILTER_VALUES) {
      const Filters = [{ Name, Values: values.slice(start, start + MAX_FILTER_VALUES) }];
      for await (const page of paginateDescribeSnapshots(
        { client: this.#ec2 },
        { OwnerIds: ['self'], Filters },
      ))
        found.push(...(page.Snapshots ?? []));
    }
    return found;
  }

  #ofSnapshot(snapshot: Snapshot, disks: readonly Disk[]): RestoreSource {
    const { SnapshotId, State, StorageTier, VolumeId } = snapshot;
    const id = SnapshotId!;
    const disk = disks.find((each) => each.id === VolumeId);
    const cluster = tagOf(snapshot, tagKeys.cluster) ?? disk?.cluster;
    const problems = [
      this.#tagProblem(id, snapshot),
      State === 'pending' && `The snapshot ${id} is not complete yet. Wait for it, or choose an older one.`,
      State !== 'completed' && `The snapshot ${id} is in the state ${State}. Choose another.`,
      StorageTier === 'archive' &&
        `The snapshot ${id} is archived. Run \`aws ec2 restore-snapshot-tier\` first.`,
    ];
    return defined({
      id,
      isSnapshot: true,
      cluster,
      // A root volume has the tag of a slot too, but none of a cluster.
      slot: cluster && (tagOf(snapshot, tagKeys.slot) ?? disk?.slot),
      takenAtMs: snapshot.StartTime!.getTime(),
      sizeGiB: snapshot.VolumeSize,
      problem: problems.find((problem) => typeof problem === 'string'),
    });
  }

  #ofVolume(volume: Volume, origin: Snapshot | undefined): RestoreSource {
    const { id, cluster, slot, zone, sizeGiB, machine } = diskOf(volume);
    const isUsable = volume.State === 'available' || volume.State === 'in-use';
    // A disk that a node has had is newer than its snapshot.
    const hasServed = tagOf(volume, tagKeys.disk) === id;
    return defined({
      id,
      isSnapshot: false,
      ...(cluster !== '' && { cluster, slot }),
      takenAtMs: hasServed ? undefined : origin?.StartTime?.getTime(),
      zone,
      sizeGiB,
      machine,
      problem:
        this.#tagProblem(id, volume) ??
        (isUsable ? undefined : `The volume ${id} is in the state ${volume.State}. It must be available.`),
    });
  }

  #tagProblem(id: string, resource: Snapshot | Volume): string | undefined {
    if (tagOf(resource, tagKeys.deployment) !== this.#deployment)
      return (
        `${id} lacks the tag of this deployment. If Skep may read it, run ` +
        `\`aws ec2 create-tags --region ${this.#region} --resources ${id} --tags Key=${tagKeys.deployment},Value=${this.#deployment}\`.`
      );
    if (tagOf(resource, tagKeys.token) === undefined) return undefined;
    return `${id} comes from the root volume of an instance, which does not hold SKEP_DATA. See \`skep disks snapshots\`.`;
  }
}
