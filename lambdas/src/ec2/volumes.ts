/** The interface between the functions' logic and EBS. `Ec2Volumes` implements it. The race tests use `ModelEbs` instead. */
import type { MachineToken } from '@skep/contract';

/** A volume that is the disk of a slot. */
export interface EbsVolume {
  readonly volumeId: string;
  readonly state: 'creating' | 'available' | 'in-use' | 'error';
  readonly sizeGiB: number;
  /** The ClientToken of its creation. */
  readonly token: string;
  readonly clusterUid: string;
  readonly slot: string;
  /** The generation whose launch has created it. */
  readonly generation: number;
  /** The instance to which it is attached, or is being attached. */
  readonly instanceId?: string | undefined;
}

export interface NewVolume extends Pick<MachineToken, 'clusterUid' | 'slot' | 'generation' | 'token'> {
  readonly zone: string;
  readonly sizeGiB: number;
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
export interface Volumes {
  /** A token never creates a second volume. Never retries or rejects, and returns within `timeoutMs`. */
  create(volume: NewVolume, timeoutMs: number): Promise<CreateOutcome>;
  /** Leaves out the volumes that are being deleted. */
  list(which: { clusterUid?: string | undefined; slot?: string | undefined }): Promise<readonly EbsVolume[]>;
  /** Resolves with true when an instance can use the new size. Call it again until then. Rejects if EBS refuses. */
  grow(volumeId: string, sizeGiB: number): Promise<boolean>;
  /** Starts to attach the volume. Rejects if EC2 refuses. */
  attach(volumeId: string, instanceId: string): Promise<void>;
  /** Returns an error message, or undefined if the volume no longer exists. */
  delete(volumeId: string): Promise<string | undefined>;
}

/** The name under which a volume is attached. On Nitro instances, it appears as an NVMe device instead. */
export const DEVICE_NAME = '/dev/xvdf';
