/** The check's seed. It follows the protocol and avoids hard cases, until a case replaces one of its steps. */
import { concatBytes } from '@skep/host/bytes';
import {
  type Block,
  decodeExtensionDict,
  dictOf,
  encodeBencode,
  integerOf,
  type PeerMessage,
} from '@skep/p2p-core/wire';
import type { Exchange } from './exchange.ts';
import { BLOCK_BYTES } from './torrent.ts';
import { describeBlock, type Wire } from './wire.ts';

export interface Seed {
  /** Answers the client's handshake. @default a handshake, and a full bitfield, in separate reads */
  greet?(wire: Wire): void;
  /** Answers a request for a block that exists. @default sends the block */
  answer?(wire: Wire, block: Block): void;
  /** Runs before the seed offers its metadata, and before it unchokes. It can delay these messages. */
  beforeOffer?(wire: Wire): void;
  /** The info dictionary to offer (BEP 9). @default none */
  readonly metadata?: Uint8Array;
}

/** Most clients use a low ID for `ut_metadata`. Another one shows whether the client uses the peer's ID. */
const METADATA_ID = 42;
const [REQUEST, DATA] = [0, 1];

export const askedForMetadata = (wire: Wire): boolean =>
  wire.all('extended').some(({ id }) => id === METADATA_ID);

export function actAsSeed(wire: Wire, exchange: Exchange, seed: Seed): void {
  const { greet, answer, beforeOffer, metadata } = seed;
  const { torrent } = wire;

  wire.onHandshake = () => {
    if (greet) return greet(wire);
    wire.sendHandshake({ extensions: metadata !== undefined });
    wire.separate();
    // BEP 10 puts the extension handshake directly after the plain one.
    if (metadata && wire.hasExtensions) {
      beforeOffer?.(wire);
      const payload = encodeBencode({ m: { ut_metadata: METADATA_ID }, metadata_size: metadata.length });
      wire.send({ type: 'extended', id: 0, payload });
    }
    wire.send({ type: 'bitfield', bits: torrent.bitfield() });
    wire.separate();
  };

  wire.onMessage = (message) => {
    if (message.type === 'interested' && !wire.hasUnchoked) {
      beforeOffer?.(wire);
      wire.send({ type: 'unchoke' });
    } else if (message.type === 'request') {
      if (message.length === 0 || torrent.block(message).length < message.length) return refuse(message);
      if (!wire.hasUnchoked) return;
      if (answer) answer(wire, message);
      else wire.sendBlock(message);
    } else if (message.type === 'extended' && message.id !== 0 && metadata) sendMetadata(message, metadata);
  };

  function refuse(block: Block): void {
    const { length } = torrent.piece(block.index);
    const truth =
      length > 0 ? `that piece has ${length} bytes` : `the last piece is number ${torrent.pieces.length - 1}`;
    const problem = block.length === 0 ? 'which is an empty block' : `but ${truth}`;
    exchange.fail(`The client requested ${describeBlock(block)}, ${problem}.`);
  }

  function sendMetadata({ id, payload }: PeerMessage & { type: 'extended' }, all: Uint8Array): void {
    const request = decodeExtensionDict(payload)?.dict;
    const piece = integerOf(request?.get('piece'));
    if (integerOf(request?.get('msg_type')) !== REQUEST || piece === undefined) return;
    const handshake = wire.all('extended').find((each) => each.id === 0);
    const clientId = integerOf(
      dictOf(handshake && decodeExtensionDict(handshake.payload)?.dict.get('m'))?.get('ut_metadata'),
    );
    const bytes = all.subarray(piece * BLOCK_BYTES, (piece + 1) * BLOCK_BYTES);
    if (id !== METADATA_ID) {
      exchange.fail(
        `The client used the extension ID ${id}, but the peer's ID for ut_metadata is ${METADATA_ID}.`,
      );
    } else if (!clientId) {
      exchange.fail('The client requested metadata, but its extension handshake has no ID for ut_metadata.');
    } else if (bytes.length === 0) {
      exchange.fail(
        `The client requested metadata piece ${piece}, but the metadata has ${all.length} bytes.`,
      );
    } else {
      const header = encodeBencode({ msg_type: DATA, piece, total_size: all.length });
      wire.send({ type: 'extended', id: clientId, payload: concatBytes([header, bytes]) });
    }
  }
}
