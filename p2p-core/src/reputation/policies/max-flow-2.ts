import { type ReputationPolicy, testimonies } from '../policy.ts';

/**
 * The maximum flow from the peer to this node, over paths of at most two hops. Each peer's flow is computed
 * separately, so a witness can lend its whole weight to every identity that it names. Use it only to compare.
 *
 * Source: Meulpolder et al., "BarterCast" (2009). BarterCast reports bytes, but `sk_credit` carries only ratios.
 * This version scales a witness's claims so that the largest equals the bytes exchanged with the witness.
 */
export const maxFlow2: ReputationPolicy = {
  name: 'max-flow-2',
  usesShares: true,
  usesGroups: true,
  rate: (peer, { accountOf, reports }) => ({
    direct: accountOf(peer).received,
    witnesses: testimonies(peer, reports, (witness, share) => {
      const { received, sent } = accountOf(witness);
      const capacity = received + sent;
      return capacity && (capacity * share) / Math.max(...reports.get(witness)!.values());
    }),
  }),
};
