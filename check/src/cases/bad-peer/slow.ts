// A real client had this bug: transmission/transmission#9103

import { concatBytes } from '@skep/p2p-core/bytes';
import { encodePieceHeader } from '@skep/p2p-core/wire';
import type { Case } from '../../case.ts';
import { describeBlock } from '../../wire.ts';

export const badPeerSlow: Case = {
  id: 'bad-peer/slow',
  level: 'robustness',
  source: 'BEP 3, peer messages',
  expected: 'If one peer sends only a few bytes per second, the client gets its blocks from another.',
  hint: 'In the endgame, request the last blocks from several peers. A timeout per read never fires here.',
  async run(session) {
    await session.badAndGoodSeed({
      answer(wire, block) {
        wire.write = async (bytes) => {
          for (let at = 0; at < bytes.length && !wire.isClosed; at++) {
            wire.connection.send(bytes.slice(at, at + 1));
            await wire.sleep(200);
          }
        };
        wire.sendBytes(
          concatBytes([encodePieceHeader(block), wire.torrent.block(block)]),
          `${describeBlock(block)}, at 5 bytes per second`,
        );
      },
    });
    await session.start();
    // Many clients give up on a piece after 30 s, so this case waits twice.
    await session.within(() => session.isComplete());
    await session.download();
  },
};
