/** Fetches one info dictionary from one peer (BEP 9). Unlike a torrent, it announces nothing and opens no files. */

import type { Address, HeldMemory, Host } from '@skep/host';
import type { ExtensionPeer } from '../torrent/extensions/extension.ts';
import { ExtensionRouter } from '../torrent/extensions/router.ts';
import { utMetadata } from '../torrent/extensions/ut-metadata.ts';
import { PeerConnection, type PeerSession } from '../torrent/peers/peer-connection.ts';
import {
  decodeExtensionHandshake,
  encodeExtensionHandshake,
  integerWithin,
} from '../wire/extension-messages.ts';
import { MAX_UPLOAD_BYTES } from './messages.ts';

/** Many announced peers are gone or behind a NAT, so a crawler must give up early. */
const CONNECT_TIMEOUT_MS = 2_000;
const FETCH_TIMEOUT_MS = 8_000;

/**
 * Calls `onDone` once, within 8 seconds. It receives bytes that match `infoHash`, or undefined if the peer did
 * not supply them. Returns a function that ends the attempt early.
 */
export function fetchInfo(
  { host, memory }: { host: Host; memory: HeldMemory },
  address: Address,
  infoHash: Uint8Array,
  onDone: (infoBytes: Uint8Array | undefined) => void,
): () => void {
  let fetched: Uint8Array | undefined;
  const close = () => connection.close('The metadata fetch has ended.');
  const timer = host.clock.setTimer(FETCH_TIMEOUT_MS, close);
  const extensions = new ExtensionRouter([utMetadata], {
    host,
    memory,
    infoHash,
    info: () => undefined,
    peers: () => [],
    addPeers: () => {},
    provideInfo: (infoBytes) => {
      fetched = infoBytes;
      close();
    },
  });
  const connection: PeerConnection = new PeerConnection(host, {
    infoHash,
    peerId: host.random.bytes(20),
    supports: { extensions: true, fast: false, dht: false },
    welcome: (_, { supports }) =>
      supports.extensions ? startSession(connection, extensions) : 'The peer has no extensions.',
    onEnd: () => {
      timer.cancel();
      onDone(fetched);
    },
  });
  connection.attach(host.net.connectTcp(address, connection, { timeoutMs: CONNECT_TIMEOUT_MS }));
  return close;
}

/** Sends our extension handshake. The session ignores everything except extension messages. */
function startSession(connection: PeerConnection, extensions: ExtensionRouter): PeerSession {
  const send = (id: number, payload: Uint8Array) => connection.send({ type: 'extended', id, payload });
  const peer: ExtensionPeer = {
    peerIdHex: connection.peerIdHex,
    address: connection.remoteAddress,
    listenAddress: connection.remoteAddress,
    creditAddress: connection.remoteAddress,
    isSeed: false,
    isCongested: false,
    ban: (reason) => connection.close(reason),
  };
  let isGreeted = false;
  send(0, encodeExtensionHandshake(extensions.offer()));
  return {
    onMessage: (message) => {
      if (message.type !== 'extended') return;
      if (message.id !== 0) return extensions.onMessage(peer, message.id, message.payload);
      // Later handshakes may omit the size, or claim another one.
      if (isGreeted) return;
      isGreeted = true;
      const handshake = decodeExtensionHandshake(message.payload);
      if (handshake && integerWithin(handshake.fields.get('metadata_size'), 1, MAX_UPLOAD_BYTES))
        extensions.onHandshake(peer, handshake, send);
      else connection.close('The peer offers no metadata of a usable size.');
    },
    onBlock: () => undefined,
    onBlockArrived: () => {},
    onTurnEnd: () => {},
    onDrain: () => {},
    onClose: () => extensions.onPeerLeft(peer),
  };
}
