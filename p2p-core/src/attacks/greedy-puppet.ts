import { pieceLengthAt } from '../metainfo/index.ts';
import type { PeerConnection, SessionMessage } from '../torrent/peers/peer-connection.ts';
import type { Torrent } from '../torrent/torrent.ts';
import { type Block, encodeBlocks } from '../wire/peer-messages.ts';
import type { Puppet } from './crowd.ts';

const BLOCK_BYTES = 16_384;
const MIN_REQUESTS = 8;
const MAX_REQUESTS = 256;

/**
 * An identity that takes all the upload it can get. It asks for the same data again and again, and discards
 * it. This costs the victim as much as a real download.
 *
 * With `follows`, it requests whole pieces in order, as an honest peer does. Its next piece is the one that the victim
 * last suggested or announced. It then looks like the peer that a seed most wants to serve.
 */
export function greedyPuppet(
  connection: PeerConnection,
  torrent: Torrent,
  follows: boolean,
): Required<Puppet> {
  let piece: number | undefined;
  /** The pieces that a following identity will request, the next one last. */
  const upcoming: number[] = [];
  let isChoked = true;
  let requests = 0;
  let pending = 0;
  /** The queue holds two seconds of blocks, like that of an ordinary node. */
  let depth = MIN_REQUESTS;
  let blocksThisTick = 0;

  function request(): void {
    const { info } = torrent;
    if (isChoked || pending >= depth || info === undefined || piece === undefined || piece >= info.pieceCount)
      return;
    const blocks: Block[] = [];
    for (; pending < Math.min(depth, pieceLengthAt(info, piece)); pending++) {
      if (follows && requests * BLOCK_BYTES >= pieceLengthAt(info, piece))
        [piece, requests] = [upcoming.pop() ?? piece, 0];
      const pieceBytes = pieceLengthAt(info, piece);
      // A victim merges queued requests that start at the same byte.
      const begin = follows ? BLOCK_BYTES * requests++ : requests++ % Math.min(MAX_REQUESTS, pieceBytes);
      blocks.push({ index: piece, begin, length: Math.min(BLOCK_BYTES, pieceBytes - begin) });
    }
    connection.sendBytes(encodeBlocks('request', blocks));
  }

  return {
    onMessage(message) {
      if (message.type === 'choke' || message.type === 'unchoke') isChoked = message.type === 'choke';
      else if (message.type === 'reject') pending = Math.max(0, pending - 1);
      else if (follows && piece !== undefined && (message.type === 'suggest' || message.type === 'have')) {
        if (message.index < (torrent.info?.pieceCount ?? 0)) upcoming.push(message.index);
      } else if (piece === undefined) {
        piece = pieceOffered(message);
        if (piece !== undefined) connection.send({ type: 'interested' });
      }
    },
    onBlock() {
      pending = Math.max(0, pending - 1);
      blocksThisTick++;
      return undefined;
    },
    onTurnEnd: request,
    tick() {
      depth = Math.min(MAX_REQUESTS, Math.max(MIN_REQUESTS, 2 * blocksThisTick));
      blocksThisTick = 0;
      request();
    },
  };
}

/** Returns a piece that the sender has, if the message names any. */
export function pieceOffered(message: SessionMessage): number | undefined {
  if (message.type === 'have') return message.index;
  if (message.type === 'have-all') return 0;
  if (message.type !== 'bitfield') return undefined;
  const at = message.bits.findIndex((byte) => byte !== 0);
  return at < 0 ? undefined : 8 * at + Math.clz32(message.bits[at]!) - 24;
}
