/** Stores the shares that other peers have reported. A report stays after its witness disconnects. */
import type { PeerName } from './peer-name.ts';

/** Bounds both the memory and the look-ups for one priority. */
export const MAX_WITNESSES = 80;
const MAX_SWARMS_PER_WITNESS = 8;

/** The part of a witness's download that came from each peer. The parts add up to 1, unless there are none. */
export type Shares = ReadonlyMap<PeerName, number>;

export class Witnesses {
  readonly #bySwarm = new Map<PeerName, Map<string, Shares>>();
  readonly #shares = new Map<PeerName, Shares>();
  readonly #weightOf: (witness: PeerName) => number;

  /** When the store is full, it drops the witness with the lowest `weightOf`. */
  constructor(weightOf: (witness: PeerName) => number) {
    this.#weightOf = weightOf;
  }

  /** The shares of each witness, averaged over the swarms in which it has reported. */
  get shares(): ReadonlyMap<PeerName, Shares> {
    return this.#shares;
  }

  /** Replaces the witness's report for one swarm, and returns its shares. Weights must be positive. */
  record(witness: PeerName, swarm: string, weights: readonly (readonly [PeerName, number])[]): Shares {
    const reports = this.#bySwarm.get(witness) ?? new Map<string, Shares>();
    reports.delete(swarm);
    reports.set(swarm, normalise(weights.filter(([peer]) => peer !== witness)));
    if (reports.size > MAX_SWARMS_PER_WITNESS) reports.delete(reports.keys().next().value!);
    const all = [...reports.values()];
    const shares = all.length === 1 ? all[0]! : normalise(all.flatMap((report) => [...report]));
    this.#bySwarm.set(witness, reports);
    this.#shares.set(witness, shares);
    if (this.#shares.size > MAX_WITNESSES) {
      const names = [...this.#shares.keys()];
      const sizes = names.map(this.#weightOf);
      this.forget(names[sizes.indexOf(Math.min(...sizes))]!);
    }
    return shares;
  }

  forget(witness: PeerName): void {
    this.#bySwarm.delete(witness);
    this.#shares.delete(witness);
  }
}

function normalise(weights: readonly (readonly [PeerName, number])[]): Shares {
  const total = weights.reduce((sum, [, weight]) => sum + weight, 0);
  const shares = new Map<PeerName, number>();
  for (const [peer, weight] of weights) shares.set(peer, (shares.get(peer) ?? 0) + weight / total);
  return shares;
}
