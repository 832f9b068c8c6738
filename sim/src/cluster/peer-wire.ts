/** Observes the choke and interest messages on BitTorrent connections (BEP 3). */
import type { TcpConnection, TcpHandler } from '@skep/host';

export type PeerMessageKind = 'choke' | 'unchoke' | 'interested' | 'not-interested' | 'gone';

/** A message from either side of a connection. The kind `gone` means that the connection closed. */
export interface PeerMessage {
  readonly connection: Pick<TcpConnection, 'queuedBytes'>;
  /** The torrent's infohash, in latin1. */
  readonly infoHash: string;
  readonly isOwn: boolean;
  readonly kind: PeerMessageKind;
}

const HANDSHAKE_BYTES = 68;
const PROTOCOL_NAME = '\x13BitTorrent protocol';
const kindsById: readonly PeerMessageKind[] = ['choke', 'unchoke', 'interested', 'not-interested'];
const PIECE_ID = 7;
const PIECE_HEADER_BYTES = 13;

/** Calls `listener` for messages in both directions. Ignores connections that use another protocol. */
export function observePeerMessages(
  connection: TcpConnection,
  handler: TcpHandler,
  listener: (message: PeerMessage) => void,
): void {
  const sides = { own: { infoHash: '' }, remote: { infoHash: '' } };
  const parse = (bytes: Uint8Array, isOwn: boolean) => {
    const side = isOwn ? sides.own : sides.remote;
    let at = 0;
    if (side.infoHash === '') {
      if (latin1(bytes, 0, PROTOCOL_NAME.length) !== PROTOCOL_NAME) return;
      side.infoHash = latin1(bytes, 28, 48);
      at = HANDSHAKE_BYTES;
    }
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    while (at + 4 < bytes.length) {
      const length = view.getUint32(at);
      const kind = length === 1 ? kindsById[bytes[at + 4]!] : undefined;
      if (kind !== undefined) listener({ connection, infoHash: side.infoHash, isOwn, kind });
      // Block data bypasses this stream, so only the header of a piece message appears here.
      at += length > 0 && bytes[at + 4] === PIECE_ID ? PIECE_HEADER_BYTES : 4 + length;
    }
  };
  const send = connection.send.bind(connection);
  connection.send = (bytes) => {
    parse(bytes, true);
    send(bytes);
  };
  const onBytes = handler.onBytes.bind(handler);
  handler.onBytes = (bytes) => {
    // Copy the bytes, because the Host reuses the buffer. Report only messages that the handler consumed.
    const seen = bytes.slice();
    const consumed = onBytes(bytes);
    parse(seen.subarray(0, consumed), false);
    return consumed;
  };
  const onClose = handler.onClose.bind(handler);
  handler.onClose = (error) => {
    onClose(error);
    listener({ connection, infoHash: sides.own.infoHash, isOwn: false, kind: 'gone' });
  };
}

function latin1(bytes: Uint8Array, from: number, to: number): string {
  return String.fromCharCode(...bytes.subarray(from, to));
}
