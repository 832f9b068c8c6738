/**
 * Reads the ring's unencrypted datagrams with regular expressions. It does not use the ring's codec, so a bug
 * in the codec cannot hide a violation.
 */

export const KEY_NAME_BYTES = 6;
export const TAG_BYTES = 16;
export const HEADER_BYTES = KEY_NAME_BYTES + TAG_BYTES;

/** The leader and remaining lease time that a datagram announces. */
export interface LeaderClaim {
  readonly from: string;
  readonly holder: string;
  readonly term: number;
  /** Increases each time the lease is granted or renewed. */
  readonly grant: number;
  readonly leaseMs: number;
}

const sender = /^d(?:1:di\d+e)?1:fl\d+:([a-z]+-\d+)i(\d+)ee/;
export const leader = /1:hl\d+:([a-z]+-\d+)i(\d+)ei(\d+)ei(\d+)ei(\d+)ee/;

export function leaderClaimIn(datagram: Uint8Array): LeaderClaim | undefined {
  const text = textOf(datagram);
  const [, slot, generation] = sender.exec(text) ?? [];
  const claim = leader.exec(text);
  if (slot === undefined || claim === null) return undefined;
  const [term, grant, leaseMs] = claim.slice(3).map(Number) as [number, number, number];
  return { from: `${slot}@${generation}`, holder: `${claim[1]}@${claim[2]}`, term, grant, leaseMs };
}

const ascii = new TextDecoder();

/** Returns the ASCII body that follows the binary header. */
export function textOf(datagram: Uint8Array): string {
  return ascii.decode(datagram.subarray(HEADER_BYTES));
}
