/**
 * A simulated NAT (RFC 4787, RFC 5382). It models only filtering and does not rewrite addresses or ports.
 *
 * An outbound packet creates or refreshes a mapping for its source port. Until the mapping expires:
 * - A full-cone NAT accepts packets from any machine (endpoint-independent filtering).
 * - A restricted NAT accepts packets from machines that the port has sent to (address-dependent filtering).
 *
 * Other inbound packets are dropped silently, unless the port is forwarded.
 */

export type NatKind = 'none' | 'full-cone' | 'restricted';

export interface NatOptions {
  readonly kind: NatKind;
  /** Lifetime of a UDP mapping after the last outbound packet. Default 120,000, the minimum in RFC 4787. */
  readonly udpTimeoutMs?: number;
  /** Lifetime of a TCP mapping. Default 7,440,000 (2 hours and 4 minutes, from RFC 5382). */
  readonly tcpTimeoutMs?: number;
  /** Ports that accept all inbound traffic, as with UPnP or manual port forwarding. */
  readonly forwardedPorts?: readonly number[];
}

type Protocol = 'udp' | 'tcp';

const defaultTimeoutsMs = { udp: 120_000, tcp: 7_440_000 };
const MIN_SWEEP = 64;
/** Used instead of a machine's ordinal (its number in order of creation) to match every machine. */
const ANYONE = 2 ** 32 - 1;

export class Nat {
  readonly #isRestricted: boolean;
  readonly #forwarded: ReadonlySet<number>;
  readonly #mappings: Readonly<Record<Protocol, Mappings>>;

  constructor({ kind, udpTimeoutMs, tcpTimeoutMs, forwardedPorts }: NatOptions) {
    this.#isRestricted = kind === 'restricted';
    this.#forwarded = new Set(forwardedPorts);
    this.#mappings = {
      udp: new Mappings(udpTimeoutMs ?? defaultTimeoutsMs.udp),
      tcp: new Mappings(tcpTimeoutMs ?? defaultTimeoutsMs.tcp),
    };
  }

  /** Records an outbound packet from `port` to the machine with this ordinal. */
  noteSent(protocol: Protocol, port: number, toOrdinal: number, nowMs: number): void {
    this.#mappings[protocol].refresh(port, this.#isRestricted ? toOrdinal : ANYONE, nowMs);
  }

  /** Whether the NAT accepts a packet to `port` from the machine with this ordinal. */
  mayReach(protocol: Protocol, port: number, fromOrdinal: number, nowMs: number): boolean {
    if (this.#forwarded.has(port)) return true;
    return this.#mappings[protocol].isOpen(port, this.#isRestricted ? fromOrdinal : ANYONE, nowMs);
  }
}

/** Creates a NAT, or returns undefined for `none`. */
export function natOf(nat: NatKind | NatOptions = 'none'): Nat | undefined {
  const options = typeof nat === 'string' ? { kind: nat } : nat;
  return options.kind === 'none' ? undefined : new Nat(options);
}

/** Time of the last outbound packet for each pair of local port and peer. */
class Mappings {
  readonly #timeoutMs: number;
  readonly #sentAtMs = new Map<number, number>();
  #sweepAt = MIN_SWEEP;

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
  }

  refresh(port: number, peer: number, nowMs: number): void {
    this.#sentAtMs.set(keyOf(port, peer), nowMs);
    if (this.#sentAtMs.size > this.#sweepAt) this.#sweep(nowMs);
  }

  isOpen(port: number, peer: number, nowMs: number): boolean {
    const sentAtMs = this.#sentAtMs.get(keyOf(port, peer));
    return sentAtMs !== undefined && nowMs - sentAtMs < this.#timeoutMs;
  }

  /** Removes expired mappings. Runs when the table has doubled in size since the last sweep. */
  #sweep(nowMs: number): void {
    for (const [key, sentAtMs] of this.#sentAtMs)
      if (nowMs - sentAtMs >= this.#timeoutMs) this.#sentAtMs.delete(key);
    this.#sweepAt = Math.max(MIN_SWEEP, 2 * this.#sentAtMs.size);
  }
}

function keyOf(port: number, peer: number): number {
  return port * 2 ** 32 + peer;
}
