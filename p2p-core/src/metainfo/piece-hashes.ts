/**
 * Finds the expected hash of a piece. A v1 info dictionary contains these hashes. In v2, it contains only one
 * Merkle root per file, and the hashes of the file's pieces (its piece layer) come separately (BEP 52).
 */

import {
  type Compute,
  ceilLog2,
  digestBytes,
  LEAF_BYTES,
  MerkleTree,
  NODE_BYTES,
  type PieceAlgorithm,
} from '@skep/host';
import { concatBytes, equalBytes, toHex } from '@skep/host/bytes';
import { type BencodeValue, bytesOf, dictOf, type EncodableValue } from '../wire/bencode.ts';
import { MetainfoError } from './errors.ts';
import { type HashedFile, keyOfBytes } from './file-tree.ts';
import { pieceLengthAt, type TorrentInfo } from './info.ts';

/** The hash that one piece must have. */
export interface PieceHash {
  readonly algorithm: PieceAlgorithm;
  readonly digest: Uint8Array;
  /** The bytes that the hash covers. In v2, this excludes padding. */
  readonly length: number;
}

/** A hybrid torrent is checked with its v1 hashes. A v2 torrent must have no `missingLayers`. */
export function pieceHashAt(info: TorrentInfo, index: number): PieceHash {
  if (info.format !== 'v2') {
    const digest = info.pieceHashes.subarray(index * digestBytes.sha1, (index + 1) * digestBytes.sha1);
    return { algorithm: 'sha1', digest, length: pieceLengthAt(info, index) };
  }
  const { files, layers } = info.v2!;
  let [low, high] = [0, files.length - 1];
  while (low < high) {
    const middle = (low + high + 1) >>> 1;
    if (files[middle]!.firstPiece <= index) low = middle;
    else high = middle - 1;
  }
  const file = files[low]!;
  const at = index - file.firstPiece;
  const layer = file.pieceCount === 1 ? file.root : layers.get(toHex(file.root))!;
  return {
    algorithm: { merkleHeight: pieceHeight(file.length, info.pieceLength) },
    digest: layer.subarray(at * NODE_BYTES, (at + 1) * NODE_BYTES),
    length: Math.min(info.pieceLength, file.length - at * info.pieceLength),
  };
}

/** Hashes a piece that is already in memory. */
export function digestOfPiece(compute: Pick<Compute, 'hash'>, algorithm: PieceAlgorithm, bytes: Uint8Array) {
  if (typeof algorithm === 'string') return compute.hash(algorithm, bytes);
  const sha256 = (part: Uint8Array) => compute.hash('sha256', part);
  const leaves: Uint8Array[] = [];
  for (let at = 0; at < bytes.length; at += LEAF_BYTES)
    leaves.push(sha256(bytes.subarray(at, at + LEAF_BYTES)));
  return new MerkleTree(sha256, concatBytes(leaves), algorithm.merkleHeight).root;
}

/** The height of a file's piece layer above its leaves. A short file's tree is only as high as it must be. */
export const pieceHeight = (fileLength: number, pieceLength: number): number =>
  ceilLog2(Math.ceil(Math.min(fileLength, pieceLength) / LEAF_BYTES));

/** Builds a file's tree from its piece layer up. */
export function treeOfLayer(
  compute: Pick<Compute, 'hash'>,
  layer: Uint8Array,
  pieceLength: number,
): MerkleTree {
  const sha256 = (bytes: Uint8Array) => compute.hash('sha256', bytes);
  return new MerkleTree(
    sha256,
    layer,
    ceilLog2(layer.length / NODE_BYTES),
    ceilLog2(pieceLength / LEAF_BYTES),
  );
}

/** The files whose piece layers must arrive before any piece can be checked. Each root appears once. */
export function missingLayers({ format, v2 }: TorrentInfo): HashedFile[] {
  if (format !== 'v2') return [];
  const large = v2!.files.filter(({ pieceCount }) => pieceCount > 1);
  const byRoot = new Map(large.map((file) => [toHex(file.root), file]));
  return [...byRoot].flatMap(([root, file]) => (v2!.layers.has(root) ? [] : [file]));
}

/** Adds the layers of a `piece layers` dictionary. Throws MetainfoError if one does not match its file. */
export function withPieceLayers(
  compute: Pick<Compute, 'hash'>,
  info: TorrentInfo,
  value: BencodeValue | undefined,
): TorrentInfo {
  if (info.v2 === undefined || value === undefined) return info;
  const invalid = () => new MetainfoError('invalid', "The torrent's 'piece layers' do not match its files.");
  const given = dictOf(value);
  if (given === undefined || [...given.keys()].some((key) => key.length !== NODE_BYTES)) throw invalid();
  const layers = new Map(info.v2.layers);
  for (const { root, pieceCount } of info.v2.files) {
    const key = keyOfBytes(root);
    if (pieceCount === 1 || !given.has(key) || layers.has(toHex(root))) continue;
    const layer = bytesOf(given.get(key));
    if (layer?.length !== pieceCount * NODE_BYTES) throw invalid();
    if (!equalBytes(treeOfLayer(compute, layer, info.pieceLength).root, root)) throw invalid();
    layers.set(toHex(root), new Uint8Array(layer));
  }
  return { ...info, v2: { ...info.v2, layers } };
}

/** The known layers as a `piece layers` dictionary. Undefined for a v1 torrent. */
export function pieceLayersOf({ v2 }: TorrentInfo): EncodableValue | undefined {
  return v2 && new Map(v2.files.map(({ root }) => [keyOfBytes(root), v2.layers.get(toHex(root))]));
}
