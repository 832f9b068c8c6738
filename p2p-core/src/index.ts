export {
  type Address,
  type ByteStream,
  type Clock,
  type Compute,
  type ConnectOptions,
  type Content,
  type ContentFile,
  type ContentLayout,
  type CreateOptions,
  digestBytes,
  type FileEntry,
  type FileLock,
  type FileStat,
  type Files,
  type HashAlgorithm,
  type Host,
  HostError,
  type HostErrorCode,
  type Http,
  type HttpHandler,
  type HttpInit,
  type HttpServer,
  type HttpServerOptions,
  type NameRules,
  type Network,
  type OutgoingBlock,
  overStream,
  type Payload,
  type PieceAlgorithm,
  type PieceBuffer,
  type PlainResponse,
  type Protection,
  type Random,
  type ServerIdentity,
  type StreamHandler,
  type TcpConnection,
  type TcpHandler,
  type TcpListener,
  type Timer,
  type Transport,
  type UdpHandler,
  type UdpSocket,
  withNetwork,
  withTransport,
} from '@skep/host';
export type { EncryptionPolicy } from './encryption/connector.ts';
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
