/** Reputation decides which peers get a node's upload first. See docs/how-to/use-reputation.md#the-rule. */
export type { Ban } from './bans.ts';
export * from './credit-message.ts';
export type { Account } from './ledger.ts';
export { type PeerName, peerNameOf, subnetOf } from './peer-name.ts';
export * from './policies/index.ts';
export * from './policy.ts';
export type { ReputationView, Standing } from './reputation.ts';
export type { Shares } from './witnesses.ts';
