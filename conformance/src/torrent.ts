/** Builds the torrents of the cases. They may be invalid on purpose, so the engine's own builder is no use here. */
import { sha1 } from '@noble/hashes/legacy.js';
import { concatBytes } from '@skep/host/bytes';
import { type Block, type EncodableValue, encodeBencode } from '@skep/p2p-core/wire';

export const KIB = 1_024;
export const BLOCK_BYTES = 16 * KIB;

export type Fields = Readonly<Record<string, EncodableValue | undefined>>;

/**
 * The defaults avoid every difficulty: one file, whole blocks, a bitfield without spare bits and an infohash that is
 * easy to escape. The last piece is short, as in almost every real torrent. So one bug fails only the case about it.
 */
export interface TorrentOptions {
  /** @default 'content.bin', or 'content' with `files` */
  readonly name?: string;
  /** The length of a single file. @default 496 KiB */
  readonly length?: number;
  /** The path and the length of each file in a folder. */
  readonly files?: readonly (readonly [path: readonly string[], length: number])[];
  /** @default 32 KiB */
  readonly pieceLength?: number;
  /** Adds or replaces keys of the info dictionary. */
  readonly info?: Fields;
  /** Keeps the first infohash, even if it is hard to escape. */
  readonly keepsInfoHash?: boolean;
  /** @default valid bencode */
  readonly encodeInfo?: (info: Fields) => Uint8Array;
}

export class Torrent {
  readonly name: string;
  /** The bytes of all files, one after the other. */
  readonly content: Uint8Array;
  /** Each `path` is relative to the torrent's folder. It is empty for a single file. */
  readonly files: { readonly path: string; readonly offset: number; readonly bytes: Uint8Array }[] = [];
  readonly pieceLength: number;
  /** The indexes of all pieces. */
  readonly pieces: readonly number[];
  /** The encoded info dictionary. */
  readonly metadata: Uint8Array;
  readonly infoHash: Uint8Array;

  constructor(options: TorrentOptions = {}) {
    const { files, length = 496 * KIB, pieceLength = 32 * KIB, encodeInfo = encodeBencode } = options;
    const listed = files ?? [[[], length]];
    this.name = options.name ?? (files ? 'content' : 'content.bin');
    this.content = noise(listed.reduce((sum, [, bytes]) => sum + bytes, 0));
    let offset = 0;
    for (const [path, bytes] of listed) {
      this.files.push({ path: path.join('/'), offset, bytes: this.content.subarray(offset, offset + bytes) });
      offset += bytes;
    }
    this.pieceLength = pieceLength;
    this.pieces = Array.from({ length: Math.ceil(offset / pieceLength) }, (_, index) => index);
    const hashes = this.pieces.map((index) => sha1(this.piece(index)));
    // Change the last byte of the content until the infohash is easy.
    for (let tries = options.keepsInfoHash ? 0 : 255; ; tries--) {
      this.metadata = encodeInfo({
        ...(files ? { files: files.map(([path, length]) => ({ path, length })) } : { length }),
        name: this.name,
        'piece length': pieceLength,
        pieces: concatBytes(hashes),
        ...options.info,
      });
      this.infoHash = sha1(this.metadata);
      if (tries === 0 || !this.infoHash.some(isHardToEscape)) break;
      this.content[offset - 1]!++;
      hashes[hashes.length - 1] = sha1(this.piece(hashes.length - 1));
    }
  }

  /** Returns no bytes for a piece that does not exist. */
  piece(index: number): Uint8Array {
    return this.content.subarray(index * this.pieceLength, (index + 1) * this.pieceLength);
  }

  /** Returns fewer bytes than `length` if the block reaches beyond its piece. */
  block({ index, begin, length }: Block): Uint8Array {
    return this.piece(index).subarray(begin, begin + length);
  }

  bitfield(pieces: readonly number[] = this.pieces): Uint8Array {
    const bits = new Uint8Array(Math.ceil(this.pieces.length / 8));
    for (const index of pieces) bits[index >> 3]! |= 0x80 >> (index & 7);
    return bits;
  }

  /** Returns the .torrent file with these keys beside `info`. */
  file(fields: Fields): Uint8Array {
    const keys = [...Object.keys(fields), 'info'].sort();
    return dictionary(keys.map((key) => [key, key === 'info' ? this.metadata : encodeBencode(fields[key]!)]));
  }
}

const isHardToEscape = (byte: number) => byte < 16 || ' #%&+=?'.includes(String.fromCharCode(byte));

export const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);

/** Joins values that are already encoded, in the given order. */
export function dictionary(entries: readonly (readonly [key: string, encoded: Uint8Array])[]): Uint8Array {
  return concatBytes([
    utf8('d'),
    ...entries.flatMap(([key, value]) => [encodeBencode(key), value]),
    utf8('e'),
  ]);
}

/** Returns a copy in which every byte is wrong. */
export const corrupted = (bytes: Uint8Array): Uint8Array => bytes.map((byte) => ~byte);

/** The same bytes in every run. They do not repeat, so a block at the wrong offset is always wrong. */
function noise(length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  for (let at = 0, state = 1; at < length; at++) {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) | 0;
    bytes[at] = state >>> 24;
  }
  return bytes;
}
