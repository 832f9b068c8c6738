/**
 * A slanderer uploads like an honest peer, so that its word has weight. It then reports that the honest peers
 * gave it nothing, which is the worst that `sk_credit` can say. Its accomplices get the praise instead.
 * Source: Hoffman et al., "A Survey of Attack and Defense Techniques for Reputation Systems", 2009.
 */
import { encodeCredit, MAX_CREDIT_WEIGHT, MAX_CREDITS } from '../reputation/index.ts';
import { type Attack, victimsOf } from './attack.ts';
import { liar } from './liar.ts';

export const slander: Attack = (context) => ({
  options: liar(() => {
    const praised = context.roster().accomplices.map((address) => ({ address, weight: MAX_CREDIT_WEIGHT }));
    const denied = victimsOf(context).map((address) => ({ address, weight: 0 }));
    return [encodeCredit([...praised, ...denied].slice(0, MAX_CREDITS))];
  }),
});
