import type { ReputationPolicy } from '../policy.ts';

/**
 * Gives no peer any credit, so only tit-for-tat and equal turns remain.
 * Source: Cohen, "Incentives Build Robustness in BitTorrent" (2003).
 */
export const none: ReputationPolicy = {
  name: 'none',
  usesShares: false,
  usesGroups: false,
  rate: () => ({ direct: 0, witnesses: [] }),
};
