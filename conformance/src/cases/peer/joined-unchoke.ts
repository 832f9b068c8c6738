// A real client had this bug: eliasson/pieces
import type { Case } from '../../case.ts';

export const peerJoinedUnchoke: Case = {
  id: 'peer/joined-unchoke',
  level: 'MUST',
  source: 'BEP 3, peer protocol',
  expected: 'The client reads an unchoke that arrives together with the bitfield.',
  hint: 'One read can return several messages. Handle all complete messages before you read again.',
  async run(session) {
    await session.downloadFrom({
      greet(wire) {
        wire.sendHandshake();
        wire.separate();
        wire.join(() => {
          wire.send({ type: 'bitfield', bits: wire.torrent.bitfield() });
          wire.send({ type: 'unchoke' });
        });
      },
    });
  },
};
