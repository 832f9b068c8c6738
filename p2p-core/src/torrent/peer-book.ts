/**
 * A torrent's known peer addresses, with their retry times and bans. It does no I/O.
 *
 * Each failed connection doubles the retry delay. A peer that sends corrupt data is banned, for longer each
 * time. Bans expire because the peer may be repaired, and it may be the only source. A ban covers a host and
 * port. It never covers a whole host, which honest peers may share, or a peer id alone, which anyone can
 * claim.
 */
import { formatAddress } from '../host/address.ts';
import type { Address } from '../host/host.ts';
import type { PeerFailure } from './status.ts';

const FIRST_RETRY_MS = 1_000;
const MAX_RETRY_MS = 5 * 60_000;
/**
 * With this many known peers or fewer, retry delays and bans stay short, because each peer may be the only
 * source. Its failure may be temporary, such as a late start or a memory error.
 */
const SMALL_SWARM_SIZE = 8;
const SMALL_SWARM_MAX_RETRY_MS = 15_000;
const MAX_KNOWN = 2_000;
const MAX_BANS = 10_000;
const FIRST_BAN_MS = 2_000;
const BAN_GROWTH = 4;
const MAX_BAN_MS = 3_600_000;

interface Entry {
  readonly address: Address;
  failures: number;
  /** Why the last connection failed, if it did. */
  failure: PeerFailure | undefined;
  nextTryMs: number;
  isBusy: boolean;
  /** The peer was a seed when last seen, so we skip it while seeding. */
  isSeed: boolean;
  wasConnected: boolean;
}

export class PeerBook {
  readonly #entries = new Map<string, Entry>();
  /** Keyed by address, and also by host plus peer id. */
  readonly #bans = new Map<string, { readonly untilMs: number; readonly lengthMs: number }>();
  /** Our own addresses. */
  readonly #own = new Set<string>();

  get size(): number {
    return this.#entries.size;
  }

  /** Adds an address unless it is known, invalid or our own. Returns true if it was added. */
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

  /** Returns up to `count` addresses to connect to, fewest failures first. They stay busy until `ended`. */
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

  /** Records a connection to the peer that listens at `address`. */
  connected(address: Address): void {
    this.add(address);
    const entry = this.#entries.get(formatAddress(address));
    if (entry === undefined) return;
    entry.isBusy = true;
    entry.wasConnected = true;
    entry.failure = undefined;
  }

  /**
   * Schedules a retry after a connection closed or failed. `jitter` is a random number in [0, 1) that keeps
   * two peers from retrying at the same time.
   */
  ended(
    address: Address,
    outcome: { failure: PeerFailure | undefined; isSeed: boolean },
    nowMs: number,
    jitter: number,
  ): void {
    const entry = this.#entries.get(formatAddress(address));
    if (entry === undefined) return;
    entry.isBusy = false;
    entry.isSeed = outcome.isSeed;
    entry.failure = outcome.failure;
    entry.failures = outcome.failure === undefined ? 0 : entry.failures + 1;
    const maxMs = this.#entries.size <= SMALL_SWARM_SIZE ? SMALL_SWARM_MAX_RETRY_MS : MAX_RETRY_MS;
    const waitMs = Math.min(maxMs, FIRST_RETRY_MS * 2 ** entry.failures);
    entry.nextTryMs = nowMs + waitMs * (0.5 + jitter);
  }

  /** Bans a remote address. With `peerIdHex`, also bans incoming connections from that host with that id. */
  ban(address: Address, peerIdHex: string | undefined, nowMs: number): void {
    const key = formatAddress(address);
    const last = this.#bans.get(key);
    // Several corrupt pieces from one connection count as one ban.
    if (last !== undefined && last.untilMs > nowMs) return;
    const maxMs = this.#entries.size <= SMALL_SWARM_SIZE ? SMALL_SWARM_MAX_RETRY_MS : MAX_BAN_MS;
    const lengthMs = Math.min(maxMs, last === undefined ? FIRST_BAN_MS : last.lengthMs * BAN_GROWTH);
    for (const each of peerIdHex === undefined ? [key] : [key, nameOf(address, peerIdHex)]) {
      this.#bans.delete(each);
      this.#bans.set(each, { untilMs: nowMs + lengthMs, lengthMs });
    }
    for (const oldest of this.#bans.keys()) {
      if (this.#bans.size <= MAX_BANS) break;
      this.#bans.delete(oldest);
    }
  }

  /** Marks the address as our own, so that it is never tried. */
  avoid(address: Address): void {
    this.#own.add(formatAddress(address));
    this.#entries.delete(formatAddress(address));
  }

  /** Pass `peerIdHex` for incoming connections, because their source port does not identify the peer. */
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

  /** Returns addresses for the resume state, starting with peers that we have connected to. */
  addressesToSave(count: number): Address[] {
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
