import { concatBytes } from './bytes.ts';

/** Content bytes under one leaf. A file's last leaf may cover fewer. */
export const LEAF_BYTES = 16 * 1024;
export const NODE_BYTES = 32;

export type Sha256 = (bytes: Uint8Array) => Uint8Array;

/** The part of a Merkle tree from one layer up. Nodes beyond the end of a file take no memory. */
export class MerkleTree {
  /** The concatenated nodes of each layer, lowest first. */
  readonly #layers: Uint8Array[];
  /** For each layer, the node that covers no content. */
  readonly #empty: Uint8Array[];

  /**
   * `nodes` holds from 1 to 2^`height` concatenated nodes. `base` is the height of their layer above the leaves,
   * which determines the value of the missing nodes.
   */
  constructor(sha256: Sha256, nodes: Uint8Array, height: number, base = 0) {
    const parentOf = (left: Uint8Array, right: Uint8Array) => sha256(concatBytes([left, right]));
    const empty: Uint8Array[] = [new Uint8Array(NODE_BYTES)];
    while (empty.length <= base + height) empty.push(parentOf(empty.at(-1)!, empty.at(-1)!));
    this.#empty = empty.slice(base);
    this.#layers = [nodes];
    for (let layer = 0; layer < height; layer++) {
      const parents = new Uint8Array(Math.ceil(this.#layers[layer]!.length / NODE_BYTES / 2) * NODE_BYTES);
      for (let at = 0; at * NODE_BYTES < parents.length; at++)
        parents.set(parentOf(this.node(layer, 2 * at), this.node(layer, 2 * at + 1)), at * NODE_BYTES);
      this.#layers.push(parents);
    }
  }

  get root(): Uint8Array {
    return this.#layers.at(-1)!;
  }

  /** `layer` counts from the lowest layer of this tree. */
  node(layer: number, index: number): Uint8Array {
    const node = this.#layers[layer]!.subarray(index * NODE_BYTES, (index + 1) * NODE_BYTES);
    return node.length > 0 ? node : this.#empty[layer]!;
  }
}
