/** The torrent engine: downloads, uploads and resume state. */
export type { PeerSource, PeerSourceKind, SourceFeed, SourceTotals } from './peer-source.ts';
export { type FileFilter, filterOf, partsFolderOf, selectFiles } from './selection.ts';
export type { WebSeedStatus } from './status.ts';
export { TorrentError, type TorrentState, type TorrentStatus, type TrackerStatus } from './status.ts';
export { Torrent } from './torrent.ts';
export type { TorrentComponents, TorrentOptions } from './torrent-options.ts';
