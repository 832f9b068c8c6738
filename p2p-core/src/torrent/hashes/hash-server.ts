/** Answers requests for nodes of the files' Merkle trees (BEP 52). */

import { type Compute, type Content, ceilLog2, LEAF_BYTES, MerkleTree } from '@skep/host';
import { concatBytes, toHex } from '@skep/host/bytes';
import type { HashedFile } from '../../metainfo/file-tree.ts';
import type { TorrentInfo } from '../../metainfo/index.ts';
import { pieceHeight, treeOfLayer } from '../../metainfo/piece-hashes.ts';
import type { HashRange } from '../../wire/hash-messages.ts';
import { MAX_NODES } from './layer-fetch.ts';

/** libtorrent asks for all leaves of a piece at once, up to this number. */
const MAX_LEAVES = 8_192;

export interface PieceStore {
  readonly content: Content;
  serves(piece: number): boolean;
}

export class HashServer {
  readonly info: TorrentInfo;
  readonly #compute: Compute;
  readonly #files: ReadonlyMap<string, HashedFile>;
  /** Each file's tree from its piece layer up, built on first use. */
  readonly #trees = new Map<HashedFile, MerkleTree>();
  #isReading = false;

  constructor(compute: Compute, info: TorrentInfo) {
    this.info = info;
    this.#compute = compute;
    this.#files = new Map(info.v2?.files.map((file) => [toHex(file.root), file]));
  }

  /**
   * Returns the nodes and their proof, or undefined to reject the request. Nodes below the piece layer are hashed
   * from `store`, for one request at a time. Never rejects.
   */
  async answer(range: HashRange, store: PieceStore | undefined): Promise<Uint8Array | undefined> {
    const { base, index, count, proofLayers } = range;
    const file = this.#files.get(toHex(range.root));
    if (file === undefined || count < 1 || count > (base === 0 ? MAX_LEAVES : MAX_NODES)) return undefined;
    const layersAbove = ceilLog2(Math.ceil(file.length / LEAF_BYTES)) - base;
    const isValid = 2 ** ceilLog2(count) === count && index % count === 0 && proofLayers < layersAbove;
    if (!isValid || index + count > 2 ** layersAbove) return undefined;
    const split = pieceHeight(file.length, this.info.pieceLength);
    const upper = this.#treeOf(file);
    if (upper === undefined) return undefined;
    // The lower tree covers the requested nodes, and at least one piece.
    const height = Math.max(split, base + ceilLog2(count));
    const firstLeaf = Math.floor(index / 2 ** (height - base)) * 2 ** height;
    const lower = base < split ? await this.#readTree(file, firstLeaf, height, store) : undefined;
    if (base < split && lower === undefined) return undefined;
    const nodeAt = (layer: number, at: number) =>
      layer >= split ? upper.node(layer - split, at) : lower!.node(layer, at - firstLeaf / 2 ** layer);
    const nodes = Array.from({ length: count }, (_, at) => nodeAt(base, index + at));
    for (let up = ceilLog2(count); up <= proofLayers; up++) nodes.push(nodeAt(base + up, (index >>> up) ^ 1));
    return concatBytes(nodes);
  }

  #treeOf(file: HashedFile): MerkleTree | undefined {
    const layer = file.pieceCount === 1 ? file.root : this.info.v2!.layers.get(toHex(file.root));
    if (layer !== undefined && !this.#trees.has(file))
      this.#trees.set(file, treeOfLayer(this.#compute, layer, this.info.pieceLength));
    return this.#trees.get(file);
  }

  async #readTree(file: HashedFile, firstLeaf: number, height: number, store: PieceStore | undefined) {
    const { pieceLength } = this.info;
    if (store === undefined || this.#isReading || 2 ** height > MAX_LEAVES) return undefined;
    const start = file.firstPiece * pieceLength;
    const end = start + Math.min(file.length, (firstLeaf + 2 ** height) * LEAF_BYTES);
    const leaves: Uint8Array[] = [];
    this.#isReading = true;
    try {
      for (let at = start + firstLeaf * LEAF_BYTES; at < end; at += LEAF_BYTES) {
        if (!store.serves(Math.floor(at / pieceLength))) return undefined;
        leaves.push(await store.content.hashRange(at, Math.min(LEAF_BYTES, end - at), 'sha256'));
      }
      return new MerkleTree((bytes) => this.#compute.hash('sha256', bytes), concatBytes(leaves), height);
    } catch {
      // The next upload reports a failing disk.
      return undefined;
    } finally {
      this.#isReading = false;
    }
  }
}
