/** The codec of `PieceMap`. */

/** The schema is in swarm-detail.ts, so that pages and agents can load the codec without Zod. */
type PieceBits = { pieceCount: number; bitfield: string };

export const MAX_PIECE_BITS = 2_048;

export function encodePieceMap(pieceCount: number, has: (index: number) => boolean): PieceBits {
  const bits = Math.min(pieceCount, MAX_PIECE_BITS);
  const bytes = new Uint8Array(Math.ceil(bits / 8));
  for (let bit = 0, index = 0; bit < bits; bit++) {
    let hasAll = true;
    for (const end = Math.floor(((bit + 1) * pieceCount) / bits); index < end; index++) hasAll &&= has(index);
    if (hasAll) bytes[bit >> 3]! |= 0x80 >> (bit & 7);
  }
  return { pieceCount, bitfield: btoa(String.fromCharCode(...bytes)) };
}

/** Returns one flag per bit. */
export function decodePieceMap({ pieceCount, bitfield }: PieceBits): boolean[] {
  const bytes = atob(bitfield);
  const flags = Array<boolean>(Math.min(pieceCount, MAX_PIECE_BITS));
  // The dashboard decodes 200 maps in one frame, and `Array.from` is several times slower.
  for (let bit = 0; bit < flags.length; bit++)
    flags[bit] = (bytes.charCodeAt(bit >> 3) & (0x80 >> (bit & 7))) !== 0;
  return flags;
}
