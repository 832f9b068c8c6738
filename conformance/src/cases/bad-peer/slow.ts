// A real client had this bug: transmission/transmission#9103

import { concatBytes } from '@skep/host/bytes';
import { type Block, encodePieceHeader } from '@skep/p2p-core/wire';
import type { Case } from '../../case.ts';
import type { Seed } from '../../seed.ts';
import { describeBlock, type Wire } from '../../wire.ts';
import { peerSplitMessages } from '../peer/split-messages.ts';

/** A client that mishandles short reads drops the peer in the header of 13 bytes, or directly after it. */
const ENOUGH_BYTES = 16;

export const badPeerSlow: Case = {
  id: 'bad-peer/slow',
  level: 'robustness',
  source: 'BEP 3, peer messages',
  expected: 'If one peer sends only a few bytes per second, the client gets its blocks from another.',
  hint: 'In the endgame, request the last blocks from several peers. A timeout per read never fires here.',
  after: [peerSplitMessages],
  async run(session) {
    let first: { wire: Wire; block: Block } | undefined;
    let [hasWaited, hasAskedBoth] = [false, false];
    const slow: Seed['answer'] = (wire, block) => {
      first ??= { wire, block };
      wire.write = async (bytes) => {
        for (let at = 0; at < bytes.length && !wire.isClosed; at++) {
          if (at === ENOUGH_BYTES) hasWaited = true;
          wire.connection.send(bytes.slice(at, at + 1));
          await wire.sleep(200);
        }
      };
      wire.sendBytes(
        concatBytes([encodePieceHeader(block), wire.torrent.block(block)]),
        `${describeBlock(block)}, at 5 bytes per second`,
      );
    };
    const fast: Seed['answer'] = (wire, block) => {
      if (first && describeBlock(block) === describeBlock(first.block)) {
        // The close of the slow connection may still be on its way.
        wire.pause(200);
        wire.later(() => {
          hasAskedBoth ||= !first!.wire.isClosed;
        });
      }
      wire.sendBlock(block);
    };
    await session.badAndGoodSeed({ answer: slow }, { answer: fast });
    await session.start();
    // Many clients give up on a piece after 30 s, so this case waits twice.
    await session.within(() => session.isComplete());
    await session.download();
    if (!first) session.inconclusive('The client requested no block from the slow peer after its unchoke.');
    if (!hasWaited && !hasAskedBoth)
      session.inconclusive(
        `The client dropped the slow peer within its first ${ENOUGH_BYTES} bytes, so it never had to wait for it.`,
      );
  },
};
