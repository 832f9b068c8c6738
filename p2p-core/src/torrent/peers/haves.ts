/**
 * Batches `have` messages. Sending each one to every peer separately would take more sends than the payload.
 *
 * A peer is notified at once if it lacks the piece and could request it. That means it is unchoked, or it is
 * not yet interested and an upload slot is free. In a fast download, such a peer waits up to `FAST_DELAY_MS`.
 * All other peers receive a batch every `BATCH_MS`.
 */
import type { Clock, Timer } from '@skep/host';
import { encodeHaves } from '../../wire/peer-messages.ts';
import type { Peer } from './peer.ts';

const BATCH_MS = 4_000;
/** Above this download rate, a write for each piece and peer costs more than a short delay does. */
const FAST_BYTES_PER_SECOND = 16e6;
const FAST_DELAY_MS = 100;

export interface HavesComponents {
  readonly clock: Clock;
  /** The connected peers. */
  readonly peers: Iterable<Peer>;
  /** Whether an upload slot is free. */
  readonly hasRoom: () => boolean;
  /** Our download rate, in bytes per second. */
  readonly rate: () => number;
}

export class Haves {
  readonly #parts: HavesComponents;
  /** Pieces stored during this transfer, in order. */
  readonly #log: number[] = [];
  /** The number of log entries that each peer has been notified of. */
  readonly #known = new WeakMap<Peer, number>();
  #nextBatchMs: number;
  /** The first log entry that may be urgent for a peer. */
  #urgentFrom = 0;
  #timer: Timer | undefined;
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
    if (this.#parts.rate() < FAST_BYTES_PER_SECOND) this.#flushUrgent();
    else this.#timer ??= this.#parts.clock.setTimer(FAST_DELAY_MS, () => this.#flushUrgent());
  }

  #flushUrgent(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    const pieces = this.#log.slice(this.#urgentFrom);
    this.#urgentFrom = this.#log.length;
    const hasRoom = this.#parts.hasRoom();
    const mayAsk = (peer: Peer) => !peer.upload.amChoking || (!peer.isInterested && hasRoom);
    this.#flush(this.#parts.peers, (peer) => mayAsk(peer) && pieces.some((index) => !peer.hasPiece(index)));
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
    this.#timer?.cancel();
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
