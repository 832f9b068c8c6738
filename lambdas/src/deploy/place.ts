/** Chooses the subnets and instance types in which EC2 may launch a machine. */
import { type FleetSettings, type MachineOrder, type NodeSubnet, subnetOf, usesSpot } from '@skep/contract';
import type { FrozenParameters } from '../launches/agreement.ts';

export type Place = Pick<FrozenParameters, 'pools' | 'isSpot' | 'withoutFleet'>;
interface NoPlace {
  readonly outcome: 'no-capacity' | 'no-free-address' | 'refused';
  readonly message: string;
}

export function placeOf(
  order: MachineOrder,
  { subnets, fleet }: { subnets: readonly NodeSubnet[]; fleet: FleetSettings },
): Place | NoPlace {
  const { listen, role, group } = order.config;
  const place =
    listen.host === undefined ? fleetPlace(order, fleet.subnets) : keptPlace(order, listen.host, subnets);
  const fallsBack = fleet.onDemandFallback && order.machine.attempt > 1;
  return 'outcome' in place
    ? place
    : { ...place, isSpot: usesSpot(fleet.spotGroups, role, group) && !fallsBack };
}

/**
 * The place for RunInstances, which takes only one pool. Each attempt gets the next one. One attempt must not try several,
 * because a client token prevents a second instance only within one zone.
 * https://docs.aws.amazon.com/ec2/latest/devguide/ec2-api-idempotency.html
 */
export function withoutFleet(place: Place, attempt: number): Place {
  // The first zone already depends on the attempt. The type changes after each round of the zones.
  const zones = [...Map.groupBy(place.pools, ({ subnetId }) => subnetId).values()];
  const types = zones[0]!;
  const round = Math.floor((attempt - 1) / zones.length);
  return { ...place, pools: [types[round % types.length]!], withoutFleet: true };
}

/** The address determines the subnet, so the result is `no-capacity` if the placement requests another zone. */
function keptPlace(
  { config, placement }: MachineOrder,
  host: string,
  subnets: readonly NodeSubnet[],
): Place | NoPlace {
  const subnet = subnetOf(host, subnets);
  if (subnet === undefined) {
    const cidrs = subnets.map(({ cidr }) => cidr).join(', ');
    return {
      outcome: 'no-free-address',
      message: `${config.slot} has the address ${host}, which is in none of the deployment's subnets (${cidrs}): remove the slot and add another`,
    };
  }
  if (placement?.zone !== undefined && placement.zone !== subnet.zone) {
    return {
      outcome: 'no-capacity',
      message: `${config.slot} keeps its address ${host}, which is in ${subnet.zone}: it cannot move to ${placement.zone}`,
    };
  }
  return { pools: [poolOf(subnet, placement?.instanceType)] };
}

/** Offers every allowed instance type in every allowed zone. The slots and their attempts take turns in which zone comes first. */
function fleetPlace(
  { machine, choices = {} }: MachineOrder,
  subnets: readonly NodeSubnet[],
): Place | NoPlace {
  const { instanceTypes = [undefined], zones = subnets.map(({ zone }) => zone) } = choices;
  const allowed = [...new Set(zones)].flatMap((name) => subnets.find(({ zone }) => zone === name) ?? []);
  if (allowed.length === 0) {
    const known = subnets.map(({ zone }) => zone).join(', ');
    return {
      outcome: 'refused',
      message: `The deployment has no subnet for peers in ${zones.join(', ')}. Choose from its zones: ${known}.`,
    };
  }
  const first = (Number(machine.slot.split('-').at(-1)) + machine.attempt - 2) % allowed.length;
  const pools = [...allowed.slice(first), ...allowed.slice(0, first)].flatMap((subnet) =>
    [...new Set<string | undefined>(instanceTypes)].map((instanceType) => poolOf(subnet, instanceType)),
  );
  return { pools };
}

/** Without an instance type, EC2 uses that of the launch template. */
function poolOf({ subnetId }: NodeSubnet, instanceType: string | undefined): Place['pools'][number] {
  return { subnetId, ...(instanceType && { instanceType }) };
}
