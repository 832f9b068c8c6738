/**
 * The peers a torrent knows of: where they are, and when to try them again. Pure.
 *
 * A failed connection doubles the wait before the next try. A peer that sent corrupt data is banned for a time, which
 * grows each time: its disk may be repaired, and it may be the only peer. The ban holds for the remote address of the
 * connection, not for its host, which honest peers may share, nor for a peer id alone, which anyone can claim.
 */
import { formatAddress } from '../host/address.ts';
import type { Address } from '../host/host.ts';
import type { PeerFailure } from './status.ts';

const FIRST_RETRY_MS = 1_000;
const MAX_RETRY_MS = 5 * 60_000;
/** Until so many peers are known, each is tried more often: it may be the only one. It may not run yet, or have bad memory. */
const FEW = 8;
const MAX_RETRY_OF_FEW_MS = 15_000;
const MAX_KNOWN = 2_000;
const MAX_BANS = 10_000;
const FIRST_BAN_MS = 2_000;
const BAN_GROWTH = 4;
const MAX_BAN_MS = 3_600_000;

interface Entry {
  readonly address: Address;
  failures: number;
  /** Why the last connection failed; undefined if it did not. */
  failure: PeerFailure | undefined;
  nextTryMs: number;
  isBusy: boolean;
  /** It was a seed when last seen: of no use to a seed. */
  isSeed: boolean;
  wasConnected: boolean;
}

export class PeerBook {
  readonly #entries = new Map<string, Entry>();
  /** By address, and by host and peer id. */
  readonly #bans = new Map<string, { readonly untilMs: number; readonly lengthMs: number }>();
  /** Our own addresses. */
  readonly #own = new Set<string>();

  get size(): number {
    return this.#entries.size;
  }

  /** Adds an address, if it is one that can be connected to. True if it is new. */
  add(address: Address): boolean {
    const key = formatAddress(address);
    if (address.port < 1 || address.port > 65535 || this.#own.has(key) || this.#entries.has(key))
      return false;
    if (this.#entries.size >= MAX_KNOWN && !this.#evict()) return false;
    this.#entries.set(key, {
      address,
      failures: 0,
      failure: undefined,
      nextTryMs: 0,
      isBusy: false,
      isSeed: false,
      wasConnected: false,
    });
    return true;
  }

  /** Forgets that the peer was a seed or unreachable, because it may have restarted. A ban stays. */
  retrySoon(address: Address, nowMs: number): void {
    const entry = this.#entries.get(formatAddress(address));
    if (entry === undefined) return;
    entry.isSeed = false;
    entry.failures = 0;
    entry.nextTryMs = Math.min(entry.nextTryMs, nowMs + FIRST_RETRY_MS);
  }

  /** Up to `count` addresses to try now, those that failed least first; each is busy until told otherwise. */
  take(count: number, isSeeding: boolean, nowMs: number): Address[] {
    if (count <= 0) return [];
    const ready = [...this.#entries.values()].filter(
      (entry) =>
        !entry.isBusy &&
        entry.nextTryMs <= nowMs &&
        !(isSeeding && entry.isSeed) &&
        !this.isBanned(entry.address, nowMs),
    );
    const chosen = ready.sort((a, b) => a.failures - b.failures).slice(0, count);
    for (const entry of chosen) entry.isBusy = true;
    return chosen.map((entry) => entry.address);
  }

  /** A connection with the peer that listens there is up. */
  connected(address: Address): void {
    this.add(address);
    const entry = this.#entries.get(formatAddress(address));
    if (entry === undefined) return;
    entry.isBusy = true;
    entry.wasConnected = true;
    entry.failure = undefined;
  }

  /** The connection, or the try, has ended. `chance` in [0, 1) spreads retries, so that two peers do not stay in step. */
  ended(
    address: Address,
    outcome: { failure: PeerFailure | undefined; isSeed: boolean },
    nowMs: number,
    chance: number,
  ): void {
    const entry = this.#entries.get(formatAddress(address));
    if (entry === undefined) return;
    entry.isBusy = false;
    entry.isSeed = outcome.isSeed;
    entry.failure = outcome.failure;
    entry.failures = outcome.failure === undefined ? 0 : entry.failures + 1;
    const mostMs = this.#entries.size <= FEW ? MAX_RETRY_OF_FEW_MS : MAX_RETRY_MS;
    const waitMs = Math.min(mostMs, FIRST_RETRY_MS * 2 ** entry.failures);
    entry.nextTryMs = nowMs + waitMs * (0.5 + chance);
  }

  /** `address`: the remote end of the connection. With `peerIdHex`, also bans who connects from that host by this peer id. */
  ban(address: Address, peerIdHex: string | undefined, nowMs: number): void {
    const key = formatAddress(address);
    const last = this.#bans.get(key);
    // One connection can have several corrupt pieces under way.
    if (last !== undefined && last.untilMs > nowMs) return;
    const mostMs = this.#entries.size <= FEW ? MAX_RETRY_OF_FEW_MS : MAX_BAN_MS;
    const lengthMs = Math.min(mostMs, last === undefined ? FIRST_BAN_MS : last.lengthMs * BAN_GROWTH);
    for (const each of peerIdHex === undefined ? [key] : [key, nameOf(address, peerIdHex)]) {
      this.#bans.delete(each);
      this.#bans.set(each, { untilMs: nowMs + lengthMs, lengthMs });
    }
    for (const oldest of this.#bans.keys()) {
      if (this.#bans.size <= MAX_BANS) break;
      this.#bans.delete(oldest);
    }
  }

  /** The address is our own. */
  avoid(address: Address): void {
    this.#own.add(formatAddress(address));
    this.#entries.delete(formatAddress(address));
  }

  /** `peerIdHex`: of a peer that has connected to us, from a port that tells nothing. */
  isBanned(address: Address, nowMs: number, peerIdHex = ''): boolean {
    if (this.#bans.size === 0) return false;
    const keys = [formatAddress(address), nameOf(address, peerIdHex)];
    return keys.some((key) => (this.#bans.get(key)?.untilMs ?? 0) > nowMs);
  }

  countBanned(nowMs: number): number {
    if (this.#bans.size === 0) return 0;
    return [...this.#entries.values()].filter(({ address }) => this.isBanned(address, nowMs)).length;
  }

  /** Addresses whose last connection failed, counted by reason. */
  countFailed(): Partial<Record<PeerFailure, number>> {
    const counts: Partial<Record<PeerFailure, number>> = {};
    for (const { failure } of this.#entries.values())
      if (failure !== undefined) counts[failure] = (counts[failure] ?? 0) + 1;
    return counts;
  }

  /** Addresses worth going back to after a restart, those that were connected first. */
  worthKeeping(count: number): Address[] {
    return [...this.#entries.values()]
      .filter((entry) => entry.wasConnected || entry.failures < 3)
      .sort((a, b) => Number(b.wasConnected) - Number(a.wasConnected))
      .slice(0, count)
      .map((entry) => entry.address);
  }

  #evict(): boolean {
    let worst: [string, Entry] | undefined;
    for (const item of this.#entries) {
      const [, entry] = item;
      if (!entry.isBusy && (worst === undefined || entry.failures > worst[1].failures)) worst = item;
    }
    return worst !== undefined && this.#entries.delete(worst[0]);
  }
}

function nameOf({ host }: Address, peerIdHex: string): string {
  return `${host} ${peerIdHex}`;
}
