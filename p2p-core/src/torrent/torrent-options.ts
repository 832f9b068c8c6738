/** Constructor arguments of `Torrent`. */

import type { Address, Host } from '@skep/host';
import type { TokenBucket } from '@skep/host/timing';
import type { Connector } from '../encryption/connector.ts';
import type { TorrentInfo } from '../metainfo/index.ts';
import type { Reputation } from '../reputation/reputation.ts';
import type { HandshakeFlags } from '../wire/peer-messages.ts';
import type { PiecePolicy } from './download/piece-policy.ts';
import type { Extension } from './extensions/extension.ts';
import type { PeerSourceKind } from './peers/peer-source.ts';
import type { SharedLimits } from './shared-limits.ts';
import type { FileFilter } from './storage/selection.ts';
import type { BlockPolicy } from './upload/block-policy.ts';
import type { ChokePolicy } from './upload/choke-policy.ts';

/** The decisions of the scheduler. See docs/explanation/engine.md#the-scheduler. */
export interface Policies {
  /** Chooses the next piece to download. @default defaultPiecePolicy */
  readonly piecePolicy?: PiecePolicy;
  /** Chooses the peers to upload to. @default defaultChokePolicy */
  readonly chokePolicy?: ChokePolicy;
  /** Chooses the next block to send, and the pieces to suggest. @default defaultBlockPolicy */
  readonly blockPolicy?: BlockPolicy;
}

/** Dependencies that the node provides. */
export interface TorrentComponents extends SharedLimits {
  readonly host: Host;
  /** 20 bytes. */
  readonly peerId: Uint8Array;
  readonly supports: HandshakeFlags;
  readonly listenPort: number;
  readonly clientName: string;
  readonly connector: Connector;
  readonly uploadLimit: TokenBucket;
  readonly downloadLimit: TokenBucket;
  readonly metadataLimit: TokenBucket;
  readonly dialBudget: TokenBucket;
  readonly sources: readonly PeerSourceKind[];
  readonly extensions: readonly Extension[];
  readonly policies: Policies;
  readonly reputation: Reputation;
  /** The ports at which `peer` can reach us. `dhtPort` is undefined without a DHT. */
  readonly portsFor: (peer: Address) => { listenPort: number; dhtPort: number | undefined };
  /** The canonical priority (BEP 40) of a peer. Undefined while our own address is unknown. */
  readonly priorityOf: (peer: Address) => number | undefined;
  /** Called with the torrent's infohashes whenever it starts to look for peers. A hybrid torrent has two. */
  readonly onInfoHashes: (infoHashes: readonly Uint8Array[]) => void;
  readonly onDhtNode: (address: Address) => void;
}

export interface TorrentOptions {
  /** 20 bytes. */
  readonly infoHash: Uint8Array;
  /** From a magnet, 32 bytes. The metadata must match it. */
  readonly infoHashV2?: Uint8Array | undefined;
  /** @default all files */
  readonly select?: FileFilter | undefined;
  /** See `AddOptions.approve`. */
  readonly approve?: ((info: TorrentInfo) => void) | undefined;
  /** Undefined for a magnet. */
  readonly info?: TorrentInfo;
  readonly displayName?: string;
  readonly contentRoot: string;
  /** Directory for the resume state. Without it, existing files are hashed at every start. */
  readonly stateDirectory?: string;
  /** `seed` never writes content; `download` fetches what is missing. */
  readonly mode: 'seed' | 'download';
  /** Allows writes to existing files that Skep did not create. Their valid pieces are kept. */
  readonly overwrite: boolean;
  /** See `AddOptions.recheck`. */
  readonly recheck?: boolean | undefined;
  readonly peers: readonly Address[];
  /** Whether to suggest pieces while seeding (BEP 6). */
  readonly suggests: boolean;
  /** Rate limits for this torrent only. Infinity means unlimited. */
  readonly uploadBytesPerSecond: number;
  readonly downloadBytesPerSecond: number;
}
