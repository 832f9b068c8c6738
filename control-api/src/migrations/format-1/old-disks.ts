import type { Address } from '@skep/contract';

/** A cluster of format 1, whose machines have all stopped. */
export interface OldCluster {
  readonly name: string;
  readonly uid: string;
  readonly createdAtMs: number;
  /**
   * The slots that have a disk, or will get one. A slot whose first launch has not come far enough has none
   * yet.
   */
  readonly disks: readonly { readonly slot: string; readonly address: Address | undefined }[];
}

/**
 * A runner's part of the migration. Format 1 found a disk by the uid of its cluster. This makes the runner
 * list it under the names of the cluster and the slot. It must be safe to repeat at any point, and must never
 * delete the only copy of the data.
 */
export type AdoptDisks = (cluster: OldCluster) => Promise<void>;

/** The name of a slot's Docker volume or claim in format 1. */
export const oldVolumeName = (uid: string, slot: string): string => `skep-${uid.slice(0, 12)}-${slot}`;
