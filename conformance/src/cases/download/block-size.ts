import type { Case } from '../../case.ts';
import { BLOCK_BYTES, KIB } from '../../torrent.ts';
import { describeBlock } from '../../wire.ts';

export const downloadBlockSize: Case = {
  id: 'download/block-size',
  level: 'SHOULD',
  source: 'BEP 3, peer messages',
  expected: 'The client requests at most 16 KiB at a time.',
  hint: 'Split each piece into blocks. Most peers drop a client that asks for more.',
  torrent: { pieceLength: 64 * KIB },
  async run(session) {
    await session.downloadFrom({
      answer(wire, block) {
        if (block.length > BLOCK_BYTES)
          session.exchange.fail(`The client requested ${describeBlock(block)}.`);
        else wire.sendBlock(block);
      },
    });
  },
};
