export type { EncryptionPolicy } from './encryption/connector.ts';
export type { PieceAlgorithm } from './host/host.ts';
export * from './host/host.ts';
export * from './host/transport.ts';
export * from './node.ts';
export type { TransportPolicy } from './peer-port.ts';
export type { PortMappingState, PortMappingStatus } from './port-mapping/index.ts';
export type * from './strategy.ts';
export * from './torrent/download/piece-policy.ts';
export type * from './torrent/extensions/extension.ts';
export {
  type FileFilter,
  type Torrent,
  TorrentError,
  type TorrentState,
  type TorrentStatus,
  type TrackerStatus,
  type WebSeedStatus,
} from './torrent/index.ts';
export * from './torrent/upload/block-policy.ts';
export {
  type ChokePeer,
  type ChokePolicy,
  type ChokeRound,
  defaultChokePolicy,
  type PlaceReason,
  placeReasons,
  type UploadPlan,
} from './torrent/upload/choke-policy.ts';
