/**
 * Allocates slot addresses on Docker networks. Each cluster has one network and each slot has one address in
 * it. Subnets are chosen at random so that control APIs rarely collide. Ranges that Docker or this computer
 * already uses are skipped.
 */
import { ipv4Number, ipv4Range, ipv4Text } from '@skep/contract';
import { type Clock, type Random, randomInt } from '@skep/host';
import { LaunchError, type SlotAddresses } from '../../ports/launcher.ts';
import { OwnAddresses } from '../own-addresses.ts';

/** A /22 has 1,024 addresses, which is the max number of ports on a Linux bridge. */
const PREFIX_LENGTH = 22;
const SUBNET_SIZE = 2 ** (32 - PREFIX_LENGTH);
/** The last /26 of a subnet is left for Docker to assign to other containers. */
const DYNAMIC_PREFIX_LENGTH = 26;
const DYNAMIC_SIZE = 2 ** (32 - DYNAMIC_PREFIX_LENGTH);
/** Offset 0 is the network address and offset 1 is the gateway. */
const FIRST_SLOT = 2;
const SLOTS_PER_SUBNET = SUBNET_SIZE - DYNAMIC_SIZE - FIRST_SLOT;
const CLUSTER_RANGE = '10.64.0.0/10';

export interface Subnet {
  readonly cidr: string;
  readonly gateway: string;
  /** The range for containers that join the network without a fixed address. */
  readonly dynamicRange: string;
}

/** Returns the subnet that contains a slot's address. */
export function subnetOf(address: string): Subnet {
  const base = Math.floor(ipv4Number(address) / SUBNET_SIZE) * SUBNET_SIZE;
  return {
    cidr: `${ipv4Text(base)}/${PREFIX_LENGTH}`,
    gateway: ipv4Text(base + 1),
    dynamicRange: `${ipv4Text(base + SUBNET_SIZE - DYNAMIC_SIZE)}/${DYNAMIC_PREFIX_LENGTH}`,
  };
}

/** Whether two IPv4 CIDR ranges share an address. */
export function overlap(one: string, other: string): boolean {
  const [a, b] = [ipv4Range(one), ipv4Range(other)];
  return a.first <= b.last && b.first <= a.last;
}

export interface DockerAddressOptions {
  /** Returns all IPv4 ranges that are currently in use. */
  readonly inUse: () => Promise<readonly string[]>;
  /** Returns the cluster's subnet if its network already exists. */
  readonly subnetOfCluster: (clusterUid: string) => Promise<string | undefined>;
}

export class DockerAddresses {
  readonly #own: OwnAddresses;
  readonly #random: Random;
  readonly #options: DockerAddressOptions;
  /** Subnets by cluster UID. A subnet is chosen before its network is created. */
  readonly #chosen = new Map<string, string>();

  constructor(components: { clock: Clock; random: Random }, options: DockerAddressOptions) {
    this.#own = new OwnAddresses(components);
    this.#random = components.random;
    this.#options = options;
  }

  /** See `Launcher.allocate`. */
  async allocate(
    count: number,
    taken: readonly SlotAddresses[],
    clusterUid: string,
  ): Promise<readonly SlotAddresses[]> {
    const takenHosts = new Set(taken.map(({ listen }) => listen.host));
    const { first } = ipv4Range(await this.#subnet(clusterUid, takenHosts));
    return this.#own.reserve(taken, (unavailable) => {
      const hosts: string[] = [];
      for (let index = FIRST_SLOT; index < FIRST_SLOT + SLOTS_PER_SUBNET && hosts.length < count; index++) {
        const host = ipv4Text(first + index);
        if (!unavailable.has(host)) hosts.push(host);
      }
      if (hosts.length === count) return hosts;
      throw new LaunchError(
        'no-free-address',
        `a Docker network has room for at most ${SLOTS_PER_SUBNET} nodes: make the cluster smaller`,
      );
    });
  }

  async #subnet(clusterUid: string, takenHosts: ReadonlySet<string>): Promise<string> {
    const known = this.#chosen.get(clusterUid) ?? (await this.#options.subnetOfCluster(clusterUid));
    if (known !== undefined) return known;
    const inUse = await this.#options.inUse();
    // Check again: a concurrent call may have chosen the subnet during the await.
    const picked =
      this.#chosen.get(clusterUid) ?? this.#pickSubnet([...inUse, ...this.#chosen.values()], takenHosts);
    this.#chosen.set(clusterUid, picked);
    return picked;
  }

  /** Returns the first free subnet, starting from a random position. */
  #pickSubnet(inUse: readonly string[], takenHosts: ReadonlySet<string>): string {
    const used = [...inUse, ...[...takenHosts].map((host) => `${host}/32`)];
    const range = ipv4Range(CLUSTER_RANGE);
    const count = Math.floor((range.last - range.first + 1) / SUBNET_SIZE);
    const start = count === 0 ? 0 : randomInt(this.#random, count);
    for (let index = 0; index < count; index++) {
      const { cidr } = subnetOf(ipv4Text(range.first + ((start + index) % count) * SUBNET_SIZE));
      if (!used.some((other) => overlap(cidr, other))) return cidr;
    }
    throw new LaunchError(
      'no-free-address',
      `there is no free /${PREFIX_LENGTH} subnet in ${CLUSTER_RANGE}: remove Docker networks that are not needed`,
    );
  }
}
