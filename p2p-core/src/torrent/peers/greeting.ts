/** The first messages to a peer: our pieces, our extensions and our DHT port. */
import { encodeExtensionHandshake } from '../../wire/extension-messages.ts';
import type { HandshakeFlags } from '../../wire/peer-messages.ts';
import type { Bitfield } from '../bitfield.ts';
import type { ExtensionRouter } from '../extensions/router.ts';
import { MAX_QUEUED_REQUESTS } from '../upload/uploads.ts';
import type { Peer } from './peer.ts';

export interface Greeting {
  readonly supports: HandshakeFlags;
  readonly clientName: string;
  readonly listenPort: number;
  readonly dhtPort: number | undefined;
  /** A private torrent does not advertise the DHT (BEP 27). */
  readonly isPrivate: boolean;
  readonly extensions: ExtensionRouter;
}

/** Call this directly after the handshake. `have` is undefined until the files have been checked. */
export function greet(peer: Peer, greeting: Greeting, have: Bitfield | undefined): void {
  const { connection } = peer;
  if (connection.isFast && (have === undefined || have.count === 0)) connection.send({ type: 'have-none' });
  else if (connection.isFast && have?.isFull) connection.send({ type: 'have-all' });
  else if (have !== undefined && have.count > 0) connection.send({ type: 'bitfield', bits: have.toBytes() });
  sendExtensions(peer, greeting);
  if (
    greeting.dhtPort !== undefined &&
    greeting.supports.dht &&
    !greeting.isPrivate &&
    connection.remoteSupports.dht
  ) {
    connection.send({ type: 'port', port: greeting.dhtPort });
  }
}

/** Sends the extension handshake (BEP 10). It may be sent again when its fields change. */
export function sendExtensions(peer: Peer, { clientName, listenPort, extensions }: Greeting): void {
  if (!peer.connection.remoteSupports.extensions) return;
  const payload = encodeExtensionHandshake({
    ...extensions.offer(),
    client: clientName,
    listenPort,
    requestQueue: MAX_QUEUED_REQUESTS,
  });
  peer.connection.send({ type: 'extended', id: 0, payload });
}
