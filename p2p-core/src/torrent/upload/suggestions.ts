/**
 * Chooses the pieces that a seed suggests (BEP 6, "Suggest Piece"). It picks pieces that no connected leech
 * has, and suggests each to only one peer.
 *
 * Without suggestions, several peers fetch the same rare piece from the seed at once. While the seed is the
 * only source, every byte that it sends twice delays the whole swarm. Peers may safely ignore suggestions.
 */

/** Max number of suggested pieces that a peer has not yet requested. */
const MAX_AHEAD = 32;

export interface SuggestionOptions {
  readonly pieceCount: number;
  /** Number of connected leeches that have the piece. */
  readonly availability: (index: number) => number;
  /** Random starting point in [0, 1), so that two seeds suggest different pieces. */
  readonly startFraction: number;
}

/** The pieces suggested to one peer. A piece moves from `ahead` to `asked` at its first request. */
interface Advised {
  readonly ahead: Set<number>;
  readonly asked: Set<number>;
}

export class Suggestions<P> {
  readonly #options: SuggestionOptions;
  readonly #peers = new Map<P, Advised>();
  /** Suggested pieces that no leech is known to have yet. */
  readonly #promised = new Set<number>();
  #next: number;
  /** No piece is left to suggest. The search is skipped until `renew` or `drop`. */
  #isExhausted = false;

  constructor(options: SuggestionOptions) {
    this.#options = options;
    this.#next = Math.floor(options.startFraction * options.pieceCount);
  }

  /** Returns new suggestions, so that the peer has up to `ahead` pieces left to request. */
  advise(peer: P, ahead: number): number[] {
    if (this.#isExhausted) return [];
    let advised = this.#peers.get(peer);
    if (advised === undefined) {
      advised = { ahead: new Set(), asked: new Set() };
      this.#peers.set(peer, advised);
    }
    this.#prune(advised.ahead);
    const advice: number[] = [];
    while (advised.ahead.size < Math.min(ahead, MAX_AHEAD)) {
      const index = this.#find();
      if (index === undefined) break;
      advised.ahead.add(index);
      this.#promised.add(index);
      advice.push(index);
    }
    return advice;
  }

  /** Records that the peer requested a block of the piece. */
  asked(peer: P, index: number): void {
    const advised = this.#peers.get(peer);
    if (advised?.ahead.delete(index)) advised.asked.add(index);
  }

  /** Releases the suggestions of a choked or disconnected peer. */
  drop(peer: P): void {
    const advised = this.#peers.get(peer);
    if (advised === undefined) return;
    for (const index of advised.ahead) this.#promised.delete(index);
    for (const index of advised.asked) this.#promised.delete(index);
    this.#peers.delete(peer);
    this.#isExhausted = false;
  }

  /** Call this periodically, because the only leech with a piece may have left. */
  renew(): void {
    this.#isExhausted = false;
    for (const { asked } of this.#peers.values()) this.#prune(asked);
  }

  /** Removes pieces that a leech now has. */
  #prune(pieces: Set<number>): void {
    for (const index of pieces) {
      if (this.#options.availability(index) === 0) continue;
      pieces.delete(index);
      this.#promised.delete(index);
    }
  }

  #find(): number | undefined {
    const { pieceCount, availability } = this.#options;
    for (let tried = 0; tried < pieceCount; tried++) {
      const index = this.#next;
      this.#next = (this.#next + 1) % pieceCount;
      if (availability(index) === 0 && !this.#promised.has(index)) return index;
    }
    this.#isExhausted = true;
    return undefined;
  }
}
