/** Reads the ring's datagrams, which are not encrypted. It avoids the ring's codec, which is under test. */

export const keyNameBytes = 6;
export const tagBytes = 16;
export const headBytes = keyNameBytes + tagBytes;

/** Who leads, as a datagram says. */
export interface Shown {
  readonly from: string;
  readonly holder: string;
  readonly term: number;
  /** Counts the lease's grants. */
  readonly grant: number;
  readonly leaseMs: number;
}

const sender = /^d(?:1:di\d+e)?1:fl\d+:([a-z]+-\d+)i(\d+)ee/;
export const leader = /1:hl\d+:([a-z]+-\d+)i(\d+)ei(\d+)ei(\d+)ei(\d+)ee/;

/** What a datagram shows of the leader, if anything. */
export function shownIn(datagram: Uint8Array): Shown | undefined {
  const text = textOf(datagram);
  const [, slot, generation] = sender.exec(text) ?? [];
  const shown = leader.exec(text);
  if (slot === undefined || shown === null) return undefined;
  const [term, grant, leaseMs] = shown.slice(3).map(Number) as [number, number, number];
  return { from: `${slot}@${generation}`, holder: `${shown[1]}@${shown[2]}`, term, grant, leaseMs };
}

const ascii = new TextDecoder();

/** After its head, a datagram is ASCII. */
export function textOf(datagram: Uint8Array): string {
  return ascii.decode(datagram.subarray(headBytes));
}
