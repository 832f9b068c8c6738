// A real client had this bug: veggiedefender/torrent-client#4
import type { Case } from '../../case.ts';

export const peerKeepAlive: Case = {
  id: 'peer/keep-alive',
  level: 'MUST',
  source: 'BEP 3, peer protocol',
  expected: 'The client ignores keep-alive messages.',
  hint: 'A message of length 0 has no ID byte.',
  async run(session) {
    await session.downloadFrom({
      answer(wire, block) {
        if (wire.sentBytes === 0) {
          wire.send({ type: 'keep-alive' });
          wire.separate();
        }
        wire.sendBlock(block);
      },
    });
  },
};
