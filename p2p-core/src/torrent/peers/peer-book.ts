/**
 * A torrent's known peer addresses, with their retry times. It does no I/O. Each failed connection doubles the
 * retry delay.
 */
import { type Address, formatAddress } from '@skep/host';
import { backoffMs } from '@skep/host/timing';
import type { PeerFailure } from '../status.ts';

const FIRST_RETRY_MS = 1_000;
const MAX_RETRY_MS = 5 * 60_000;
/**
 * With this many known peers or fewer, retry delays stay short, because each peer may be the only
 * source. Its failure may be temporary, such as a late start.
 */
const SMALL_SWARM_SIZE = 8;
const SMALL_SWARM_MAX_RETRY_MS = 15_000;
/** Bounds on the addresses of one torrent. They override its share of the node's total. */
const MIN_KNOWN = 50;
const MAX_KNOWN = 2_000;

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
  /** Only a public source, such as the DHT, has named the address. */
  isPublic: boolean;
  /** The canonical priority (BEP 40), once it is known. */
  priority: number | undefined;
}

export class PeerBook {
  readonly #entries = new Map<string, Entry>();
  /** Our own addresses. */
  readonly #own = new Set<string>();
  readonly #priorityOf: (address: Address) => number | undefined;
  readonly #share: () => number;

  /** `share` returns how many addresses the book may hold now. */
  constructor(
    priorityOf: (address: Address) => number | undefined = () => undefined,
    share = () => MAX_KNOWN,
  ) {
    this.#share = share;
    this.#priorityOf = priorityOf;
  }

  get size(): number {
    return this.#entries.size;
  }

  get addresses(): Address[] {
    return [...this.#entries.values()].map(({ address }) => address);
  }

  /** Adds an address unless it is known, invalid or our own. Returns true if it was added. */
  add(address: Address, isPublic = false): boolean {
    const key = formatAddress(address);
    const known = this.#entries.get(key);
    if (known !== undefined) known.isPublic &&= isPublic;
    if (address.port < 1 || address.port > 65535 || this.#own.has(key) || known !== undefined) return false;
    const maxKnown = Math.max(MIN_KNOWN, Math.min(this.#share(), MAX_KNOWN));
    while (this.#entries.size >= maxKnown) if (!this.#evict()) return false;
    this.#entries.set(key, {
      address,
      failures: 0,
      failure: undefined,
      nextTryMs: 0,
      isBusy: false,
      isSeed: false,
      wasConnected: false,
      isPublic,
      priority: undefined,
    });
    return true;
  }

  /** Forgets that the peer was a seed or unreachable, because it may have restarted. */
  retrySoon(address: Address, nowMs: number): void {
    const entry = this.#entries.get(formatAddress(address));
    if (entry === undefined) return;
    entry.isSeed = false;
    entry.failures = 0;
    entry.nextTryMs = Math.min(entry.nextTryMs, nowMs + FIRST_RETRY_MS);
  }

  /** Ends the retry delays of peers that once answered and then fell silent. */
  retryLost(nowMs: number): void {
    for (const entry of this.#entries.values())
      if (entry.wasConnected && entry.failure === 'timeout')
        entry.nextTryMs = Math.min(entry.nextTryMs, nowMs);
  }

  /** Forgets the addresses that only public sources have named (BEP 27). */
  forgetPublic(): void {
    for (const [key, { isPublic }] of this.#entries) if (isPublic) this.#entries.delete(key);
  }

  /**
   * Returns up to `count` addresses to connect to: fewest failures first, then highest canonical priority. They
   * stay busy until `ended`.
   */
  take(count: number, isSeeding: boolean, nowMs: number, isWanted: (address: Address) => boolean): Address[] {
    if (count <= 0) return [];
    const ready = [...this.#entries.values()].filter(
      (entry) =>
        !entry.isBusy && entry.nextTryMs <= nowMs && !(isSeeding && entry.isSeed) && isWanted(entry.address),
    );
    if (ready.length > count) for (const entry of ready) entry.priority ??= this.#priorityOf(entry.address);
    ready.sort((a, b) => a.failures - b.failures || (b.priority ?? 0) - (a.priority ?? 0));
    const chosen = ready.slice(0, count);
    for (const entry of chosen) entry.isBusy = true;
    return chosen.map((entry) => entry.address);
  }

  /** Records a connection to the peer that listens at `address`. */
  connected(address: Address): void {
    if (!this.#entries.has(formatAddress(address))) this.add(address);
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
    const waitMs = backoffMs({ firstMs: FIRST_RETRY_MS, maxMs }, entry.failures);
    entry.nextTryMs = nowMs + waitMs * (0.5 + jitter);
  }

  /** Marks the address as our own, so that it is never tried. */
  avoid(address: Address): void {
    this.#own.add(formatAddress(address));
    this.#entries.delete(formatAddress(address));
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
