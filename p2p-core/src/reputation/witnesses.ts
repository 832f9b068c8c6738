/** Stores the shares that other peers have reported. A report stays after its witness disconnects. */
import type { PeerName } from './peer-name.ts';

/** Bounds both the memory and the look-ups for one priority. */
export const MAX_WITNESSES = 80;
const MAX_SWARMS_PER_WITNESS = 8;
/** One block. It gives witnesses to a seed, which receives nothing. */
const GROUP_VOTE_BYTES = 16 * 1024;

/** The part of a witness's download that came from each peer. The parts add up to 1, unless there are none. */
export type Shares = ReadonlyMap<PeerName, number>;

/**
 * The weight of a witness's word, in bytes. Bytes sent to the witness must not count: colluders would gain weight
 * with each turn at a seed, and use it to win the next turn.
 */
export function witnessWeight(receivedBytes: number, groupSize: number): number {
  return receivedBytes + GROUP_VOTE_BYTES / groupSize;
}

export class Witnesses {
  /** Oldest report first. */
  readonly #entries = new Map<PeerName, { readonly group: string; readonly bySwarm: Map<string, Shares> }>();
  readonly #shares = new Map<PeerName, Shares>();
  readonly #groupSizes = new Map<string, number>();
  readonly #receivedFrom: (witness: PeerName) => number;

  constructor(receivedFrom: (witness: PeerName) => number) {
    this.#receivedFrom = receivedFrom;
  }

  /** The shares of each witness, averaged over the swarms in which it has reported. */
  get shares(): ReadonlyMap<PeerName, Shares> {
    return this.#shares;
  }

  /** The number of witnesses in the address group of a stored witness. */
  groupSizeOf(witness: PeerName): number {
    return this.#groupSizes.get(this.#entries.get(witness)!.group)!;
  }

  /** Replaces the witness's report for one swarm, and returns its shares. Weights must be positive. */
  record(
    { witness, group, swarm }: { witness: PeerName; group: string; swarm: string },
    weights: readonly (readonly [PeerName, number])[],
  ): Shares {
    const bySwarm = this.#entries.get(witness)?.bySwarm ?? new Map<string, Shares>();
    bySwarm.delete(swarm);
    bySwarm.set(swarm, normalise(weights.filter(([peer]) => peer !== witness)));
    if (bySwarm.size > MAX_SWARMS_PER_WITNESS) bySwarm.delete(bySwarm.keys().next().value!);
    const all = [...bySwarm.values()];
    const shares = all.length === 1 ? all[0]! : normalise(all.flatMap((report) => [...report]));
    this.forget(witness);
    this.#entries.set(witness, { group, bySwarm });
    this.#shares.set(witness, shares);
    this.#groupSizes.set(group, (this.#groupSizes.get(group) ?? 0) + 1);
    if (this.#entries.size > MAX_WITNESSES) this.#forgetLightest();
    return shares;
  }

  forget(witness: PeerName): void {
    const group = this.#entries.get(witness)?.group;
    if (group === undefined) return;
    const size = this.groupSizeOf(witness) - 1;
    if (size === 0) this.#groupSizes.delete(group);
    else this.#groupSizes.set(group, size);
    this.#entries.delete(witness);
    this.#shares.delete(witness);
  }

  #forgetLightest(): void {
    const names = [...this.#entries.keys()];
    const weights = names.map((name) => witnessWeight(this.#receivedFrom(name), this.groupSizeOf(name)));
    this.forget(names[weights.indexOf(Math.min(...weights))]!);
  }
}

function normalise(weights: readonly (readonly [PeerName, number])[]): Shares {
  const total = weights.reduce((sum, [, weight]) => sum + weight, 0);
  const shares = new Map<PeerName, number>();
  for (const [peer, weight] of weights) shares.set(peer, (shares.get(peer) ?? 0) + weight / total);
  return shares;
}
