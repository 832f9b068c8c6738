/**
 * Fetches a magnet's info dictionary from peers (BEP 9). It does no I/O: the caller reports peers and
 * responses, and sends the requests that this class returns.
 *
 * Peers can lie about the size, so each claimed size has its own set of received pieces, called an assembly.
 * A piece takes memory only when it arrives. If the hash is wrong and one peer sent every piece, that peer is
 * blamed. After a wrong hash, the next attempt uses a single peer.
 */

import type { Compute } from '@skep/host';
import { MAX_INFO_BYTES } from '../../metainfo/index.ts';
import { matchesInfoHash } from '../../metainfo/info.ts';

/** Metadata travels in pieces of 16 KiB; the last one may be shorter. */
export const METADATA_PIECE_LENGTH = 16 * 1024;

const REQUESTS_PER_PEER = 4;
const TIMEOUT_MS = 8_000;
/** Pause before retrying a peer after a reject or a timeout. */
const BACKOFF_MS = 5_000;
/** Memory limit for all assemblies together. */
const MAX_HELD_BYTES = 3 * MAX_INFO_BYTES;

interface Source<P> {
  readonly id: number;
  readonly peer: P;
  readonly size: number;
  /** Maps each requested piece to the time of the request. */
  readonly asked: Map<number, number>;
  /** Pieces whose requests timed out. They are still accepted. */
  readonly late: Set<number>;
  retryAtMs: number;
}

interface Assembly<P> {
  readonly pieces: (Uint8Array | undefined)[];
  missing: number;
  /** The IDs of the sources that sent pieces. A reference would keep their closed connections in memory. */
  readonly contributors: Set<number>;
  /** The only peer that may contribute. Used after a wrong hash, to identify the faulty peer. */
  solo: P | undefined;
  wantsSolo: boolean;
}

export type MetadataOutcome<P> =
  | { readonly type: 'more' }
  /** The piece was not requested. */
  | { readonly type: 'ignored' }
  | { readonly type: 'complete'; readonly infoBytes: Uint8Array }
  /** A piece length or the hash is wrong. `culprit` is set if a single peer is responsible. */
  | { readonly type: 'corrupt'; readonly culprit: P | undefined };

export interface MetadataRequest<P> {
  readonly peer: P;
  readonly piece: number;
}

export class MetadataExchange<P> {
  readonly #compute: Compute;
  readonly #infoHash: Uint8Array;
  readonly #sources = new Map<P, Source<P>>();
  /** Keyed by claimed size, least recently updated first. */
  readonly #assemblies = new Map<number, Assembly<P>>();
  #lastId = 0;

  constructor(components: { compute: Compute }, infoHash: Uint8Array) {
    this.#compute = components.compute;
    this.#infoHash = infoHash;
  }

  /** Number of different sizes that peers claim. */
  get assemblyCount(): number {
    return this.#assemblies.size;
  }

  /** Bytes held by all assemblies together. */
  get heldBytes(): number {
    let pieceCount = 0;
    for (const { pieces, missing } of this.#assemblies.values()) pieceCount += pieces.length - missing;
    return pieceCount * METADATA_PIECE_LENGTH;
  }

  /** Adds a peer that offers the info dictionary. Returns false if `size` is out of range. */
  addPeer(peer: P, size: number): boolean {
    if (size < 1 || size > MAX_INFO_BYTES) return false;
    const known = this.#sources.get(peer);
    if (known?.size === size) return true;
    // A new size replaces the peer's earlier claim.
    if (known !== undefined) this.removePeer(peer);
    this.#sources.set(peer, {
      id: ++this.#lastId,
      peer,
      size,
      asked: new Map(),
      late: new Set(),
      retryAtMs: 0,
    });
    if (!this.#assemblies.has(size)) this.#assemblies.set(size, newAssembly(size));
    return true;
  }

  removePeer(peer: P): void {
    const source = this.#sources.get(peer);
    if (source === undefined) return;
    this.#sources.delete(peer);
    this.#replaceSolo(source);
    // Drop sizes that no peer claims, so that there are never more assemblies than peers.
    if (![...this.#sources.values()].some((other) => other.size === source.size)) {
      this.#assemblies.delete(source.size);
    }
  }

  /** Returns the requests to send now. Call this after each change, and every second to handle timeouts. */
  requests(nowMs: number): MetadataRequest<P>[] {
    const requests: MetadataRequest<P>[] = [];
    for (const source of [...this.#sources.values()]) {
      for (const [piece, askedMs] of source.asked) {
        if (nowMs - askedMs <= TIMEOUT_MS) continue;
        source.asked.delete(piece);
        source.late.add(piece);
        this.#backOff(source, nowMs);
      }
    }
    /** Pieces with a pending request, by claimed size. */
    const asked = new Map<number, Set<number>>();
    for (const source of this.#sources.values()) {
      const ofSize = asked.get(source.size) ?? new Set();
      for (const piece of source.asked.keys()) ofSize.add(piece);
      asked.set(source.size, ofSize);
    }
    for (const source of this.#sources.values()) {
      const assembly = this.#assemblies.get(source.size)!;
      if (nowMs < source.retryAtMs) continue;
      if (assembly.wantsSolo) assembly.solo ??= source.peer;
      if (assembly.wantsSolo && assembly.solo !== source.peer) continue;
      for (let piece = 0; piece < assembly.pieces.length; piece++) {
        if (source.asked.size >= REQUESTS_PER_PEER) break;
        if (assembly.pieces[piece] !== undefined || asked.get(source.size)!.has(piece)) continue;
        source.asked.set(piece, nowMs);
        asked.get(source.size)!.add(piece);
        requests.push({ peer: source.peer, piece });
      }
    }
    return requests;
  }

  /** Handles a received piece. Copies `data`. */
  data(peer: P, piece: number, data: Uint8Array): MetadataOutcome<P> {
    const source = this.#sources.get(peer);
    const assembly = source && this.#assemblies.get(source.size);
    const isLate = source?.late.delete(piece) === true;
    const isExpected = source?.asked.delete(piece) === true || isLate;
    if (source === undefined || assembly === undefined || !isExpected) return { type: 'ignored' };
    const expected = Math.min(METADATA_PIECE_LENGTH, source.size - piece * METADATA_PIECE_LENGTH);
    if (data.length !== expected) return { type: 'corrupt', culprit: peer };
    if (assembly.wantsSolo && assembly.solo !== peer) return { type: 'more' };
    if (assembly.pieces[piece] !== undefined) return { type: 'more' };
    this.#makeRoom(source.size);
    assembly.pieces[piece] = data.slice();
    assembly.contributors.add(source.id);
    if (--assembly.missing > 0) return { type: 'more' };

    const infoBytes = join(assembly.pieces as Uint8Array[], source.size);
    if (matchesInfoHash(this.#compute, infoBytes, this.#infoHash)) return { type: 'complete', infoBytes };
    this.#assemblies.set(source.size, newAssembly(source.size, true));
    return { type: 'corrupt', culprit: assembly.contributors.size === 1 ? peer : undefined };
  }

  /** Makes room for a piece. At the memory limit, it resets the least recently updated assembly. */
  #makeRoom(size: number): void {
    const assembly = this.#assemblies.get(size)!;
    this.#assemblies.delete(size);
    this.#assemblies.set(size, assembly);
    if (this.heldBytes < MAX_HELD_BYTES) return;
    for (const [oldest, { pieces, missing, wantsSolo }] of this.#assemblies) {
      if (missing === pieces.length) continue;
      if (oldest !== size) this.#assemblies.set(oldest, newAssembly(oldest, wantsSolo));
      return;
    }
  }

  /** Drops all received pieces, so that they are requested again. */
  restart(): void {
    for (const [size, { wantsSolo }] of this.#assemblies)
      this.#assemblies.set(size, newAssembly(size, wantsSolo));
  }

  /** Handles a reject. Returns false if the piece was not requested from this peer. */
  rejected(peer: P, piece: number, nowMs: number): boolean {
    const source = this.#sources.get(peer);
    if (source?.asked.delete(piece) !== true) return false;
    this.#backOff(source, nowMs);
    return true;
  }

  #backOff(source: Source<P>, nowMs: number): void {
    source.retryAtMs = nowMs + BACKOFF_MS;
    this.#replaceSolo(source);
    // Move the peer to the end of the order, or it would be chosen again after its backoff.
    this.#sources.delete(source.peer);
    this.#sources.set(source.peer, source);
  }

  /** If the assembly is reserved for this peer, resets it so that another peer can take over. */
  #replaceSolo({ peer, size }: Source<P>): void {
    if (this.#assemblies.get(size)?.solo === peer) this.#assemblies.set(size, newAssembly(size, true));
  }
}

function newAssembly<P>(size: number, wantsSolo = false): Assembly<P> {
  const count = Math.ceil(size / METADATA_PIECE_LENGTH);
  return {
    pieces: new Array<Uint8Array | undefined>(count).fill(undefined),
    missing: count,
    contributors: new Set(),
    solo: undefined,
    wantsSolo,
  };
}

function join(pieces: readonly Uint8Array[], size: number): Uint8Array {
  const bytes = new Uint8Array(size);
  pieces.forEach((piece, i) => {
    bytes.set(piece, i * METADATA_PIECE_LENGTH);
  });
  return bytes;
}
