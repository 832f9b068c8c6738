export { bindId, isBoundTo } from './bound-id.ts';
export { createDht, type Dht, type DhtStats, type Pong } from './dht.ts';
export type { GuestOptions } from './guests.ts';
export type { LookupWatcher } from './lookups/running-lookup.ts';
export type { DhtContact, SurveyAnswer, SurveyQuery } from './lookups/survey.ts';
export type { StoreResult } from './networks.ts';
export type { DhtOptions } from './options.ts';
export type { RepeatOptions } from './peer-search.ts';
export type { RateLimits } from './rate-limiter.ts';
export {
  type DhtItem,
  type ItemKey,
  MAX_SALT_BYTES,
  MAX_VALUE_BYTES,
  type MutableItem,
  publicKeyOf,
  signItem,
  targetOf,
} from './storage/item.ts';
export * from './storage/mutable-torrent.ts';
export type { PeerStoreOptions } from './storage/peer-store.ts';
export type { SwarmSize } from './storage/scrape.ts';
