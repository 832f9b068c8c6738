/** Counts the payload that a node has exchanged with each peer, over all torrents. Old bytes count less. */
import type { PeerName } from './peer-name.ts';

const HALF_LIFE_MS = 7 * 24 * 3_600_000;
export const MAX_ACCOUNTS = 10_000;

export interface Account {
  /** Verified bytes from the peer. */
  readonly received: number;
  /** Bytes to the peer. */
  readonly sent: number;
}

const empty: Account = { received: 0, sent: 0 };

export class Ledger {
  readonly #accounts = new Map<PeerName, Account & { readonly atMs: number }>();

  get peers(): Iterable<PeerName> {
    return this.#accounts.keys();
  }

  accountOf(peer: PeerName, nowMs: number): Account {
    const account = this.#accounts.get(peer);
    if (account === undefined) return empty;
    const decay = 0.5 ** ((nowMs - account.atMs) / HALF_LIFE_MS);
    return { received: account.received * decay, sent: account.sent * decay };
  }

  add(peer: PeerName, { received, sent }: Account, nowMs: number): void {
    const old = this.accountOf(peer, nowMs);
    this.#accounts.set(peer, { received: old.received + received, sent: old.sent + sent, atMs: nowMs });
    if (this.#accounts.size > MAX_ACCOUNTS) this.#trim(nowMs);
  }

  forget(peer: PeerName): void {
    this.#accounts.delete(peer);
  }

  /** Drops the tenth that gave least, so identities that only take cannot push out a peer that gave. */
  #trim(nowMs: number): void {
    const smallestFirst = [...this.peers]
      .map((peer) => ({ peer, ...this.accountOf(peer, nowMs) }))
      .sort((a, b) => a.received - b.received || a.sent - b.sent);
    for (const { peer } of smallestFirst.slice(0, MAX_ACCOUNTS / 10)) this.forget(peer);
  }
}
