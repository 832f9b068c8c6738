/**
 * A free rider downloads, but claims to have no pieces and unchokes nobody.
 * Source: Locher et al., "Free Riding in BitTorrent is Cheap" (BitThief), HotNets 2006.
 */
import type { Network } from '@skep/host';
import { decodeMessage, encodeMessage } from '../wire/peer-messages.ts';
import type { Attack } from './attack.ts';
import { isHandshake, tamper } from './tamper.ts';

const offers: ReadonlySet<string> = new Set(['have', 'suggest', 'allowed-fast', 'unchoke']);

export const freeRide: Attack = ({ host }) => ({ net: withoutUpload(host.net) });

/** Returns a network that removes a node's offers and blocks from its connections. */
export function withoutUpload(net: Network): Network {
  return tamper(net, (connection) => ({
    send(bytes) {
      // A node batches only messages of one type, so the first message stands for all.
      const message = isHandshake(bytes) ? undefined : decodeMessage(bytes, { offset: 0 });
      if (message?.type === 'have-all') connection.send(encodeMessage({ type: 'have-none' }));
      else if (message?.type === 'bitfield')
        connection.send(encodeMessage({ type: 'bitfield', bits: new Uint8Array(message.bits.length) }));
      else if (message === undefined || !offers.has(message.type)) connection.send(bytes);
    },
    sendBlocks() {},
  }));
}
