/** Subnets for machines. A slot's address determines its subnet and therefore its zone. */

import * as z from 'zod';
import type { Role } from '../cluster/identity.ts';
import { ipv4Number, ipv4Range } from './ipv4.ts';

export const NodeSubnet = z.object({
  subnetId: z.string().min(1),
  zone: z.string().min(1),
  cidr: z.cidrv4(),
});
export type NodeSubnet = z.infer<typeof NodeSubnet>;

/** Where the machines without a kept address run, and which machines use Spot. */
export const FleetSettings = z.object({
  /** No slot keeps an address in these subnets. Otherwise EC2 could give it away while the slot is empty. */
  subnets: z.array(NodeSubnet).min(1),
  /** The groups that run on Spot. A role stands for all its groups. */
  spotGroups: z.array(z.string()),
  /** With true, only the first attempt of each machine uses Spot, and later attempts are on demand. */
  onDemandFallback: z.boolean(),
});
export type FleetSettings = z.infer<typeof FleetSettings>;

/** Whether the nodes of a group run on Spot. */
export function usesSpot(spotGroups: readonly string[], role: Role, group: string): boolean {
  return spotGroups.includes(group) || spotGroups.includes(role);
}

/** AWS reserves the first four addresses of a subnet and the last one. */
const RESERVED_FIRST = 4;
const RESERVED_LAST = 1;

/** The range of a subnet's addresses that machines can use. */
export function hostRange(cidr: string): { readonly first: number; readonly count: number } {
  const { first, last } = ipv4Range(cidr);
  return {
    first: first + RESERVED_FIRST,
    count: Math.max(0, last - first + 1 - RESERVED_FIRST - RESERVED_LAST),
  };
}

/** Finds the subnet whose host range contains an IPv4 address. */
export function subnetOf(address: string, subnets: readonly NodeSubnet[]): NodeSubnet | undefined {
  const number = ipv4Number(address);
  return subnets.find(({ cidr }) => {
    const { first, count } = hostRange(cidr);
    return number >= first && number < first + count;
  });
}
