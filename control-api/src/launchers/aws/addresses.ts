/**
 * Allocates slot addresses in the subnets of a deployment. No call to EC2 is needed, because the caller knows
 * every address in use there. An address determines the slot's zone, so slots are spread evenly over the
 * subnets.
 */
import { hostRange, ipv4Text, type NodeSubnet, subnetOf } from '@skep/contract';
import type { Clock } from '@skep/host';
import { LaunchError, type SlotAddresses } from '../../ports/launcher.ts';
import { OwnAddresses } from '../own-addresses.ts';

/**
 * Returns `count` free addresses, or undefined if there are too few. Address `i` is in `zones[i]` if that
 * zone has room. Each address comes from the eligible subnet with the fewest addresses in use.
 */
export function freeAddresses(
  subnets: readonly NodeSubnet[],
  count: number,
  taken: ReadonlySet<string>,
  zones: readonly (string | undefined)[] = [],
): string[] | undefined {
  const inUse = [...taken].map((address) => subnetOf(address, subnets)?.subnetId);
  const places = subnets.map(({ subnetId, zone, cidr }) => ({
    zone,
    range: hostRange(cidr),
    next: 0,
    used: inUse.filter((each) => each === subnetId).length,
  }));
  const found: string[] = [];
  while (found.length < count) {
    const open = places.filter(({ next, range }) => next < range.count);
    if (open.length === 0) return undefined;
    const inZone = open.filter(({ zone }) => zone === zones[found.length]);
    const place = (inZone.length > 0 ? inZone : open).reduce((best, each) =>
      each.used < best.used ? each : best,
    );
    const address = ipv4Text(place.range.first + place.next);
    place.next += 1;
    if (taken.has(address)) continue;
    place.used += 1;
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
    count: number,
    taken: readonly SlotAddresses[],
    zones: readonly (string | undefined)[],
  ): readonly SlotAddresses[] {
    return this.#own.reserve(taken, (unavailable) => {
      const found = freeAddresses(this.#subnets, count, unavailable, zones);
      if (found !== undefined) return found;
      const cidrs = this.#subnets.map(({ cidr }) => cidr).join(', ');
      throw new LaunchError(
        'no-free-address',
        `the subnets ${cidrs} have too few free addresses (${count} needed): make the cluster smaller, delete another cluster, or deploy with larger subnets`,
      );
    });
  }
}
