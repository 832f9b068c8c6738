/**
 * Allocates addresses for slots that each have their own IP address and so can all use the same ports. New
 * addresses are reserved for a while, because the caller needs time to record them as taken.
 */
import type { Clock } from '@skep/host';
import { type SlotAddresses, slotPorts } from '../ports/launcher.ts';

const RESERVATION_MS = 60_000;

export class OwnAddresses {
  readonly #clock: Clock;
  /** Maps each reserved IP address to the time when its reservation expires. */
  readonly #reserved = new Map<string, number>();

  constructor(components: { clock: Clock }) {
    this.#clock = components.clock;
  }

  /** `choose` receives the taken and reserved IP addresses, and returns free ones or throws. */
  reserve(
    taken: readonly SlotAddresses[],
    choose: (unavailable: ReadonlySet<string>) => readonly string[],
  ): readonly SlotAddresses[] {
    const now = this.#clock.now();
    for (const [host, untilMs] of this.#reserved) if (untilMs <= now) this.#reserved.delete(host);
    const hosts = choose(new Set([...taken.map(({ listen }) => listen.host), ...this.#reserved.keys()]));
    for (const host of hosts) this.#reserved.set(host, now + RESERVATION_MS);
    return hosts.map((host) => ({ ...slotPorts, listen: { host, ...slotPorts.listen } }));
  }
}
