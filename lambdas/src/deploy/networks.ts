/** Gives a machine the security group of its group, and the Elastic IP of its slot. The stack owns both. */
import type { MachineOrder } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import { type GroupNetworks, type Instances, isEnding } from '../ec2/instances.ts';

export interface NetworkComponents {
  readonly networks: GroupNetworks;
  readonly instances: Instances;
}

/** The parts of the stack that a launch must name. */
export interface MachineNetwork {
  readonly securityGroupId?: string | undefined;
  readonly elasticIp?: string | undefined;
}

const DEPLOY_AGAIN = 'Deploy the stack again, or run `skep aws up`.';

/** Rejects if the stack lacks a part that the order needs. A retry may succeed, because EC2's listings lag. */
export async function findNetwork(
  { networks }: NetworkComponents,
  order: MachineOrder,
): Promise<MachineNetwork> {
  const { network, config } = order;
  if (!network?.hasSecurityGroup) return {};
  const ids = await networks.securityGroups(config);
  if (ids.length === 0)
    throw new Error(`The stack has no security group for ${config.group}. ${DEPLOY_AGAIN}`);
  if (ids.length > 1)
    throw new Error(
      `${config.group} has the security groups ${ids.join(', ')}. Delete the one that the stack no longer has.`,
    );
  const elasticIp = network.elasticIp === undefined ? undefined : (await elasticIpOf(networks, order)).host;
  return { securityGroupId: ids[0], elasticIp };
}

async function elasticIpOf(networks: GroupNetworks, { network, config }: MachineOrder) {
  const found = await networks.elasticIp(config, network!.elasticIp!);
  if (found !== undefined) return found;
  throw new Error(`The stack has no Elastic IP ${network!.elasticIp} for ${config.group}. ${DEPLOY_AGAIN}`);
}

/**
 * Gives a running instance its Elastic IP. Returns the address, or the reason to wait. Idempotent.
 *
 * A late retry must never take the address from a successor. So this takes it only from an instance that is shutting down. In a
 * zone that has failed, such an instance would keep it for hours.
 */
export async function associateElasticIp(
  { networks, instances }: NetworkComponents,
  order: MachineOrder,
  instanceId: string,
): Promise<{ host: string } | string> {
  try {
    const { allocationId, host, holder } = await elasticIpOf(networks, order);
    if (holder === instanceId) return { host };
    const [listed] = holder === undefined ? [] : await instances.list({ instanceIds: [holder] });
    if (holder !== undefined && !(listed && isEnding(listed)))
      return `${holder} still has its Elastic IP ${host}`;
    await networks.associate(allocationId, instanceId, holder !== undefined);
    return { host };
  } catch (error) {
    return `it has not got its Elastic IP: ${messageOf(error)}`;
  }
}
