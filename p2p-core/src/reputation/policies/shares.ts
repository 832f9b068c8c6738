import { type ReputationPolicy, testimonies } from '../policy.ts';
import { witnessWeight } from '../witnesses.ts';

/** Hearsay counts half as much as the node's own experience. */
const WITNESS_FACTOR = 0.5;

/**
 * A witness's word weighs as much as the bytes that it gave us. That weight is divided among all the peers that it
 * names, so more identities only split the same credit.
 *
 * A seed receives nothing, so it also counts each address group's vote. A leech does not: votes are free, and would
 * put attackers ahead of honest newcomers.
 *
 * Sources: Piatek et al., "One Hop Reputations for Peer to Peer File Sharing Workloads" (2008), and Nasrulin et
 * al., "MeritRank" (2022).
 */
export const shares: ReputationPolicy = {
  name: 'shares',
  usesShares: true,
  usesGroups: true,
  rate: (peer, { accountOf, groupSizeOf, reports, isSeeding }) => ({
    direct: accountOf(peer).received,
    witnesses: testimonies(peer, reports, (witness, share) => {
      const { received } = accountOf(witness);
      return WITNESS_FACTOR * (isSeeding ? witnessWeight(received, groupSizeOf(witness)) : received) * share;
    }),
  }),
};
