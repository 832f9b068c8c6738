/** Chooses a machine's subnet. The slot's address determines the subnet, and therefore the zone. */
import { type MachineOrder, type NodeSubnet, subnetOf } from '@skep/contract';

export type Place =
  | { readonly kind: 'subnet'; readonly subnetId: string }
  | { readonly kind: 'no-capacity' | 'no-free-address'; readonly message: string };

/**
 * Returns `no-capacity` if the placement requests a different zone, because a slot never changes its address.
 */
export function placeOf(
  { config, placement }: Pick<MachineOrder, 'config' | 'placement'>,
  subnets: readonly NodeSubnet[],
): Place {
  const { host } = config.listen;
  const subnet = subnetOf(host, subnets);
  if (subnet === undefined) {
    const cidrs = subnets.map(({ cidr }) => cidr).join(', ');
    return {
      kind: 'no-free-address',
      message: `${config.slot} has the address ${host}, which is in none of the deployment's subnets (${cidrs}): remove the slot and add another`,
    };
  }
  if (placement?.zone !== undefined && placement.zone !== subnet.zone) {
    return {
      kind: 'no-capacity',
      message: `${config.slot} keeps its address ${host}, which is in ${subnet.zone}: it cannot move to ${placement.zone}`,
    };
  }
  return { kind: 'subnet', subnetId: subnet.subnetId };
}
