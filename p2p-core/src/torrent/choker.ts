/**
 * Who gets our upload. A few peers are unchoked at a time, so that each gets a rate worth having:
 * - the regular slots go to the peers that the `ChokePolicy` ranks highest;
 * - besides, one optimistic slot goes to a peer that has not shown yet what it gives, newcomers three
 *   times as likely as others (BEP 3, "Choking and Optimistic Unchoking").
 * This is decided every 10 s. A slot that becomes free in between goes to a waiting peer at once. An unchoked peer that takes
 * nothing needs no slot: it stays unchoked, and is counted again once it takes something.
 */
import type { Random } from '../host/host.ts';
import type { ChokePolicy, RankedPeer, Turn } from './choke-policy.ts';

const RECHOKE_MS = 10_000;
const OPTIMISTIC_MS = 30_000;
const NEWCOMER_MS = 60_000;
const SEED_TURN_MS = 60_000;

/** What the choker must know of a peer. */
export interface ChokerPeer extends RankedPeer {
  readonly isInterested: boolean;
  /** We would send it data, and for some time it asked for none or took none. */
  takesNothing(nowMs: number): boolean;
}

export interface ChokerOptions {
  /** Upload limit that the slots are derived from; Infinity is none. */
  readonly uploadBytesPerSecond: number;
}

/** Slots beside the optimistic one. The steps are those of the original client; unlimited gets a generous few. */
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
  readonly #slots: number;
  /** Unchoked peers, with when each was. */
  readonly #unchoked = new Map<P, number>();
  /** When peers that are choked now were last served. */
  readonly #servedMs = new WeakMap<P, number>();
  #optimistic: P | undefined;
  #nextRechokeMs = 0;
  #nextOptimisticMs = 0;

  constructor(components: { random: Random; policy: ChokePolicy }, options: ChokerOptions) {
    this.#random = components.random;
    this.#policy = components.policy;
    this.#slots = slotsFor(options.uploadBytesPerSecond);
  }

  /** Peers that are to be unchoked; all others are to be choked. */
  get unchoked(): ReadonlyMap<P, number> {
    return this.#unchoked;
  }

  /** Whether a peer that becomes interested is unchoked at once. */
  hasRoom(nowMs: number): boolean {
    let taken = 0;
    for (const peer of this.#unchoked.keys()) if (wants(peer, nowMs)) taken++;
    return taken <= this.#slots;
  }

  /** Gives free slots to interested peers, first to those that have waited longest. Returns the peers that got one. */
  fill(peers: Iterable<P>, nowMs: number): P[] {
    if (!this.hasRoom(nowMs)) return [];
    const lucky: P[] = [];
    const waiting = [...peers].filter((peer) => wants(peer, nowMs) && !this.#unchoked.has(peer));
    waiting.sort((a, b) => this.#waitingSince(a) - this.#waitingSince(b));
    for (const peer of waiting) {
      if (!this.hasRoom(nowMs)) break;
      this.#unchoked.set(peer, nowMs);
      lucky.push(peer);
    }
    return lucky;
  }

  #waitingSince(peer: P): number {
    return this.#servedMs.get(peer) ?? -1;
  }

  #choke(peer: P, nowMs: number): void {
    this.#unchoked.delete(peer);
    this.#servedMs.set(peer, nowMs);
    if (this.#optimistic === peer) this.#optimistic = undefined;
  }

  gone(peer: P): void {
    this.#unchoked.delete(peer);
    if (this.#optimistic === peer) {
      this.#optimistic = undefined;
      this.#nextOptimisticMs = 0;
    }
  }

  /** Decides anew if the time has come. True if it did: `unchoked` may have changed. */
  tick(peers: Iterable<P>, isSeeding: boolean, nowMs: number): boolean {
    if (nowMs < this.#nextRechokeMs) return false;
    this.#nextRechokeMs = nowMs + RECHOKE_MS;
    const interested = [...peers].filter((peer) => wants(peer, nowMs));
    const ranked = this.#policy.rank(interested, {
      nowMs,
      isSeeding,
      turnOf: (peer) => this.#turnOf(peer, nowMs),
      lastServedMs: (peer) => this.#waitingSince(peer),
    });
    const chosen = new Set(ranked.slice(0, this.#slots));
    // A peer that keeps its slot after its turn begins a new one.
    for (const peer of chosen)
      if (isSeeding && this.#turnOf(peer, nowMs) === 'over') this.#unchoked.set(peer, nowMs);

    const stillThere = this.#optimistic !== undefined && ranked.includes(this.#optimistic);
    if (nowMs >= this.#nextOptimisticMs || !stillThere || chosen.has(this.#optimistic!)) {
      // A snubbed peer may still win here: it is how it gets a second chance.
      const rest = interested.filter((peer) => !chosen.has(peer));
      this.#optimistic = this.#draw(rest, nowMs);
      this.#nextOptimisticMs = nowMs + OPTIMISTIC_MS;
    }
    if (this.#optimistic !== undefined) chosen.add(this.#optimistic);

    for (const peer of this.#unchoked.keys()) {
      if (!chosen.has(peer) && !(peer.isInterested && peer.takesNothing(nowMs))) this.#choke(peer, nowMs);
    }
    for (const peer of chosen) if (!this.#unchoked.has(peer)) this.#unchoked.set(peer, nowMs);
    return true;
  }

  #turnOf(peer: P, nowMs: number): Turn {
    const sinceMs = this.#unchoked.get(peer);
    if (sinceMs === undefined) return 'waiting';
    // The optimistic slot is not a turn, or its peer would move on to a regular slot.
    return peer !== this.#optimistic && nowMs - sinceMs < SEED_TURN_MS ? 'running' : 'over';
  }

  #draw(peers: P[], nowMs: number): P | undefined {
    const weight = (peer: P) => (nowMs - peer.connectedMs < NEWCOMER_MS ? 3 : 1);
    let ticket = this.#random.float() * peers.reduce((sum, peer) => sum + weight(peer), 0);
    for (const peer of peers) {
      ticket -= weight(peer);
      if (ticket < 0) return peer;
    }
    return peers.at(-1);
  }
}

const wants = (peer: ChokerPeer, nowMs: number): boolean => peer.isInterested && !peer.takesNothing(nowMs);
