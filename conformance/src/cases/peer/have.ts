// A real client had this bug: eliasson/pieces#6
import type { Case } from '../../case.ts';
import { KIB } from '../../torrent.ts';
import type { Wire } from '../../wire.ts';

const IN_ORDER_WAIT_MS = 3_000;

export const peerHave: Case = {
  id: 'peer/have',
  level: 'MUST',
  source: 'BEP 3, peer messages',
  expected: 'The client downloads from a peer that sends no bitfield, and announces its pieces with "have".',
  hint: 'A peer without pieces may skip the bitfield. Update your interest at each "have", and request only announced pieces.',
  torrent: { length: 112 * KIB },
  async run(session) {
    // Piece 0 comes last. Otherwise a client that ignores "have" and asks blindly would pass.
    const announced = new Set<Wire>();
    const announceFirst = (wire: Wire) => {
      if (announced.has(wire)) return;
      announced.add(wire);
      wire.send({ type: 'have', index: 0 });
    };
    await session.downloadFrom({
      greet(wire) {
        wire.sendHandshake();
        wire.separate();
        for (const index of wire.torrent.pieces.slice(1)) {
          wire.send({ type: 'have', index });
          wire.separate();
        }
        // A client that downloads in order asks for nothing before that.
        wire.later(
          async () =>
            void wire.sleep(IN_ORDER_WAIT_MS).then(
              () => announceFirst(wire),
              () => {},
            ),
        );
      },
      answer(wire, block) {
        if (block.index === 0 && !announced.has(wire))
          return session.exchange.fail('The client requested piece 0 before the peer had announced it.');
        wire.sendBlock(block);
        announceFirst(wire);
      },
    });
  },
};
