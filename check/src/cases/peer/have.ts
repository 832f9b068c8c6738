// A real client had this bug: eliasson/pieces#6
import type { Case } from '../../case.ts';
import { KIB } from '../../torrent.ts';

export const peerHave: Case = {
  id: 'peer/have',
  level: 'MUST',
  source: 'BEP 3, peer messages',
  expected: 'The client downloads from a peer that sends no bitfield, and announces its pieces with "have".',
  hint: 'A peer without pieces may skip the bitfield. Update your interest at each "have".',
  torrent: { length: 112 * KIB },
  async run(session) {
    await session.downloadFrom({
      greet(wire) {
        wire.sendHandshake();
        wire.separate();
        for (const index of wire.torrent.pieces) {
          wire.send({ type: 'have', index });
          wire.separate();
        }
      },
    });
  },
};
