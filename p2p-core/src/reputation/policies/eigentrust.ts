import type { Address } from '@skep/host';
import { type PeerName, peerNameOf } from '../peer-name.ts';
import { type ReputationPolicy, testimonies } from '../policy.ts';
import type { Shares } from '../witnesses.ts';

/** The part of all trust that returns to the pre-trusted peers in each step. */
const RESTART = 0.15;
const STEPS = 40;
const UPDATE_MS = 10_000;
/** Trust has no unit. This total keeps priorities readable as whole numbers. */
const TOTAL_TRUST = 1e9;

/**
 * Global trust: it starts at the pre-trusted peers, and each peer passes its trust on according to its shares.
 * Give the same object to all nodes, so that it sees every report. Only a simulation can do that.
 * Pre-trust leeches, because a seed names nobody.
 * Source: Kamvar, Schlosser and Garcia-Molina, "The EigenTrust Algorithm" (2003), algorithm 2.
 */
export function createEigenTrust(preTrusted: readonly Address[]): ReputationPolicy {
  const roots = new Set(preTrusted.map(peerNameOf));
  const graph = new Map<PeerName, Shares>();
  let trust = new Map<PeerName, number>();
  let rootTrust = 0;
  let updatedMs = -Infinity;

  function step(): void {
    const next = new Map<PeerName, number>();
    const add = (peer: PeerName, amount: number) => next.set(peer, (next.get(peer) ?? 0) + amount);
    for (const [witness, amount] of trust)
      for (const [peer, share] of graph.get(witness) ?? []) add(peer, (1 - RESTART) * amount * share);
    // The rest includes the trust of peers that name nobody.
    rootTrust = [...next.values()].reduce((rest, amount) => rest - amount, TOTAL_TRUST) / roots.size;
    for (const root of roots) add(root, rootTrust);
    trust = next;
  }

  return {
    name: 'eigentrust',
    usesShares: true,
    usesGroups: true,
    onReport: (witness, shares) => void graph.set(witness, shares),
    rate(peer, { nowMs }) {
      if (nowMs - updatedMs >= UPDATE_MS) {
        updatedMs = nowMs;
        trust = new Map();
        for (let count = 0; count < STEPS; count++) step();
      }
      return {
        direct: roots.has(peer) ? rootTrust : 0,
        witnesses: testimonies(
          peer,
          graph,
          (witness, share) => (1 - RESTART) * (trust.get(witness) ?? 0) * share,
        ),
      };
    },
  };
}
