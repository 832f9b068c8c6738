/** Reputation in a cluster: the choice of a policy, and the figures that nodes report. */
import * as z from 'zod';
import { SlotName } from './identity.ts';
import { Amount } from './torrent-holding.ts';

export const PolicyName = z.enum(['none', 'own', 'max-flow-2', 'eigentrust', 'shares']);
export type PolicyName = z.infer<typeof PolicyName>;

/** Totals of one honest machine, from which experiments compute their metrics. */
export const ReputationTally = z.object({
  /** Payload sent to all peers. */
  sentBytes: Amount,
  /** The part of `sentBytes` that went to attackers. */
  sentToAttackersBytes: Amount,
  /** Bytes of `sk_credit` messages sent. */
  creditBytes: Amount,
  /** Number of bans that hit an honest peer. */
  honestBans: Amount,
});
export type ReputationTally = z.infer<typeof ReputationTally>;

/** Max lengths of the lists and texts in a `ReputationView`. */
export const reputationLimits = {
  peers: 100,
  witnesses: 3,
  bans: 100,
  addressLength: 64,
  reasonLength: 200,
} as const;

const namedPeer = {
  address: z
    .string()
    .max(reputationLimits.addressLength)
    .describe('The address by which the node knows the peer.'),
  slot: SlotName.optional().describe('The slot with this address, if the cluster has one.'),
};

export const ReputationView = z
  .object({
    policy: z.string().max(40),
    peerCount: Amount.describe('Number of peers that the node knows, including those not listed.'),
    peers: z
      .array(
        z.object({
          ...namedPeer,
          priority: Amount.describe('The sum of `direct` and `reported`.'),
          direct: Amount.describe('Credit for verified bytes that the peer sent to this node.'),
          reported: Amount.describe('Credit from the reports of other peers.'),
          sentBytes: Amount.describe('Payload that this node sent to the peer.'),
          isOnParole: z.boolean().describe('The peer was banned recently, so reports give it no credit.'),
          witnesses: z
            .array(z.object({ ...namedPeer, credit: Amount }))
            .max(reputationLimits.witnesses)
            .describe('The peers that add most to `reported`.'),
        }),
      )
      .max(reputationLimits.peers)
      .describe('Highest priority first.'),
    banCount: Amount.describe('Number of active bans, including those not listed.'),
    bans: z
      .array(
        z.object({ ...namedPeer, reason: z.string().max(reputationLimits.reasonLength), endsInMs: Amount }),
      )
      .max(reputationLimits.bans),
  })
  .meta({ id: 'Reputation', description: 'The peers that one node trusts or has banned, with the reasons.' });
export type ReputationView = z.infer<typeof ReputationView>;
