import type { ReputationPolicy } from '../policy.ts';

/**
 * Counts only the bytes that this node received. Lies have no effect, but a seed learns nothing.
 * Source: eMule's credits, in Kulbak and Bickson, "The eMule Protocol Specification" (2005). Unlike eMule, this
 * policy does not divide by the bytes sent, because that rewards an attacker for using many identities.
 */
export const own: ReputationPolicy = {
  name: 'own',
  usesShares: false,
  usesGroups: true,
  rate: (peer, { accountOf }) => ({ direct: accountOf(peer).received, witnesses: [] }),
};
