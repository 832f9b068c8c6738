/**
 * The one decision that lets Skep delete or empty the disk of a program. A `DiskStore` deletes only what this file has approved.
 * test/architecture/data-loss.test.ts lists every way that leads here.
 */
import { shortList } from '../words.ts';
import type { Disk, DiskFilter } from './disks.ts';

declare const approval: unique symbol;
export type Approved<T> = T & { readonly [approval]: true };

/** A runner's record of the disks of one deployment. It needs neither the control API nor its store. */
export interface DiskStore {
  /** Never returns the state `unknown-machine`, because only the control API can tell that from `in-use`. */
  list(which?: DiskFilter): Promise<readonly Disk[]>;
  /** Resolves when no machine can get the disk any more. Idempotent. */
  delete(disk: Approved<Disk>): Promise<void>;
}

export interface DataLossRequest {
  /** True only if the user has asked for the loss of this data, with a parameter, an option or a removal policy. */
  readonly isRequested: boolean;
  /** The name of that parameter, for the refusal. */
  readonly parameter?: string;
}

/** Skep has refused to delete or to empty a disk. The message says what to do. */
export class DataLossRefused extends Error {
  override readonly name = 'DataLossRefused';
}

/** A disk that is only emptied stays with its machine, and so has no `state` here. */
type Target = Pick<Disk, 'slot'> & Partial<Pick<Disk, 'state' | 'machine' | 'assignment'>>;

/** Approves the loss of all these disks, or throws `DataLossRefused`. */
export function approveDataLoss<T extends Target>(
  disks: readonly T[],
  { isRequested, parameter }: DataLossRequest,
): readonly Approved<T>[] {
  if (disks.length > 0 && !isRequested) {
    const slots = shortList(disks.map(({ slot }) => slot));
    const advice = parameter === undefined ? '' : ` If you want that, add the parameter ${parameter}=true.`;
    throw new DataLossRefused(`This would delete the data of ${slots}.${advice}`);
  }
  for (const { slot, state, machine, assignment } of disks) {
    if (state === 'in-use' && assignment === 'replaced' && machine !== undefined)
      throw new DataLossRefused(
        `The old machine ${machine} still has the replaced disk of ${slot}. Try again when it has ended.`,
      );
    if (state === 'unknown-machine')
      throw new DataLossRefused(
        `The machine ${machine} still runs on the disk of ${slot}. End it first, with \`skep down\`.`,
      );
    if (state === 'in-use')
      throw new DataLossRefused(
        `${slot} still uses its disk. Remove the node, or stop its cluster with \`skep down\`. To give the node an empty disk, run \`skep nodes redeploy ${slot} --empty-disk\`.`,
      );
  }
  return disks as readonly Approved<T>[];
}

/** Deletes these disks, one after another. If one of them must stay, it rejects with `DataLossRefused` and deletes none. */
export async function deleteDisks(
  store: DiskStore,
  disks: readonly Disk[],
  request: DataLossRequest,
): Promise<void> {
  for (const disk of approveDataLoss(disks, request)) await store.delete(disk);
}
