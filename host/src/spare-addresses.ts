/**
 * Spare addresses let one machine appear as many in an experiment. A machine uses one by binding it, or by
 * passing it to `connectTcp` as `localHost`. They share the machine's link.
 *
 * They exist in two places: 127.128.0.0/10 on Linux's loopback, and 100.64.0.0/10 in the simulator.
 */
import { isLoopback, parseIp } from './address.ts';

const GROUPS = 2 ** 14;
/** Number of spare addresses in one /24. */
export const SPARE_GROUP_SIZE = 250;
/** Each attacker has this many /24 networks to itself. */
export const GROUPS_PER_ATTACKER = 128;

/**
 * Returns a spare address for the machine at `ownHost`. `group` selects one of 16,384 /24 networks, and
 * `member` an address in it. Both start at 0. Throws RangeError if one is too large.
 */
export function spareAddress(ownHost: string, group: number, member: number): string {
  if (group >= GROUPS || member >= SPARE_GROUP_SIZE)
    throw new RangeError(`Group ${group} has no spare address ${member}. Use fewer addresses.`);
  const [first, second] = isLoopback(ownHost) ? [127, 128] : [100, 64];
  return `${first}.${second + (group >> 8)}.${group & 255}.${member + 1}`;
}

/** Whether `host` lies in one of the two spare ranges. */
export function isSpareAddress(host: string): boolean {
  const ip = parseIp(host);
  if (ip?.length !== 4) return false;
  const second = ip[1]! & 0xc0;
  return (ip[0] === 127 && second === 128) || (ip[0] === 100 && second === 64);
}

/** The index of the attacker that owns a spare address. Undefined for other addresses. */
export function spareOwner(host: string): number | undefined {
  if (!isSpareAddress(host)) return undefined;
  const [, second, third] = parseIp(host)!;
  return Math.floor((((second! & 0x3f) << 8) | third!) / GROUPS_PER_ATTACKER);
}
