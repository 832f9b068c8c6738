/** The torrent engine: downloads, uploads and resume state. */
export type { PeerSource, PeerSourceKind, SourceFeed, SourceTotals } from './peers/peer-source.ts';
export type { WebSeedStatus } from './status.ts';
export { TorrentError, type TorrentState, type TorrentStatus, type TrackerStatus } from './status.ts';
export { matchingBytesOf, placeFiles } from './storage/file-places.ts';
export { type FileFilter, filterOf, partsFolderOf, rangesOf, selectFiles } from './storage/selection.ts';
export { Torrent } from './torrent.ts';
export type { TorrentComponents, TorrentOptions } from './torrent-options.ts';
