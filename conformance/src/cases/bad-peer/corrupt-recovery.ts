// A real client had this bug: webtorrent/webtorrent#2432
import type { Case } from '../../case.ts';
import { corrupted } from '../../torrent.ts';

export const badPeerCorruptRecovery: Case = {
  id: 'bad-peer/corrupt-recovery',
  level: 'robustness',
  source: 'BEP 3, peer messages',
  expected: 'If one peer sends corrupt pieces, the client gets them from another.',
  hint: 'After a failed hash, mark the piece as missing, and stop asking the peer that sent it.',
  async run(session) {
    await session.badAndGoodSeed({
      answer: (wire, block) => wire.sendBlock(block, corrupted(wire.torrent.block(block))),
    });
    await session.start();
    await session.download();
  },
};
