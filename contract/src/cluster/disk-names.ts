/** Names, sorts and selects disks. This needs no zod, so the dashboard can use it. */

import { shortList } from '../words.ts';
import { prefixOf } from './slot-names.ts';

/** The fields of a `Disk` that say whose it is. */
interface DiskNames {
  readonly id: string;
  readonly deployment: string;
  readonly cluster: string;
  readonly slot: string;
}

/** For example `db-3 (vol-0123)`. */
export const describeDisk = ({ slot, id }: Pick<DiskNames, 'slot' | 'id'>): string => `${slot} (${id})`;

export const describeDisks = (disks: readonly Pick<DiskNames, 'slot' | 'id'>[]): string =>
  shortList(disks.map(describeDisk));

const byName = new Intl.Collator('en', { numeric: true });

/** Sorts disks by their deployments, clusters and nodes. A runner lists them in any order. */
export function inNodeOrder<D extends DiskNames>(disks: readonly D[]): D[] {
  const keyOf = ({ deployment, cluster, slot }: DiskNames) => `${deployment} ${cluster} ${slot}`;
  return disks.toSorted((one, other) => byName.compare(keyOf(one), keyOf(other)));
}

/** The disks that a node can find by its name. */
export function currentDisks<D extends { state: string; assignment?: unknown }>(disks: readonly D[]): D[] {
  return disks.filter(({ state, assignment }) => state !== 'deleting' && assignment === undefined);
}

/** Completes "A missing node returns with …". The group of a removed member would reject its old data. */
export function diskOnReturn(
  { groups }: { groups?: Readonly<Record<string, { members?: unknown }>> | undefined },
  slot: string,
): string {
  return groups?.[prefixOf(slot)]?.members ? 'a new disk, because it joins its group again' : 'its disk';
}
