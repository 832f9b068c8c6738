/**
 * Models the paths between machines: latency, loss, duplication, reordering and cuts. A cut path drops all
 * packets in one direction. Bandwidth is modelled in links.ts.
 *
 * Machines are identified by ordinal (creation order). Per-packet checks are cheap and need no per-pair
 * state.
 */
import { mix, RandomStream } from '@skep/host';

/**
 * One-way latency, in one of four forms:
 * - a constant
 * - a range, from which each pair of machines gets one random value for both directions
 * - a pure function of the two regions
 * - a pure function of the two addresses
 */
export type Latency =
  | number
  | { readonly minMs: number; readonly maxMs: number }
  | { readonly byRegion: (from: string, to: string) => number }
  | ((from: string, to: string) => number);

/** The rates and `jitterMs` are read for each packet, so they may change while the world runs. */
export interface PathOptions {
  /** Default: 10 to 50 ms, the same both ways. */
  readonly latencyMs?: Latency;
  /** Added to each packet, uniform in [0, jitterMs). Reorders datagrams; streams stay ordered. */
  readonly jitterMs?: number;
  /** Fraction of packets lost, from 0 to 1. Datagrams are dropped; streams are delayed by retransmission. */
  readonly lossRate?: number;
  /** The streams of the machine at this address lose nothing. */
  readonly losslessAddress?: string;
  /** Fraction of datagrams lost in addition to `lossRate`. */
  readonly udpLossRate?: number;
  /** Fraction of datagrams that arrive twice. */
  readonly udpDuplicateRate?: number;
  /** Fraction of datagrams that are delayed so that later ones arrive first. */
  readonly udpReorderRate?: number;
}

/** The parts of a machine that paths use. */
export interface PathEnd {
  readonly ordinal: number;
  readonly address: string;
  /** From `Paths.regionOf`. */
  readonly region: number;
  readonly random: RandomStream;
}

const LOOPBACK_LATENCY_MS = 0.05;
const defaultLatency = { minMs: 10, maxMs: 50 };
/** A reordered datagram is delayed by one to two times this value. */
const REORDER_DELAY_MS = 10;

interface Cut {
  readonly from: Group;
  readonly to: Group;
}

export class Paths {
  readonly #options: PathOptions;
  readonly #latency: Latency;
  /** Seed from which each pair's latency is derived. */
  readonly #pairSeed: number;
  readonly #regions: string[] = [];
  /** Cached latencies, indexed by source and destination region. */
  readonly #regionLatenciesMs: (number | undefined)[][] = [];
  readonly #cuts = new Set<Cut>();

  constructor(components: { seed: number | string }, options: PathOptions) {
    this.#options = options;
    this.#latency = options.latencyMs ?? defaultLatency;
    this.#pairSeed = new RandomStream(components.seed, 'latency').word();
  }

  /** Returns the index of a region, for `PathEnd.region`. Registers the region if it is new. */
  regionOf(name: string): number {
    const known = this.#regions.indexOf(name);
    return known >= 0 ? known : this.#regions.push(name) - 1;
  }

  // -------------------------------------------------------------- faults

  /** Drops all packets from one group of addresses to another. Returns a function that heals the cut. */
  cut({ from, to }: { from: Iterable<string>; to: Iterable<string> }): () => void {
    const cut = { from: new Group(from), to: new Group(to) };
    this.#cuts.add(cut);
    return () => void this.#cuts.delete(cut);
  }

  healAll(): void {
    this.#cuts.clear();
  }

  isCut(from: PathEnd, to: PathEnd): boolean {
    // Cuts do not affect loopback traffic.
    if (this.#cuts.size === 0 || from === to) return false;
    for (const cut of this.#cuts) if (cut.from.has(from) && cut.to.has(to)) return true;
    return false;
  }

  // -------------------------------------------------------------- per-packet effects

  /** One-way latency, without jitter. */
  latencyMs(from: PathEnd, to: PathEnd): number {
    if (from === to) return LOOPBACK_LATENCY_MS;
    const latency = this.#latency;
    if (typeof latency === 'number') return latency;
    if (typeof latency === 'function') return latency(from.address, to.address);
    if ('byRegion' in latency) return this.#betweenRegions(from.region, to.region, latency.byRegion);
    const share = fractionOfPair(this.#pairSeed, from.ordinal, to.ordinal);
    return latency.minMs + (latency.maxMs - latency.minMs) * share;
  }

  /** Draws a random extra delay for one packet. */
  jitterMs(from: PathEnd, to: PathEnd): number {
    const { jitterMs = 0 } = this.#options;
    return from === to || jitterMs === 0 ? 0 : from.random.between(0, jitterMs);
  }

  /** Loss rate for streams. Excludes cuts and `udpLossRate`. */
  lossRate(from: PathEnd, to: PathEnd): number {
    const { lossRate = 0, losslessAddress } = this.#options;
    return from === to || from.address === losslessAddress || to.address === losslessAddress ? 0 : lossRate;
  }

  /** Decides at random whether to drop a datagram. Always true on a cut path. */
  losesDatagram(from: PathEnd, to: PathEnd): boolean {
    if (from === to) return false;
    if (this.isCut(from, to)) return true;
    const { lossRate = 0, udpLossRate = 0 } = this.#options;
    return from.random.chance(1 - (1 - lossRate) * (1 - udpLossRate));
  }

  /** Decides at random whether to duplicate a datagram. */
  duplicatesDatagram(from: PathEnd, to: PathEnd): boolean {
    return from !== to && from.random.chance(this.#options.udpDuplicateRate ?? 0);
  }

  /** Draws the total delay of a datagram: latency, jitter and any reordering delay. */
  datagramDelayMs(from: PathEnd, to: PathEnd): number {
    const delayMs = this.latencyMs(from, to) + this.jitterMs(from, to);
    if (from === to) return delayMs;
    return from.random.chance(this.#options.udpReorderRate ?? 0)
      ? delayMs + from.random.between(REORDER_DELAY_MS, 2 * REORDER_DELAY_MS)
      : delayMs;
  }

  #betweenRegions(from: number, to: number, latencyMs: (from: string, to: string) => number): number {
    this.#regionLatenciesMs[from] ??= [];
    const known = this.#regionLatenciesMs[from];
    known[to] ??= latencyMs(this.#regions[from]!, this.#regions[to]!);
    return known[to];
  }
}

/** A set of machine addresses. The machines do not have to exist yet. */
class Group {
  readonly #addresses: ReadonlySet<string>;
  /** Cached membership, indexed by ordinal. */
  readonly #isMember: (boolean | undefined)[] = [];

  constructor(addresses: Iterable<string>) {
    this.#addresses = new Set(addresses);
  }

  has({ ordinal, address }: PathEnd): boolean {
    this.#isMember[ordinal] ??= this.#addresses.has(address);
    return this.#isMember[ordinal];
  }
}

/** Hashes an unordered pair to a uniform value in [0, 1), using the MurmurHash3 finaliser. */
function fractionOfPair(seed: number, one: number, other: number): number {
  const low = Math.min(one, other);
  const high = Math.max(one, other);
  return (mix(mix(seed ^ Math.imul(low + 1, 0x9e3779b1)) ^ Math.imul(high + 1, 0x85ebca77)) >>> 0) / 2 ** 32;
}
