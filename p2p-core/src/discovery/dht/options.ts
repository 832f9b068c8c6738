import type { Address } from '@skep/host';
import type { GuestOptions } from './guests.ts';
import type { LookupWatcher } from './lookups/running-lookup.ts';
import type { RateLimits } from './rate-limiter.ts';
import type { PeerStoreOptions } from './storage/peer-store.ts';

/** The settings of a DHT node (BEP 5), for `createDht`. */
export interface DhtOptions {
  /** The address to bind. `::` serves IPv4 and IPv6, with a routing table for each (BEP 32). Port 0 selects a free port. */
  readonly local: Address;
  /**
   * A fixed id of 20 bytes. By default, the node starts with the id in `snapshot` or a random one. It takes a
   * matching id once it knows its public address (BEP 42).
   */
  readonly nodeId?: Uint8Array;
  /** IP addresses of the nodes to join through. May be empty, and may include our own address. */
  readonly bootstrap: readonly Address[];
  /** Send queries but do not answer any (BEP 43). Use it for unreachable or short-lived nodes. */
  readonly readOnly?: boolean;
  /**
   * Ignore nodes whose ids do not match their public addresses (BEP 42). This makes attacks more expensive, but
   * also excludes honest nodes of older clients. @default false
   */
  readonly enforceNodeIds?: boolean;
  /** The result of `snapshot()` before a restart. An invalid snapshot is ignored. */
  readonly snapshot?: Uint8Array;
  /**
   * Limits on incoming queries. The defaults are 50 per second per address and port, and 1,000 per second per
   * IP address. A burst may use 4 seconds of that allowance.
   */
  readonly rateLimits?: Partial<RateLimits>;
  /** Keeps this DHT apart from the public one, although senders on the internet can reach it. See `Dht.setPublicHosts`. */
  readonly guests?: GuestOptions | undefined;
  readonly peerStore?: PeerStoreOptions;
  readonly watchLookup?: LookupWatcher | undefined;
}
