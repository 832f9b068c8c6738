/** Names disks for a person. This needs no zod, so the dashboard can use it. */
import { shortList } from '../words.ts';
import type { Disk } from './disks.ts';

/** For example `db-3 (vol-0123)`. */
export const describeDisk = ({ slot, id }: Pick<Disk, 'slot' | 'id'>): string => `${slot} (${id})`;

export const describeDisks = (disks: readonly Pick<Disk, 'slot' | 'id'>[]): string =>
  shortList(disks.map(describeDisk));

const byName = new Intl.Collator('en', { numeric: true });

/** Sorts disks by their deployments, clusters and nodes. A runner lists them in any order. */
export function inNodeOrder<D extends Disk>(disks: readonly D[]): D[] {
  const keyOf = ({ deployment, cluster, slot }: Disk) => `${deployment} ${cluster} ${slot}`;
  return disks.toSorted((one, other) => byName.compare(keyOf(one), keyOf(other)));
}
