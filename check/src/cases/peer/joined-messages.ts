import type { Case } from '../../case.ts';

export const peerJoinedMessages: Case = {
  id: 'peer/joined-messages',
  level: 'MUST',
  source: 'BEP 3, peer protocol',
  expected: 'The client reads a bitfield that arrives together with the handshake.',
  hint: 'One read can return several messages. Keep the bytes that follow the handshake, and handle them at once.',
  async run(session) {
    await session.downloadFrom({
      greet(wire) {
        wire.join(() => {
          wire.sendHandshake();
          wire.send({ type: 'bitfield', bits: wire.torrent.bitfield() });
        });
        wire.separate();
      },
    });
  },
};
