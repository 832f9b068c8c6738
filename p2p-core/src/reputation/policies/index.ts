import { maxFlow2 } from './max-flow-2.ts';
import { none } from './none.ts';
import { own } from './own.ts';
import { shares } from './shares.ts';

export { createEigenTrust } from './eigentrust.ts';

/** The policies that a node can run on its own, by name. */
export const reputationPolicies = { none, own, 'max-flow-2': maxFlow2, shares } as const;

export type ReputationPolicyName = keyof typeof reputationPolicies;
