/**
 * Allocates slot addresses in the subnets of a deployment. No call to EC2 is needed, because the caller knows
 * every address in use there. An address determines the slot's zone, so slots are spread evenly over the
 * subnets.
 */
import { hostRange, ipv4Text, type NodeSubnet, subnetOf } from '@skep/contract';
import type { Clock } from '@skep/host';
import { LaunchError, type NewSlot, type SlotAddresses } from '../../ports/launcher.ts';
import { OwnAddresses } from '../own-addresses.ts';

type Wish = Omit<NewSlot, 'role'>;

/**
 * Returns a free address for each slot, or undefined if there are too few. A slot gets the zone of its disk, or
 * else one of its `zones` if that has room. Among
 * those, it gets the zone with the fewest slots of its group, and then the subnet with the fewest addresses in use.
 */
export function freeAddresses(
  subnets: readonly NodeSubnet[],
  slots: readonly Wish[],
  taken: ReadonlySet<string>,
): string[] | undefined {
  const inUse = [...taken].map((address) => subnetOf(address, subnets)?.subnetId);
  const places = subnets.map(({ subnetId, zone, cidr }) => ({
    zone,
    range: hostRange(cidr),
    next: 0,
    used: inUse.filter((each) => each === subnetId).length,
  }));
  /** By group: the zone of each of its slots. */
  const zonesOfGroups = new Map<string, (string | undefined)[]>();
  for (const { group, groupHosts } of slots)
    if (groupHosts)
      zonesOfGroups.set(
        group,
        groupHosts.map((host) => subnetOf(host, subnets)?.zone),
      );
  const found: string[] = [];
  while (found.length < slots.length) {
    const { zones, group, disk } = slots[found.length]!;
    const open = places.filter(
      ({ next, range, zone }) => next < range.count && zone === (disk?.zone ?? zone),
    );
    if (open.length === 0) return undefined;
    const preferred = open.filter(({ zone }) => zones?.includes(zone));
    const zonesOfGroup = zonesOfGroups.get(group) ?? [];
    const membersIn = ({ zone }: { zone: string }) => zonesOfGroup.filter((each) => each === zone).length;
    const place = (preferred.length > 0 ? preferred : open).toSorted(
      (one, other) => membersIn(one) - membersIn(other) || one.used - other.used,
    )[0]!;
    const address = ipv4Text(place.range.first + place.next);
    place.next += 1;
    if (taken.has(address)) continue;
    place.used += 1;
    zonesOfGroup.push(place.zone);
    found.push(address);
  }
  return found;
}

export class AwsAddresses {
  readonly #own: OwnAddresses;
  readonly #subnets: readonly NodeSubnet[];

  constructor(components: { clock: Clock }, options: { subnets: readonly NodeSubnet[] }) {
    this.#own = new OwnAddresses(components);
    this.#subnets = options.subnets;
  }

  /** See `Launcher.allocate`. */
  allocate(
    slots: readonly Wish[],
    taken: readonly SlotAddresses[],
    diskHosts?: readonly string[],
  ): readonly SlotAddresses[] {
    // In a new VPC, the earlier address of a disk may lie in another zone.
    const earlier = slots.map(({ disk }) => {
      const host = disk?.address?.host;
      return host && subnetOf(host, this.#subnets)?.zone === disk.zone ? host : undefined;
    });
    return this.#own.reserve({ taken, earlier, diskHosts }, (open, unavailable) => {
      const found = freeAddresses(
        this.#subnets,
        open.map((index) => slots[index]!),
        unavailable,
      );
      if (found !== undefined) return found;
      const cidrs = this.#subnets.map(({ cidr }) => cidr).join(', ');
      throw new LaunchError(
        'no-free-address',
        `the subnets ${cidrs} have too few free addresses (${slots.length} needed): make the cluster smaller, delete another cluster, or deploy with larger subnets`,
      );
    });
  }
}
