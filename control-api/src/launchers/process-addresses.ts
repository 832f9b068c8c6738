/**
 * Allocates slot addresses on this computer. By default, slots share one loopback address and use different
 * ports. In clusters with network conditions or partitions, each slot gets its own loopback address. Linux
 * provides all of 127.0.0.0/8 without setup.
 */
import { type Clock, type Random, randomInt } from '@skep/p2p-core/host';
import { LaunchError, type SlotAddresses } from '../ports/launcher.ts';
import { findFreePorts } from './process-ports.ts';

const portsPerSlot = 3;
const ownNetwork = '127.77';
const mostOwnHosts = 250 * 250;
/** New addresses are reserved for this long, because the caller needs time to record them as taken. */
const givenMs = 60_000;

interface Giving {
  readonly ports: readonly number[];
  readonly hosts: readonly string[];
  readonly untilMs: number;
}

export class ProcessAddresses {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #host: string;
  readonly #givenPorts = new Set<number>();
  #givings: Giving[] = [];

  constructor(components: { clock: Clock; random: Random }, host: string) {
    this.#clock = components.clock;
    this.#random = components.random;
    this.#host = host;
  }

  /** See `Launcher.allocate`. */
  async allocate(
    count: number,
    taken: readonly SlotAddresses[],
    ownHosts: boolean,
  ): Promise<readonly SlotAddresses[]> {
    this.#forgetOld();
    const hosts = ownHosts ? this.#ownHosts(count, taken) : [];
    const giving = { hosts, ports: [] as number[], untilMs: this.#clock.now() + givenMs };
    // Reserve the hosts before the await, so that concurrent calls get different ones.
    this.#givings.push(giving);
    const takenPorts = new Set(
      taken.flatMap(({ listen, ringPort, healthPort }) => [listen.port, ringPort, healthPort]),
    );
    // Probe only the first host. A port that is free there is almost always free on the others.
    const host = hosts[0] ?? this.#host;
    const ports = await findFreePorts(this.#random, host, count * portsPerSlot, this.#givenPorts, takenPorts);
    if (ports === undefined) {
      throw new LaunchError(
        'no-free-address',
        ownHosts
          ? `cannot find ${count * portsPerSlot} free ports on ${host}: stop programs that use many ports. On systems other than Linux, which have only 127.0.0.1, create the cluster without network conditions`
          : `cannot find ${count * portsPerSlot} free ports on ${host}: stop programs that use many ports`,
      );
    }
    giving.ports.push(...ports);
    return Array.from({ length: count }, (_, index) => {
      const [listen, ring, health] = ports.slice(index * portsPerSlot);
      return {
        listen: { host: hosts[index] ?? this.#host, port: listen! },
        ringPort: ring!,
        healthPort: health!,
      };
    });
  }

  /**
   * Picks hosts at random, so that they rarely collide with those of another control API on this computer.
   */
  #ownHosts(count: number, taken: readonly SlotAddresses[]): string[] {
    const used = new Set([
      ...taken.map(({ listen }) => listen.host),
      ...this.#givings.flatMap(({ hosts }) => hosts),
    ]);
    if (used.size + count > mostOwnHosts / 2) {
      throw new LaunchError(
        'no-free-address',
        `cannot find ${count} free addresses in ${ownNetwork}.0.0/16: make the cluster smaller`,
      );
    }
    const hosts: string[] = [];
    while (hosts.length < count) {
      const index = randomInt(this.#random, mostOwnHosts);
      const host = `${ownNetwork}.${Math.floor(index / 250) + 1}.${(index % 250) + 1}`;
      if (used.has(host)) continue;
      used.add(host);
      hosts.push(host);
    }
    return hosts;
  }

  #forgetOld(): void {
    const now = this.#clock.now();
    const isOld = ({ untilMs }: Giving) => untilMs <= now;
    for (const port of this.#givings.filter(isOld).flatMap(({ ports }) => ports))
      this.#givenPorts.delete(port);
    this.#givings = this.#givings.filter((giving) => !isOld(giving));
  }
}
