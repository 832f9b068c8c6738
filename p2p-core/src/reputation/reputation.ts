/** One node's opinion of its peers, shared by all of its torrents. See docs/how-to/use-reputation.md#the-rule. */
import { type Address, addressFamily, type Clock } from '@skep/host';
import { type Ban, Bans } from './bans.ts';
import { type Credit, MAX_CREDIT_WEIGHT, MAX_CREDITS } from './credit-message.ts';
import { type Account, Ledger } from './ledger.ts';
import { isLocalhost, machineOf, type PeerName, peerNameOf, subnetOf } from './peer-name.ts';
import type { Rating, ReputationPolicy, Testimony } from './policy.ts';
import { encodeSnapshot, restoreSnapshot } from './snapshot.ts';
import { Witnesses } from './witnesses.ts';

const MAIN_WITNESSES = 3;

/** A peer's priority and its reasons. Amounts are in bytes, except for the priorities of `eigentrust`. */
export interface Standing extends Account {
  readonly peer: PeerName;
  /** `direct` + `reported`. */
  readonly priority: number;
  /** The credit from the node's own experience. */
  readonly direct: number;
  /** The credit from all witnesses. */
  readonly reported: number;
  /** The three witnesses that add most, largest first. */
  readonly witnesses: readonly Testimony[];
  /** The peer was banned within the last week, so witnesses cannot give it credit. */
  readonly isOnParole: boolean;
}

type TransferListener = (peer: PeerName, received: number, sent: number) => void;

/** The read-only side of a node's reputation. */
export interface ReputationView {
  readonly policyName: string;
  /** Bytes of `sk_credit` messages, including their headers and the messages that the node ignored. */
  readonly traffic: { readonly sentBytes: number; readonly receivedBytes: number };
  /** The peers that the node has traded with or heard of, highest priority first, as a seed rates them. Omits banned peers. */
  standings(limit?: number): Standing[];
  /** The current bans, oldest first. */
  bans(): Ban[];
  /** Calls `listener` for sent and verified payload. Returns a function that removes the listener. */
  onTransfer(listener: TransferListener): () => void;
  /** Calls `listener` for each new ban. Returns a function that removes the listener. */
  onBan(listener: (ban: Ban) => void): () => void;
}

export class Reputation implements ReputationView {
  readonly traffic = { sentBytes: 0, receivedBytes: 0 };
  /** Our address on the newest connection. Witnesses name us too, and `standings` leaves us out. */
  ownAddress: Address | undefined;
  /** The address group of an IP address: its subnet, or only its machine if the policy uses no groups. */
  readonly groupOf: (host: string) => string;
  readonly #clock: Clock;
  readonly #policy: ReputationPolicy;
  readonly #epochMs: number;
  readonly #ledger = new Ledger();
  readonly #bans = new Bans();
  readonly #transferListeners = new Set<TransferListener>();
  readonly #banListeners = new Set<(ban: Ban) => void>();
  readonly #witnesses = new Witnesses((witness) => this.#ledger.accountOf(witness, this.#nowMs).received);

  constructor({ clock, policy }: { clock: Clock; policy: ReputationPolicy }, addressGroupOf = subnetOf) {
    this.groupOf = policy.usesGroups ? addressGroupOf : machineOf;
    this.#clock = clock;
    this.#policy = policy;
    this.#epochMs = clock.wallTime() - clock.now();
  }

  /** The time of day, unaffected by changes to the system clock while the node runs. */
  get #nowMs(): number {
    return Math.floor(this.#epochMs + this.#clock.now());
  }

  get policyName(): string {
    return this.#policy.name;
  }

  /** Counts payload. Count received bytes only after their piece is verified. */
  recordTransfer(peer: PeerName, { received = 0, sent = 0 }: Partial<Account>): void {
    if (!this.isBanned(peer)) this.#ledger.add(peer, { received, sent }, this.#nowMs);
    for (const listener of this.#transferListeners) listener(peer, received, sent);
  }

  onTransfer(listener: TransferListener): () => void {
    this.#transferListeners.add(listener);
    return () => void this.#transferListeners.delete(listener);
  }

  /** Records the credits that the peer at `from` sent in one swarm. They replace its earlier ones. */
  recordCredits(from: Address, swarm: string, credits: readonly Credit[]): void {
    const witness = peerNameOf(from);
    if (this.isBanned(witness)) return;
    const weights = credits
      // Another machine's localhost is not ours.
      .filter(({ address }) => isLocalhost(from.host) || !isLocalhost(address.host))
      .map(({ address, weight }) => [peerNameOf(address), weight] as const);
    const shares = this.#witnesses.record({ witness, group: this.groupOf(from.host), swarm }, weights);
    this.#policy.onReport?.(witness, shares);
  }

  /** Our own report: the peers of `among` that gave us most, at most 50, weighted by their bytes. */
  creditsFor(among: readonly Address[]): Credit[] {
    const nowMs = this.#nowMs;
    const givers = [...new Map(among.map((address) => [peerNameOf(address), address]))]
      .map(([peer, address]) => ({ address, bytes: this.#ledger.accountOf(peer, nowMs).received }))
      // An IPv6 address with a scope has no compact form.
      .filter(({ address, bytes }) => bytes > 0 && addressFamily(address.host) !== undefined)
      .sort((a, b) => b.bytes - a.bytes)
      .slice(0, MAX_CREDITS);
    return givers
      .map(({ address, bytes }) => ({
        address,
        weight: Math.round((MAX_CREDIT_WEIGHT * bytes) / givers[0]!.bytes),
      }))
      .filter(({ weight }) => weight > 0);
  }

  /** Returns 0 for a stranger. Without `usesReports`, only the node's own experience counts. */
  priorityOf(peer: PeerName, { isSeeding = true, usesReports = true } = {}): number {
    const { direct, witnesses } = this.#rate(peer, this.#nowMs, isSeeding);
    return direct + (usesReports ? totalOf(witnesses) : 0);
  }

  standings(limit = Infinity): Standing[] {
    const nowMs = this.#nowMs;
    const peers = new Set<PeerName>();
    for (const shares of this.#witnesses.shares.values()) for (const peer of shares.keys()) peers.add(peer);
    if (this.ownAddress !== undefined) peers.delete(peerNameOf(this.ownAddress));
    for (const peer of this.#ledger.peers) peers.add(peer);
    return [...peers]
      .filter((peer) => !this.isBanned(peer))
      .map((peer): Standing => {
        const { direct, witnesses } = this.#rate(peer, nowMs, true);
        const reported = totalOf(witnesses);
        return {
          peer,
          priority: direct + reported,
          direct,
          reported,
          ...this.#ledger.accountOf(peer, nowMs),
          witnesses: witnesses.toSorted((a, b) => b.credit - a.credit).slice(0, MAIN_WITNESSES),
          isOnParole: this.#bans.hasRecord(peer, nowMs),
        };
      })
      .sort((a, b) => b.priority - a.priority || b.sent - a.sent)
      .slice(0, limit);
  }

  #rate(peer: PeerName, nowMs: number, isSeeding: boolean): Rating {
    const rating = this.#policy.rate(peer, {
      nowMs,
      isSeeding,
      accountOf: (name) => this.#ledger.accountOf(name, nowMs),
      groupSizeOf: (witness) => this.#witnesses.groupSizeOf(witness),
      reports: this.#witnesses.shares,
    });
    return this.#bans.hasRecord(peer, nowMs) ? { ...rating, witnesses: [] } : rating;
  }

  /** Bans a peer and erases its credit and reports. Call this only for a fault that this node saw itself. */
  ban(peer: PeerName, reason: string): void {
    const ban = this.#bans.add(peer, reason, this.#nowMs);
    if (ban === undefined) return;
    this.#ledger.forget(peer);
    this.#witnesses.forget(peer);
    for (const listener of this.#banListeners) listener(ban);
  }

  /** Ends a ban early, once it has lasted a few seconds. */
  parole(peer: PeerName): void {
    this.#bans.endEarly(peer, this.#nowMs);
  }

  isBanned(peer: PeerName): boolean {
    return this.#bans.isBanned(peer, this.#nowMs);
  }

  bans(): Ban[] {
    return this.#bans.records(this.#nowMs).filter(({ peer }) => this.isBanned(peer));
  }

  onBan(listener: (ban: Ban) => void): () => void {
    this.#banListeners.add(listener);
    return () => void this.#banListeners.delete(listener);
  }

  /** Encodes the ledger and the bans for `restore`. */
  snapshot(): Uint8Array {
    return encodeSnapshot(this.#ledger, this.#bans, this.#nowMs);
  }

  /** Loads a snapshot into a new object. Ignores damaged entries. */
  restore(snapshot: Uint8Array): void {
    restoreSnapshot(snapshot, this.#ledger, this.#bans, this.#nowMs);
  }
}

const totalOf = (witnesses: readonly Testimony[]) => witnesses.reduce((sum, { credit }) => sum + credit, 0);
