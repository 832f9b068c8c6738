/**
 * Allocates addresses for slots that each have their own IP address and so can all use the same ports. New
 * addresses are reserved for a while, because the caller needs time to record them as taken.
 */
import type { Clock } from '@skep/host';
import { type NewSlot, type SlotAddresses, slotPorts } from '../ports/launcher.ts';

const RESERVATION_MS = 60_000;

export class OwnAddresses {
  readonly #clock: Clock;
  /** Maps each reserved IP address to the time when its reservation expires. */
  readonly #reserved = new Map<string, number>();

  constructor(components: { clock: Clock }) {
    this.#clock = components.clock;
  }

  /**
   * Gives each slot the address in `earlier` at its index, unless another slot has that. For the other slots, `choose` receives
   * their indexes and the IP addresses to avoid, and returns free ones or throws.
   */
  reserve(
    {
      taken,
      earlier,
      diskHosts = [],
    }: {
      taken: readonly SlotAddresses[];
      earlier: readonly (string | undefined)[];
      diskHosts?: readonly string[] | undefined;
    },
    choose: (open: readonly number[], unavailable: ReadonlySet<string>) => readonly string[],
  ): readonly SlotAddresses[] {
    const now = this.#clock.now();
    for (const [host, untilMs] of this.#reserved) if (untilMs <= now) this.#reserved.delete(host);
    const inUse = new Set(taken.map(({ listen }) => listen.host));
    const kept = keepFree(earlier, inUse);
    const open = [...kept.keys()].filter((index) => kept[index] === undefined);
    const unavailable = new Set([...inUse, ...diskHosts, ...this.#reserved.keys()]);
    const chosen = choose(open, unavailable).values();
    const hosts = kept.map((host) => host ?? chosen.next().value!);
    for (const host of hosts) this.#reserved.set(host, now + RESERVATION_MS);
    return hosts.map((host) => ({ ...slotPorts, listen: { host, ...slotPorts.listen } }));
  }
}

/** Returns `wanted` without the addresses that are in use or that occur twice. Adds the others to `inUse`. */
export function keepFree(
  wanted: readonly (string | undefined)[],
  inUse: Set<string>,
): (string | undefined)[] {
  return wanted.map((host) => {
    if (host === undefined || inUse.has(host)) return undefined;
    inUse.add(host);
    return host;
  });
}

/** For each of `count` slots, the IP address that its earlier disk records, if that `fits` this cluster. */
export function earlierHosts(
  count: number,
  slots: readonly Pick<NewSlot, 'disk'>[] = [],
  fits: (host: string) => boolean,
) {
  return Array.from({ length: count }, (_, index) => {
    const host = slots[index]?.disk?.address?.host;
    return host !== undefined && fits(host) ? host : undefined;
  });
}
