/**
 * Limits the peers of all torrents of a node. A limit per torrent is not enough, because an attacker can fill
 * every torrent, and each connection takes memory. A full node takes connections from its largest torrent.
 */

interface Member {
  readonly peers: { readonly size: number };
  /** Disconnects one peer, and reports that to `left`. */
  evict(): void;
}

export class PeerQuota {
  /** The torrents that have peers. */
  readonly #members = new Set<Member>();
  readonly #maxPerTorrent: number;
  #free: number;

  constructor(maxPerTorrent: number, maxTotal: number) {
    this.#maxPerTorrent = maxPerTorrent;
    this.#free = Math.max(maxTotal, maxPerTorrent);
  }

  /** The number of peers that `member` may add. */
  roomFor({ peers: { size } }: Member): number {
    const room =
      this.#free > 0 ? this.#free : Math.max(size === 0 ? 1 : 0, this.#largest().peers.size - 1 - size);
    return Math.min(room, this.#maxPerTorrent - size);
  }

  /** Call this just before `member` adds a peer. */
  joining(member: Member): void {
    if (this.#free <= 0) this.#largest().evict();
    this.#free--;
    this.#members.add(member);
  }

  /** Call this after `member` has removed a peer. */
  left(member: Member): void {
    this.#free++;
    if (member.peers.size === 0) this.#members.delete(member);
  }

  #largest(): Member {
    return [...this.#members].reduce((most, each) => (each.peers.size > most.peers.size ? each : most));
  }
}
