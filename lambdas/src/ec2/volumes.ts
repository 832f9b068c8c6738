/** The interface between the functions' logic and EBS. `Ec2Volumes` implements it. The race tests use `ModelEbs` instead. */
import type { DiskFilter, DiskStore, MachineToken } from '@skep/contract';
import type { EbsDisk } from '@skep/control-api/disks/aws';

export interface NewVolume extends Pick<MachineToken, 'clusterUid' | 'slot' | 'token'> {
  readonly cluster: string;
  /** The IP address of its node. */
  readonly host: string;
  readonly zone: string;
  readonly sizeGiB: number;
  /** Set for a restore. No node finds such a volume by name, until it is assigned. */
  readonly isPrepared?: true;
  readonly snapshot?: string | undefined;
  /** See `DiskOrder`. */
  readonly endsWithRun?: true | undefined;
}

/**
 * Result of one CreateVolume call.
 * - `accepted`: this call or an earlier one with the token has started to create a volume. That can still fail.
 * - `refused`: the call created nothing, and a retry is unlikely to succeed.
 * - `unknown`: the call may have created a volume, and can be retried.
 */
export type CreateOutcome =
  | { readonly kind: 'accepted' }
  | { readonly kind: 'refused' | 'unknown'; readonly message: string };

/** The volumes that have the deployment's tag. Listings are eventually consistent. */
export interface Volumes extends DiskStore {
  /** A token never creates a second volume. Never retries or rejects, and returns within `timeoutMs`. */
  create(volume: NewVolume, timeoutMs: number): Promise<CreateOutcome>;
  /** Leaves out the volumes that are being deleted. */
  list(which?: DiskFilter): Promise<readonly EbsDisk[]>;
  /** Resolves with true when an instance can use the new size. Call it again until then. Rejects if EBS refuses. */
  grow(volumeId: string, sizeGiB: number): Promise<boolean>;
  /** Starts to attach the volume. Rejects if EC2 refuses. */
  attach(volumeId: string, instanceId: string): Promise<void>;
  /** Records that the volume may have data. */
  markUsed(volumeId: string): Promise<void>;
  /** Marks the volume as replaced, so that its node no longer finds it. */
  setAside(volumeId: string): Promise<void>;
}

/** The name under which a volume is attached. On Nitro instances, it appears as an NVMe device instead. */
export const DEVICE_NAME = '/dev/xvdf';
