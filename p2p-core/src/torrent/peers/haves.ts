/**
 * Batches `have` messages. Sending each one to every peer separately would take more sends than the payload.
 *
 * A peer is notified at once if it lacks the piece and could request it. That means it is unchoked, or it is
 * not yet interested and an upload slot is free. All other peers receive a batch every `BATCH_MS`.
 */
import type { Clock } from '../../host/host.ts';
import { encodeHaves } from '../../wire/peer-messages.ts';
import type { Peer } from './peer.ts';

const BATCH_MS = 4_000;

export interface HavesComponents {
  readonly clock: Clock;
  /** The connected peers. */
  readonly peers: Iterable<Peer>;
  /** Whether an upload slot is free. */
  readonly hasRoom: () => boolean;
}

export class Haves {
  readonly #parts: HavesComponents;
  /** Pieces stored during this transfer, in order. */
  readonly #log: number[] = [];
  /** The number of log entries that each peer has been notified of. */
  readonly #known = new WeakMap<Peer, number>();
  #nextBatchMs: number;
  #isClosed = false;

  constructor(components: HavesComponents) {
    this.#parts = components;
    this.#nextBatchMs = components.clock.now() + BATCH_MS;
  }

  /** Records that the peer has just been sent our full set of pieces. */
  introduced(peer: Peer): void {
    this.#known.set(peer, this.#log.length);
  }

  /** Announces a newly stored piece. */
  add(index: number): void {
    if (this.#isClosed) return;
    this.#log.push(index);
    const hasRoom = this.#parts.hasRoom();
    const mayAsk = (peer: Peer) => !peer.upload.amChoking || (!peer.isInterested && hasRoom);
    this.#flush(this.#parts.peers, (peer) => mayAsk(peer) && !peer.hasPiece(index));
  }

  /** Call this every second. */
  tick(nowMs: number): void {
    if (nowMs < this.#nextBatchMs) return;
    this.#nextBatchMs = nowMs + BATCH_MS;
    this.flush(this.#parts.peers);
  }

  /** Sends all pending haves to these peers. */
  flush(peers: Iterable<Peer>): void {
    this.#flush(peers, () => true);
  }

  /** Pieces that are stored after this call are not announced. */
  close(): void {
    this.#isClosed = true;
  }

  #flush(peers: Iterable<Peer>, shouldNotify: (peer: Peer) => boolean): void {
    let bytes: Uint8Array | undefined;
    let from = -1;
    for (const peer of peers) {
      if (!shouldNotify(peer)) continue;
      const known = this.#known.get(peer) ?? 0;
      if (known === this.#log.length) continue;
      // Most peers need the same batch, so reuse its encoding.
      if (bytes === undefined || from !== known) {
        from = known;
        bytes = encodeHaves(this.#log, from);
      }
      peer.connection.sendBytes(bytes);
      this.#known.set(peer, this.#log.length);
    }
  }
}
