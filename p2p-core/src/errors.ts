/** The error classes, for callers that need them without loading the rest of the library. */
export { HostError, type HostErrorCode } from '@skep/host';
export { MetainfoError } from './metainfo/errors.ts';
export { TorrentError } from './torrent/status.ts';
export { BencodeError } from './wire/bencode.ts';
