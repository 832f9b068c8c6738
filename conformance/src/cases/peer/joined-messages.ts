import type { Case } from '../../case.ts';

export const peerJoinedMessages: Case = {
  id: 'peer/joined-messages',
  level: 'MUST',
  source: 'BEP 3, peer protocol',
  expected:
    'The client reads a bitfield that arrives together with the handshake, and requests only its pieces.',
  hint: 'One read can return several messages. Keep the bytes that follow the handshake, and handle them at once.',
  async run(session) {
    // With a full bitfield, a client that discards it and takes every peer for a seed would pass.
    const offered = session.torrent.pieces.filter((index) => index % 2 === 0);
    const requested = new Set<number>();
    await session.seed({
      greet(wire) {
        wire.join(() => {
          wire.sendHandshake();
          wire.send({ type: 'bitfield', bits: wire.torrent.bitfield(offered) });
        });
        wire.separate();
      },
      answer(wire, block) {
        requested.add(block.index);
        if (offered.includes(block.index)) wire.sendBlock(block);
        else
          session.exchange.fail(
            `The client requested piece ${block.index}, which the bitfield did not offer.`,
          );
      },
    });
    await session.start();
    await session.firstRequest();
    // A client that downloads in order stops at the first gap. That also shows that it knows the bitfield.
    const hasAskedForAll = await session.within(() => requested.size === offered.length, session.watchMs);
    if (requested.size === 0 || (!hasAskedForAll && session.client.exit))
      session.inconclusive(
        `The client requested only ${requested.size} of the ${offered.length} offered pieces.`,
      );
  },
};
