import { type ReputationPolicy, testimonies } from '../policy.ts';

/** Below 1, so that the credit of identities that praise each other shrinks with each round. */
const WITNESS_FACTOR = 0.5;

/**
 * A witness's word weighs as much as the bytes exchanged with it, divided among all the peers that it names.
 * More identities only split the same credit. Sent bytes count so that a seed has witnesses too.
 * Sources: Piatek et al., "One Hop Reputations for Peer to Peer File Sharing Workloads" (2008), and Nasrulin et
 * al., "MeritRank" (2022).
 */
export const shares: ReputationPolicy = {
  name: 'shares',
  usesShares: true,
  usesGroups: true,
  rate: (peer, { accountOf, reports }) => ({
    direct: accountOf(peer).received,
    witnesses: testimonies(peer, reports, (witness, share) => {
      const { received, sent } = accountOf(witness);
      return WITNESS_FACTOR * (received + sent) * share;
    }),
  }),
};
