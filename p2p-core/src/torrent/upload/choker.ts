/**
 * Chooses the peers to upload to. Only a few are unchoked at a time, so that each gets a useful rate:
 * - The regular slots go to the peers that the `ChokePolicy` ranks highest. An address group gets a second
 *   slot only if every group has one, or for a peer that sends us data.
 * - One optimistic slot goes to a random address group, and then to a random peer in it, so more identities in
 *   one group win nothing. New peers are three times as likely to get it (BEP 3, "Choking and Optimistic
 *   Unchoking").
 *
 * The choker reassigns the slots every 10 s, and fills a free slot immediately. An idle peer stays unchoked,
 * but does not occupy a slot until it downloads again. If too many peers download then, a stand-in loses its slot.
 */
import type { Random } from '../../host/host.ts';
import type { ChokePolicy, RankedPeer, Turn } from './choke-policy.ts';

const RECHOKE_MS = 10_000;
const OPTIMISTIC_MS = 30_000;
const NEWCOMER_MS = 60_000;
const SEED_TURN_MS = 60_000;

export interface ChokerPeer extends RankedPeer {
  readonly isInterested: boolean;
  /** Whether the peer has stopped requesting or reading our data. */
  isUploadIdle(nowMs: number): boolean;
}

export interface ChokerOptions {
  /** The upload limit, which determines the number of slots. Infinity means unlimited. */
  readonly uploadBytesPerSecond: number;
}

/** Number of regular slots. The thresholds come from the original BitTorrent client. */
export function slotsFor(uploadBytesPerSecond: number): number {
  if (uploadBytesPerSecond === Infinity) return 8;
  const kib = uploadBytesPerSecond / 1024;
  if (kib < 9) return 2;
  if (kib < 15) return 3;
  if (kib < 42) return 4;
  return Math.min(50, Math.floor(Math.sqrt(kib * 0.6)));
}

export class Choker<P extends ChokerPeer> {
  readonly #random: Random;
  readonly #policy: ChokePolicy;
  readonly #groupOf: (peer: P) => string;
  #slots: number;
  /** Maps each unchoked peer to the time at which its turn started. */
  readonly #unchoked = new Map<P, number>();
  /** The time at which each peer was last choked. */
  readonly #servedMs = new WeakMap<P, number>();
  /** See `ChokeRound.pointsOf`. */
  readonly #points = new WeakMap<P, number>();
  /** The peers that won a slot in the last round. All other unchoked peers are stand-ins. */
  #chosen = new Set<P>();
  #optimistic: P | undefined;
  #nextRechokeMs = 0;
  #nextOptimisticMs = 0;

  constructor(
    components: { random: Random; policy: ChokePolicy; groupOf: (peer: P) => string },
    options: ChokerOptions,
  ) {
    this.#random = components.random;
    this.#policy = components.policy;
    this.#groupOf = components.groupOf;
    this.#slots = slotsFor(options.uploadBytesPerSecond);
  }

  /** The number of slots follows the new limit in the next round. */
  setUploadLimit(bytesPerSecond: number): void {
    this.#slots = slotsFor(bytesPerSecond);
  }

  /** The caller must unchoke these peers and choke all others. */
  get unchoked(): ReadonlyMap<P, number> {
    return this.#unchoked;
  }

  /** Whether a slot is free. */
  hasRoom(nowMs: number): boolean {
    let taken = 0;
    for (const peer of this.#unchoked.keys()) if (needsSlot(peer, nowMs)) taken++;
    return taken <= this.#slots;
  }

  /** Assigns free slots to interested peers, by points and then by wait. Returns the peers that got one. */
  fill(peers: Iterable<P>, nowMs: number): P[] {
    if (!this.hasRoom(nowMs)) return [];
    const assigned: P[] = [];
    const waiting = [...peers].filter((peer) => needsSlot(peer, nowMs) && !this.#unchoked.has(peer));
    waiting.sort((a, b) => this.#waitingSince(a) - this.#waitingSince(b));
    const queue = this.#alternateGroups(waiting).sort((a, b) => this.#pointsOf(b) - this.#pointsOf(a));
    for (const peer of queue) {
      if (!this.hasRoom(nowMs)) break;
      this.#unchoked.set(peer, nowMs);
      assigned.push(peer);
    }
    return assigned;
  }

  /**
   * Chokes stand-ins until the downloading peers fit into the slots, and returns them. Otherwise any number of
   * identities could get unchoked by looking idle for a moment.
   */
  trim(nowMs: number): P[] {
    const room = this.#slots + 1;
    if (this.#unchoked.size <= room) return [];
    const active = [...this.#unchoked.keys()].filter((peer) => needsSlot(peer, nowMs));
    if (active.length <= room) return [];
    const surplus = this.#alternateGroups(active.sort((a, b) => this.#pointsOf(b) - this.#pointsOf(a)))
      .filter((peer) => !this.#chosen.has(peer))
      .slice(room - active.length);
    // They had no whole turn, so they keep their points and their place in the queue.
    for (const peer of surplus) this.#unchoked.delete(peer);
    return surplus;
  }

  /** Moves each group's second peer behind the first peers of all groups, and so on. Exempt peers stay. */
  #alternateGroups(peers: readonly P[], isExempt = (_peer: P) => false): P[] {
    const counts = new Map<string, number>();
    return peers
      .map((peer) => {
        const group = this.#groupOf(peer);
        const place = counts.get(group) ?? 0;
        counts.set(group, place + 1);
        return { peer, place: isExempt(peer) ? 0 : place };
      })
      .sort((a, b) => a.place - b.place)
      .map(({ peer }) => peer);
  }

  #pointsOf(peer: P): number {
    return this.#points.get(peer) ?? 0;
  }

  #waitingSince(peer: P): number {
    return this.#servedMs.get(peer) ?? -1;
  }

  #endTurn(peer: P, nowMs: number): void {
    this.#servedMs.set(peer, nowMs);
    // One round's points keep the peer ahead of strangers.
    this.#points.set(peer, peer.unchokePriority);
    if (this.#optimistic === peer) this.#optimistic = undefined;
  }

  removePeer(peer: P): void {
    this.#unchoked.delete(peer);
    if (this.#optimistic === peer) {
      this.#optimistic = undefined;
      this.#nextOptimisticMs = 0;
    }
  }

  /** Whether `tick` would reassign the slots. */
  isDue(nowMs: number): boolean {
    return nowMs >= this.#nextRechokeMs;
  }

  /** Reassigns the slots if a round is due. Returns true if it was, so `unchoked` may have changed. */
  tick(peers: Iterable<P>, isSeeding: boolean, nowMs: number): boolean {
    if (!this.isDue(nowMs)) return false;
    this.#nextRechokeMs = nowMs + RECHOKE_MS;
    const all = [...peers];
    for (const peer of all) this.#points.set(peer, this.#pointsOf(peer) + peer.unchokePriority);
    const interested = all.filter((peer) => needsSlot(peer, nowMs));
    const ranked = this.#policy.rank(this.#alternateGroups(interested), {
      nowMs,
      isSeeding,
      turnOf: (peer) => this.#turnOf(peer, nowMs),
      pointsOf: (peer) => this.#pointsOf(peer),
      lastServedMs: (peer) => this.#waitingSince(peer),
    });
    // Hearsay and order of arrival are easy to forge, so one group must not win all slots with them.
    const isSender = (peer: P) => !isSeeding && peer.downloadRate(nowMs) > 0;
    const chosen = new Set(this.#alternateGroups(ranked, isSender).slice(0, this.#slots));
    // A peer that keeps its slot after its turn is over starts a new turn.
    for (const peer of chosen)
      if (isSeeding && this.#turnOf(peer, nowMs) === 'over') this.#unchoked.set(peer, nowMs);

    const stillThere = this.#optimistic !== undefined && ranked.includes(this.#optimistic);
    if (nowMs >= this.#nextOptimisticMs || !stillThere || chosen.has(this.#optimistic!)) {
      // Snubbed peers are included, so that they have a way to recover.
      const rest = interested.filter((peer) => !chosen.has(peer));
      this.#optimistic = this.#draw(rest, nowMs);
      this.#nextOptimisticMs = nowMs + OPTIMISTIC_MS;
    }
    if (this.#optimistic !== undefined) chosen.add(this.#optimistic);

    for (const peer of this.#unchoked.keys()) {
      if (chosen.has(peer)) continue;
      const staysUnchoked = peer.isInterested && peer.isUploadIdle(nowMs);
      // A pause at the end of a turn must not save the peer's points.
      if (!staysUnchoked || this.#chosen.has(peer)) this.#endTurn(peer, nowMs);
      if (!staysUnchoked) this.#unchoked.delete(peer);
    }
    this.#chosen = chosen;
    for (const peer of chosen) if (!this.#unchoked.has(peer)) this.#unchoked.set(peer, nowMs);
    return true;
  }

  #turnOf(peer: P, nowMs: number): Turn {
    const sinceMs = this.#unchoked.get(peer);
    if (sinceMs === undefined) return 'waiting';
    // The optimistic peer's turn counts as `over`. As `running`, it would rank first and take a regular slot.
    return peer !== this.#optimistic && nowMs - sinceMs < SEED_TURN_MS ? 'running' : 'over';
  }

  #draw(peers: P[], nowMs: number): P | undefined {
    const weight = (peer: P) => (nowMs - peer.connectedMs < NEWCOMER_MS ? 3 : 1);
    const groups = [...Map.groupBy(peers, this.#groupOf).values()];
    // A group is only as new as its oldest peer, so a fresh identity does not raise its chance.
    const group = this.#pick(groups, (members) => Math.min(...members.map(weight)));
    return group && this.#pick(group, weight);
  }

  #pick<T>(items: T[], weight: (item: T) => number): T | undefined {
    let ticket = this.#random.float() * items.reduce((sum, item) => sum + weight(item), 0);
    for (const item of items) {
      ticket -= weight(item);
      if (ticket < 0) return item;
    }
    return items.at(-1);
  }
}

const needsSlot = (peer: ChokerPeer, nowMs: number): boolean =>
  peer.isInterested && !peer.isUploadIdle(nowMs);
