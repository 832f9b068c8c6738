/** Reputation in a cluster: the choice of a policy, and the figures that nodes report. */
import * as z from 'zod';

export const PolicyName = z.enum(['none', 'own', 'max-flow-2', 'eigentrust', 'shares']);
export type PolicyName = z.infer<typeof PolicyName>;
