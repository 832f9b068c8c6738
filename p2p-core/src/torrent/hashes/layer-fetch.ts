/** Fetches the piece layers of a v2 torrent from peers, after a magnet link has supplied the rest (BEP 52). */

import { type Compute, ceilLog2, MerkleTree, NODE_BYTES } from '@skep/host';
import { concatBytes, equalBytes } from '@skep/host/bytes';
import { type HashedFile, keyOfBytes } from '../../metainfo/file-tree.ts';
import type { TorrentInfo } from '../../metainfo/index.ts';
import { missingLayers, pieceHeight } from '../../metainfo/piece-hashes.ts';
import type { BencodeDict } from '../../wire/bencode.ts';
import type { HashRange } from '../../wire/hash-messages.ts';
import { WireError } from '../../wire/peer-messages.ts';

/** BEP 52 recommends no more nodes per request. */
export const MAX_NODES = 512;
const REQUESTS_PER_PEER = 16;
/** After this time, another peer gets the request too. A peer that rejects a request gets no new one for this time. */
const PATIENCE_MS = 5_000;

interface Chunk {
  readonly file: HashedFile;
  readonly range: HashRange;
  askedMs: number;
}

const keyOf = ({ root, base, index, count }: HashRange) => [keyOfBytes(root), base, index, count].join();

export class LayerFetch<Peer> {
  /** The `piece layers` dictionary. It is valid once `isComplete`. */
  readonly layers: BencodeDict = new Map();
  readonly #compute: Compute;
  /** In the order of the next requests. */
  readonly #missing = new Map<string, Chunk>();
  readonly #peers = new Map<Peer, { readonly asked: Set<string>; restsUntilMs: number }>();

  constructor(compute: Compute, info: TorrentInfo) {
    this.#compute = compute;
    for (const file of missingLayers(info)) {
      const { root, pieceCount, length } = file;
      const height = ceilLog2(pieceCount);
      const [base, count] = [pieceHeight(length, info.pieceLength), Math.min(MAX_NODES, 2 ** height)];
      this.layers.set(keyOfBytes(root), new Uint8Array(pieceCount * NODE_BYTES));
      for (let index = 0; index < pieceCount; index += count) {
        const range = { root, base, index, count, proofLayers: height - 1 };
        this.#missing.set(keyOf(range), { file, range, askedMs: -Infinity });
      }
    }
  }

  get isComplete(): boolean {
    return this.#missing.size === 0;
  }

  /** Returns the requests to send to `peer` now. A silent peer gets no more, so it cannot delay the others for long. */
  requestsFor(peer: Peer, nowMs: number): HashRange[] {
    const state = this.#peers.get(peer) ?? { asked: new Set(), restsUntilMs: 0 };
    this.#peers.set(peer, state);
    const ranges: HashRange[] = [];
    if (nowMs < state.restsUntilMs) return ranges;
    for (const [key, chunk] of this.#missing) {
      if (state.asked.size >= REQUESTS_PER_PEER) break;
      if (nowMs - chunk.askedMs < PATIENCE_MS || state.asked.has(key)) continue;
      chunk.askedMs = nowMs;
      state.asked.add(key);
      ranges.push(chunk.range);
    }
    return ranges;
  }

  rejected(peer: Peer, range: HashRange, nowMs: number): void {
    const chunk = this.#answered(peer, range);
    if (chunk === undefined) return;
    chunk.askedMs = -Infinity;
    // Pause this peer, so that another peer gets the request first.
    this.#peers.get(peer)!.restsUntilMs = nowMs + PATIENCE_MS;
    // This peer may have other files.
    this.#missing.delete(keyOf(range));
    this.#missing.set(keyOf(range), chunk);
  }

  /** Ignores hashes that we did not request. Throws WireError if they do not lead to the file's root. */
  received(peer: Peer, range: HashRange, hashes: Uint8Array): void {
    const chunk = this.#answered(peer, range);
    if (chunk === undefined) return;
    const { root, index, count, proofLayers } = chunk.range;
    const sha256 = (bytes: Uint8Array) => this.#compute.hash('sha256', bytes);
    const uncles = proofLayers + 1 - ceilLog2(count);
    const wrong = new WireError('bad-field', 'The peer sent hashes that do not match the torrent.');
    if (hashes.length !== (count + uncles) * NODE_BYTES) throw wrong;
    // Compute the nodes beyond the end of the file, so that the peer cannot prove a longer layer.
    const nodes = hashes.subarray(0, Math.min(count, chunk.file.pieceCount - index) * NODE_BYTES);
    let node = new MerkleTree(sha256, nodes, ceilLog2(count), range.base).root;
    for (let layer = 0; layer < uncles; layer++) {
      const uncle = hashes.subarray((count + layer) * NODE_BYTES, (count + layer + 1) * NODE_BYTES);
      node = sha256(concatBytes(((index / count) >>> layer) % 2 === 0 ? [node, uncle] : [uncle, node]));
    }
    if (!equalBytes(node, root)) throw wrong;
    (this.layers.get(keyOfBytes(root)) as Uint8Array).set(nodes, index * NODE_BYTES);
    this.#missing.delete(keyOf(range));
  }

  removePeer(peer: Peer): void {
    for (const key of this.#peers.get(peer)?.asked ?? []) {
      const chunk = this.#missing.get(key);
      if (chunk !== undefined) chunk.askedMs = -Infinity;
    }
    this.#peers.delete(peer);
  }

  #answered(peer: Peer, range: HashRange): Chunk | undefined {
    return this.#peers.get(peer)?.asked.delete(keyOf(range)) ? this.#missing.get(keyOf(range)) : undefined;
  }
}
