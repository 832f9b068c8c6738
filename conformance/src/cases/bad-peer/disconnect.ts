import { concatBytes } from '@skep/host/bytes';
import { encodePieceHeader } from '@skep/p2p-core/wire';
import type { Case } from '../../case.ts';
import { describeBlock } from '../../wire.ts';

export const badPeerDisconnect: Case = {
  id: 'bad-peer/disconnect',
  level: 'robustness',
  source: 'BEP 3, peer protocol',
  expected: 'If a peer disconnects in the middle of a block, the client gets its blocks from another.',
  hint: 'When a connection ends, put its unfinished requests back.',
  async run(session) {
    await session.badAndGoodSeed({
      answer(wire, block) {
        const start = wire.torrent.block(block).subarray(0, 1_000);
        wire.sendBytes(
          concatBytes([encodePieceHeader(block), start]),
          `the start of ${describeBlock(block)}`,
        );
        wire.close();
      },
    });
    await session.start();
    await session.download();
  },
};
