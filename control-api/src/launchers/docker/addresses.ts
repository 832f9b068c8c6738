/**
 * Allocates slot addresses on Docker networks. Each cluster has one network and each slot has one address in
 * it. Subnets are chosen at random so that control APIs rarely collide. Ranges that Docker or this computer
 * already uses are skipped.
 */
import { ipv4Number, ipv4Range, ipv4Text } from '@skep/contract';
import { type Clock, type Random, randomInt } from '@skep/host';
import { type AllocateOptions, LaunchError, type SlotAddresses } from '../../ports/launcher.ts';
import { earlierHosts, OwnAddresses } from '../own-addresses.ts';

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
  /** Returns the subnets of the networks that this control API has created. */
  readonly ownSubnets: () => Promise<readonly string[]>;
}

type Wish = Pick<AllocateOptions, 'clusterUid'> &
  Partial<AllocateOptions> & {
    /** Set if somebody else has created the cluster's network. */
    readonly clusterSubnet?: string | undefined;
  };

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
    options: Wish,
  ): Promise<readonly SlotAddresses[]> {
    const subnet =
      options.clusterSubnet ??
      (await this.#subnet(
        options,
        taken.map(({ listen }) => listen.host),
      ));
    const { first } = ipv4Range(subnet);
    const earlier = earlierHosts(count, options.slots, (host) => subnetOf(host).cidr === subnet);
    return this.#own.reserve({ taken, earlier, diskHosts: options.diskHosts }, (open, unavailable) => {
      const hosts: string[] = [];
      for (
        let index = FIRST_SLOT;
        index < FIRST_SLOT + SLOTS_PER_SUBNET && hosts.length < open.length;
        index++
      ) {
        const host = ipv4Text(first + index);
        if (!unavailable.has(host)) hosts.push(host);
      }
      if (hosts.length === open.length) return hosts;
      throw new LaunchError(
        'no-free-address',
        `a Docker network has room for at most ${SLOTS_PER_SUBNET} nodes: make the cluster smaller`,
      );
    });
  }

  async #subnet(
    { clusterUid, clusterHost, slots = [], diskHosts = [] }: Wish,
    takenHosts: readonly string[],
  ): Promise<string> {
    if (clusterHost !== undefined) return subnetOf(clusterHost).cidr;
    const [inUse, own] = await Promise.all([this.#options.inUse(), this.#options.ownSubnets()]);
    const ofHosts = (hosts: readonly string[]) => hosts.map((host) => `${host}/32`);
    // An own network without slots is left from a cluster that the store has lost. The launch replaces it.
    const foreign = inUse.filter((range) => !own.some((subnet) => overlap(subnet, range)));
    const ofDisks = slots
      .flatMap(({ disk }) => (disk?.address ? subnetOf(disk.address.host).cidr : []))
      .find((cidr) => ![...foreign, ...ofHosts(takenHosts)].some((other) => overlap(cidr, other)));
    // A concurrent call may have chosen the subnet during the await.
    const picked =
      this.#chosen.get(clusterUid) ??
      ofDisks ??
      this.#pickSubnet([...inUse, ...this.#chosen.values(), ...ofHosts([...takenHosts, ...diskHosts])]);
    this.#chosen.set(clusterUid, picked);
    return picked;
  }

  /** Returns the first free subnet, starting from a random position. */
  #pickSubnet(used: readonly string[]): string {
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
