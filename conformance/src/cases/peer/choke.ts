// A real client had this bug: rakshasa/libtorrent#958
import type { Case } from '../../case.ts';
import type { Wire } from '../../wire.ts';

export const peerChoke: Case = {
  id: 'peer/choke',
  level: 'MUST',
  source: 'BEP 3, peer messages',
  expected: 'After a choke and an unchoke, the client requests the missing blocks again.',
  hint: 'A peer discards your requests when it chokes you.',
  async run(session) {
    let requests = 0;
    let [isChoking, hasResumed] = [false, false];
    let choker: Wire | undefined;
    await session.downloadFrom({
      answer(wire, block) {
        if (wire === choker && isChoking) return;
        if (wire === choker) hasResumed = true;
        if (++requests !== 6) return wire.sendBlock(block);
        isChoking = true;
        choker = wire;
        wire.send({ type: 'choke' });
        // Requests that were already on their way arrive during this pause.
        wire.pause(1_000);
        wire.later(() => {
          isChoking = false;
        });
        wire.send({ type: 'unchoke' });
      },
    });
    if (!hasResumed)
      session.inconclusive(
        'The client requested nothing after the unchoke. It finished over another connection.',
      );
  },
};
