/** Hashes pieces on the main thread. */
import { createHash, hash } from 'node:crypto';
import type { PieceAlgorithm } from '../../host.ts';
import { LEAF_BYTES, MerkleTree } from '../../merkle.ts';

/** The most bytes that the main thread hashes at once. This takes 0.5 to 2 ms. */
export const STEP_BYTES = 2 ** 20;

const sha256 = (bytes: Uint8Array) => hash('sha256', bytes, 'buffer');

/** Starts a hash. Each part except the last must be a multiple of 16 KiB. */
export function startHash(algorithm: PieceAlgorithm): {
  update(part: Uint8Array): void;
  digest(): Uint8Array;
} {
  if (typeof algorithm === 'string') return createHash(algorithm);
  const leaves: Uint8Array[] = [];
  return {
    update(part) {
      for (let at = 0; at < part.length; at += LEAF_BYTES)
        leaves.push(sha256(part.subarray(at, at + LEAF_BYTES)));
    },
    digest: () => new MerkleTree(sha256, Buffer.concat(leaves), algorithm.merkleHeight).root,
  };
}

/**
 * Hashes a small piece before it returns, so that the caller can write it at once. The main thread is cheapest for
 * bytes that have just arrived, because they are in its CPU cache.
 */
export function digestOf(algorithm: PieceAlgorithm, bytes: Uint8Array): Uint8Array | Promise<Uint8Array> {
  const isOneStep = typeof algorithm === 'string' && bytes.length <= STEP_BYTES;
  return isOneStep ? hash(algorithm, bytes, 'buffer') : digestInSteps(algorithm, bytes);
}

async function digestInSteps(algorithm: PieceAlgorithm, bytes: Uint8Array): Promise<Uint8Array> {
  const digest = startHash(algorithm);
  for (let at = 0; at < bytes.length; at += STEP_BYTES) {
    if (bytes.length > STEP_BYTES) await new Promise(setImmediate);
    digest.update(bytes.subarray(at, at + STEP_BYTES));
  }
  return digest.digest();
}
