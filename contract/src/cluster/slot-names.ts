/** What a slot's name says about its node. This file imports only types, which keeps zod out of the dashboard. */
import type { Role } from './identity.ts';

/** The word before a slot's number: its role, or the group of its program. */
export const prefixOf = (slot: string): string => slot.split('-')[0]!;

/** The nodes of programs have the role `peer`. */
export function roleOf(slot: string): Role {
  const prefix = prefixOf(slot);
  return prefix === 'bootstrap' || prefix === 'index' ? prefix : 'peer';
}

/** Whether a slot runs a program of the user's. Such a slot is named after its group, such as `redis-1`. */
export const runsProgram = (slot: string): boolean =>
  slot !== 'control-api' && prefixOf(slot) !== roleOf(slot);

/** Whether a slot is a peer that seeds and downloads. */
export const isTorrentPeer = (slot: string): boolean => prefixOf(slot) === 'peer';
