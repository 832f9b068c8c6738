/** Parses, creates and encodes .torrent files and magnet links (BEP 3, 9, 12, 52). */

export { type CreateOptions, choosePieceLength, createMetainfo, listContent } from './create.ts';
export { listed, MetainfoError, type MetainfoErrorCode } from './errors.ts';
export type { TorrentFile } from './file-list.ts';
export { fitToDisk } from './fit-to-disk.ts';
export {
  MAX_INFO_BYTES,
  parseInfo,
  pieceLengthAt,
  sizeOf,
  type TorrentFormat,
  type TorrentInfo,
} from './info.ts';
export type { TorrentLink } from './links.ts';
export { formatMagnet, type Magnet, magnetOf, parseMagnet } from './magnet.ts';
export { encodeMetainfo, type Metainfo, parseMetainfo } from './metainfo.ts';
export { digestOfPiece, type PieceHash, pieceHashAt } from './piece-hashes.ts';
