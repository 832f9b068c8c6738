/**
 * Allocates slot addresses on this computer. On Linux, each slot gets its own address in 127.0.0.0/8, so that network
 * faults can tell the nodes apart. Other systems have only 127.0.0.1, which the slots share.
 */
import { type Address, type Clock, type Random, randomInt } from '@skep/host';
import { NAMESPACE_NETWORK } from '@skep/linux/namespaces';
import { type AllocateOptions, LaunchError, type SlotAddresses } from '../../ports/launcher.ts';
import { earlierHosts, keepFree, OwnAddresses } from '../own-addresses.ts';
import { findFreePorts, isPortFree } from './ports.ts';

const PORTS_PER_SLOT = 3;
const OWN_NETWORK = '127.77';
const MAX_OWN_HOSTS = 250 * 250;
/** New addresses are reserved for this long, because the caller needs time to record them as taken. */
const RESERVATION_MS = 60_000;

const ownHostAt = (index: number, network = OWN_NETWORK) =>
  `${network}.${Math.floor(index / 250) + 1}.${(index % 250) + 1}`;

interface Reservation {
  readonly ports: readonly number[];
  readonly hosts: readonly string[];
  readonly untilMs: number;
}

/** The ring and health ports lie this far and twice this far above, so one firewall rule covers the public ports. */
const FIXED_SLOTS = 100;

/** Returns the lowest addresses from `first` on that no slot has. Rejects if a program uses one of their ports. */
export async function fixedAddresses(
  first: Address,
  count: number,
  taken: readonly SlotAddresses[],
): Promise<SlotAddresses[]> {
  const { host } = first;
  const ports = Array.from({ length: FIXED_SLOTS }, (_, at) => first.port + at)
    .filter((port) => !taken.some(({ listen }) => listen.port === port))
    .slice(0, count);
  if (ports.length < count)
    throw new LaunchError('no-free-address', `fixed ports allow only ${FIXED_SLOTS} nodes: use fewer nodes`);
  const slots = ports.map((port) => ({
    listen: { host, port },
    ringPort: port + FIXED_SLOTS,
    healthPort: port + 2 * FIXED_SLOTS,
  }));
  for (const port of slots.flatMap(({ listen, ringPort, healthPort }) => [
    listen.port,
    ringPort,
    healthPort,
  ])) {
    if (!(await isPortFree(host, port)))
      throw new LaunchError(
        'no-free-address',
        `port ${port} on ${host} is in use: choose another first port`,
      );
  }
  return slots;
}

export class ProcessAddresses {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #host: string;
  readonly #inNamespaces: OwnAddresses;
  readonly #reservedPorts = new Set<number>();
  #reservations: Reservation[] = [];

  constructor(components: { clock: Clock; random: Random }, host: string) {
    this.#clock = components.clock;
    this.#random = components.random;
    this.#host = host;
    this.#inNamespaces = new OwnAddresses(components);
  }

  /** Addresses for machines that have their own network namespaces, in which every port is free. */
  async allocateInNamespaces(
    count: number,
    taken: readonly SlotAddresses[],
    { slots, diskHosts }: Partial<AllocateOptions>,
  ): Promise<readonly SlotAddresses[]> {
    const earlier = earlierHosts(count, slots, (host) => host.startsWith(`${NAMESPACE_NETWORK}.`));
    return this.#inNamespaces.reserve({ taken, earlier, diskHosts }, (open, unavailable) => {
      const free = Array.from({ length: MAX_OWN_HOSTS }, (_, index) =>
        ownHostAt(index, NAMESPACE_NETWORK),
      ).filter((host) => !unavailable.has(host));
      if (free.length >= open.length) return free.slice(0, open.length);
      throw new LaunchError('no-free-address', `${NAMESPACE_NETWORK}.0.0/16 is full: delete a cluster`);
    });
  }

  /** See `Launcher.allocate`. */
  async allocate(
    count: number,
    taken: readonly SlotAddresses[],
    { ownHosts, slots, diskHosts = [] }: Partial<AllocateOptions>,
  ): Promise<readonly SlotAddresses[]> {
    this.#dropExpired();
    const isLinux = process.platform === 'linux';
    if (ownHosts && !isLinux) {
      throw new LaunchError(
        'no-free-address',
        'only Linux has a loopback address for each node: use `skep container`',
      );
    }
    const takenHosts = taken.map(({ listen }) => listen.host);
    const earlier = keepFree(
      earlierHosts(count, slots, (host) => host.startsWith(`${OWN_NETWORK}.`)),
      new Set(takenHosts),
    );
    const hosts = isLinux ? this.#ownHosts(count, [...takenHosts, ...diskHosts]) : [];
    const reservation = { hosts, ports: [] as number[], untilMs: this.#clock.now() + RESERVATION_MS };
    // Reserve the hosts before the await, so that concurrent calls get different ones.
    this.#reservations.push(reservation);
    const takenPorts = new Set(
      taken.flatMap(({ listen, ringPort, healthPort }) => [listen.port, ringPort, healthPort]),
    );
    // Health checks use the shared host. A port that is free there is almost always free on the others.
    const host = this.#host;
    const ports = await findFreePorts(
      this.#random,
      host,
      count * PORTS_PER_SLOT,
      this.#reservedPorts,
      takenPorts,
    );
    if (ports === undefined) {
      throw new LaunchError(
        'no-free-address',
        `cannot find ${count * PORTS_PER_SLOT} free ports on ${host}: stop programs that use many ports`,
      );
    }
    reservation.ports.push(...ports);
    return Array.from({ length: count }, (_, index) => {
      const [listen, ring, health] = ports.slice(index * PORTS_PER_SLOT);
      return {
        listen: earlier[index]
          ? slots![index]!.disk!.address!
          : { host: hosts[index] ?? this.#host, port: listen! },
        ringPort: ring!,
        healthPort: health!,
      };
    });
  }

  /**
   * Picks hosts at random, so that they rarely collide with those of another control API on this computer.
   */
  #ownHosts(count: number, taken: readonly string[]): string[] {
    const used = new Set([...taken, ...this.#reservations.flatMap(({ hosts }) => hosts)]);
    if (used.size + count > MAX_OWN_HOSTS / 2) {
      throw new LaunchError(
        'no-free-address',
        `cannot find ${count} free addresses in ${OWN_NETWORK}.0.0/16: make the cluster smaller`,
      );
    }
    const hosts: string[] = [];
    while (hosts.length < count) {
      let index = randomInt(this.#random, MAX_OWN_HOSTS);
      while (used.has(ownHostAt(index))) index = (index + 1) % MAX_OWN_HOSTS;
      const host = ownHostAt(index);
      used.add(host);
      hosts.push(host);
    }
    return hosts;
  }

  #dropExpired(): void {
    const now = this.#clock.now();
    const isOld = ({ untilMs }: Reservation) => untilMs <= now;
    for (const port of this.#reservations.filter(isOld).flatMap(({ ports }) => ports))
      this.#reservedPorts.delete(port);
    this.#reservations = this.#reservations.filter((reservation) => !isOld(reservation));
  }
}
