import type { Case } from '../../case.ts';
import { corrupted } from '../../torrent.ts';

export const peerWrongInfohash: Case = {
  id: 'peer/wrong-infohash',
  level: 'MUST',
  source: 'BEP 3, peer protocol',
  expected: "The client drops a peer whose handshake has another torrent's infohash.",
  hint: 'Compare the infohash of each handshake with your own.',
  async run(session) {
    await session.seed({
      greet(wire) {
        wire.sendHandshake({ infoHash: corrupted(wire.torrent.infoHash) });
        wire.separate();
        wire.send({ type: 'bitfield', bits: wire.torrent.bitfield() });
        wire.separate();
      },
      answer: () => session.exchange.fail('The client requested a block from that peer.'),
    });
    await session.start();
    await session.evidence(() => session.wires[0], 'The client did not connect.');
    await session.until(() => session.wires[0]?.isClosed, 'The client did not close the connection.');
  },
};
