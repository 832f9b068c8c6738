/**
 * Elastic IPs. MiniStack only stores them, and knows neither their quota nor the instances.
 * https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/elastic-ip-addresses-eip.html
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_AssociateAddress.html
 */
import { randomBytes } from 'node:crypto';
import { publicAddress } from './addresses.ts';
import { holdsItsAddress, type Instance, type Instances } from './instances.ts';
import { Ec2Error } from './query-protocol.ts';
import type { Tag } from './requests.ts';

export interface ElasticIp {
  readonly allocationId: string;
  readonly address: string;
  readonly tags: readonly Tag[];
}

/** The instance and its metadata show the address only some time after the call. */
const ASSOCIATION_MS = 4_000;

export class ElasticIps {
  readonly #instances: Instances;
  readonly #kept = new Map<string, ElasticIp>();
  /** The latest instance of each allocation. */
  readonly #holders = new Map<string, string>();
  #allocations = 0;

  constructor({ instances }: { instances: Instances }) {
    this.#instances = instances;
  }

  all(): ElasticIp[] {
    return [...this.#kept.values()];
  }

  /** Throws `InvalidAllocationID.NotFound`. */
  get(allocationId: string): ElasticIp {
    const found = this.#kept.get(allocationId);
    if (found !== undefined) return found;
    throw new Ec2Error('InvalidAllocationID.NotFound', `The allocation ID '${allocationId}' does not exist`);
  }

  /** An instance has the address until it is terminated. */
  holderOf({ allocationId }: ElasticIp): Instance | undefined {
    const instanceId = this.#holders.get(allocationId);
    const instance = instanceId === undefined ? undefined : this.#instances.get(instanceId);
    return instance && holdsItsAddress(instance) ? instance : undefined;
  }

  /** A released address never returns. Throws `AddressLimitExceeded`. */
  allocate(tags: readonly Tag[]): ElasticIp {
    if (this.#kept.size >= this.#instances.limits.elasticIps)
      throw new Ec2Error('AddressLimitExceeded', 'The maximum number of addresses has been reached.');
    const allocationId = `eipalloc-${randomBytes(9).toString('hex').slice(0, 17)}`;
    this.#kept.set(allocationId, {
      allocationId,
      address: publicAddress('elastic', this.#allocations++),
      tags,
    });
    return this.get(allocationId);
  }

  /** Throws `InvalidIPAddress.InUse` while an instance has it. */
  release(allocationId: string): void {
    const elasticIp = this.get(allocationId);
    if (this.holderOf(elasticIp))
      throw new Ec2Error('InvalidIPAddress.InUse', `Address ${elasticIp.address} is in use.`);
    this.#kept.delete(allocationId);
  }

  /** Replaces the public address of a running instance. Throws `Ec2Error`. */
  associate(allocationId: string, instanceId: string, allowsReassociation: boolean): void {
    const elasticIp = this.get(allocationId);
    const { state } = this.#instances.get(instanceId);
    if (state !== 'running')
      throw new Ec2Error(
        'InvalidInstanceID',
        `The ${state} instance '${instanceId}' is not in a valid state for this operation.`,
      );
    const holder = this.holderOf(elasticIp);
    if (holder !== undefined && holder.instanceId !== instanceId) {
      if (!allowsReassociation)
        throw new Ec2Error('Resource.AlreadyAssociated', `resource ${allocationId} is already associated`);
      this.#instances.setPublicAddress(holder.instanceId, undefined);
    }
    this.#holders.set(allocationId, instanceId);
    setTimeout(() => {
      if (this.#holders.get(allocationId) === instanceId)
        this.#instances.setPublicAddress(instanceId, elasticIp.address);
    }, ASSOCIATION_MS).unref();
  }
}
