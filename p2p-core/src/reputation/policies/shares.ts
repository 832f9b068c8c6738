import { type ReputationPolicy, testimonies } from '../policy.ts';
import { witnessWeight } from '../witnesses.ts';

/** Hearsay counts half as much as the node's own experience. */
const WITNESS_FACTOR = 0.5;

/**
 * A witness's word weighs as much as the bytes that it gave us, plus its part of its address group's vote. That
 * weight is divided among all the peers that it names, so more identities only split the same credit.
 *
 * Sources: Piatek et al., "One Hop Reputations for Peer to Peer File Sharing Workloads" (2008), and Nasrulin et
 * al., "MeritRank" (2022).
 */
export const shares: ReputationPolicy = {
  name: 'shares',
  usesShares: true,
  usesGroups: true,
  rate: (peer, { accountOf, groupSizeOf, reports }) => ({
    direct: accountOf(peer).received,
    witnesses: testimonies(
      peer,
      reports,
      (witness, share) =>
        WITNESS_FACTOR * witnessWeight(accountOf(witness).received, groupSizeOf(witness)) * share,
    ),
  }),
};
