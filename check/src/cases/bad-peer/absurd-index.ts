// A real client had this bug: Mys7erio/aiotorrent#29
import type { Case } from '../../case.ts';
import { badPeerDisconnect } from './disconnect.ts';

export const badPeerAbsurdIndex: Case = {
  id: 'bad-peer/absurd-index',
  level: 'robustness',
  source: 'BEP 3, peer messages',
  expected: 'If a peer announces a piece that does not exist, the client still finishes with another peer.',
  hint: 'Check each index from the network before you use it.',
  after: [badPeerDisconnect],
  async run(session) {
    await session.badAndGoodSeed({
      answer(wire) {
        wire.send({ type: 'have', index: 2 ** 31 - 1 });
        wire.separate();
        wire.close();
      },
    });
    await session.start();
    await session.download();
  },
};
