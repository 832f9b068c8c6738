/** What a slot's name says about its node. This file imports only types, which keeps zod out of the dashboard. */
import type { Role } from './identity.ts';

/** The word before a slot's number: its role, or the group of its program. */
export const prefixOf = (slot: string): string => slot.split('-')[0]!;

/** The number at the end of a slot's name. */
export const numberOf = (slot: string): number => Number(slot.slice(slot.indexOf('-') + 1));

/** The node of a program is named after its group, such as `redis-1`. All other nodes are named after their role. */
export function roleOf(slot: string): Role {
  const prefix = prefixOf(slot);
  return prefix === 'bootstrap' || prefix === 'index' || prefix === 'peer' ? prefix : 'program';
}
