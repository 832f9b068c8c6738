/** The interface of a wire extension (BEP 10). To add one, write a file here and list it in `index.ts`. */

import type { Address, HeldMemory, Host } from '@skep/host';
import type { TokenBucket } from '@skep/host/timing';
import type { TorrentInfo } from '../../metainfo/index.ts';
import type { BencodeDict } from '../../wire/bencode.ts';

/** Your own messages between peers, through the extension protocol (BEP 10). */
export interface Extension {
  /** The name in the extension handshake. Unique within a node. */
  readonly name: string;
  /** Called once per torrent, before it has peers. Keep `context`, and call it from the session's hooks. */
  start(context: ExtensionContext): ExtensionSession;
}

/**
 * One extension of one torrent. The torrent guarantees:
 * - A peer is the same object for as long as its connection lasts, so it can be a key.
 * - `onPeerLeft` comes once for every peer, even one without this extension, and is the last call about it.
 * - A `WireError` from `onHandshake` or `onMessage` disconnects only that peer. Other hooks must not throw.
 *
 * Received bytes are untrusted and valid only during the call. Copy any that you keep.
 */
export interface ExtensionSession {
  /** Whether our handshake lists the extension. Peers may send its messages anyway. @default true */
  isOffered?(): boolean;
  /** Entries to add to our handshake. It is sent when a peer connects, and again when a transfer begins. */
  handshakeFields?(): BencodeDict;
  /** Called for each handshake while the peer offers this extension. Later ones may omit unchanged fields. */
  onHandshake?(peer: ExtensionPeer, fields: BencodeDict): void;
  /** Receives a message for this extension. It may arrive without an earlier `onHandshake`. */
  onMessage(peer: ExtensionPeer, payload: Uint8Array): void;
  onPeerLeft?(peer: ExtensionPeer): void;
  /** Called every second while the torrent has peers, so a session needs no timers and no clean-up. */
  tick?(nowMs: number): void;
}

/** A connected peer, as an `Extension` sees it. */
export interface ExtensionPeer {
  readonly peerIdHex: string;
  readonly address: Address;
  /** The address at which the peer accepts connections, if known. */
  readonly listenAddress: Address | undefined;
  /** The host that the connection proves, with the listening port if known. Credit goes to this address. */
  readonly creditAddress: Address;
  /** The peer claims to have every piece. */
  readonly isSeed: boolean;
  /** The send queue is full. Sending much more disconnects the peer. */
  readonly isCongested: boolean;
  ban(reason: string): void;
}

/** The torrent, as an extension sees it. */
export interface ExtensionContext {
  readonly host: Host;
  readonly infoHash: Uint8Array;
  /** Limits the large buffers of the extensions of all torrents. Report what the session holds for peers. */
  readonly memory: HeldMemory;
  /** Limits the bytes of metadata that all torrents send. @default no limit */
  readonly metadataLimit?: TokenBucket;
  /** Undefined while a magnet has no metadata. */
  info(): TorrentInfo | undefined;
  /** All connected peers, including those without this extension. */
  peers(): Iterable<ExtensionPeer>;
  /** Adds addresses to connect to. */
  addPeers(addresses: readonly Address[]): void;
  /** Supplies the missing info dictionary. The caller must have checked it against `infoHash`. */
  provideInfo(infoBytes: Uint8Array): void;
  /** Does nothing unless the peer is connected and offers this extension. */
  send(peer: ExtensionPeer, payload: Uint8Array): void;
}
