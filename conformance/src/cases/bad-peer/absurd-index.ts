// A real client had this bug: Mys7erio/aiotorrent#29
import type { Case } from '../../case.ts';
import type { Seed } from '../../seed.ts';
import type { Wire } from '../../wire.ts';
import { badPeerDisconnect } from './disconnect.ts';

export const badPeerAbsurdIndex: Case = {
  id: 'bad-peer/absurd-index',
  level: 'robustness',
  source: 'BEP 3, peer messages',
  expected: 'If a peer announces a piece that does not exist, the client still finishes the download.',
  hint: 'Check each index from the network before you use it.',
  after: [badPeerDisconnect],
  async run(session) {
    let [isSent, isRead, hasSecondBitfield] = [false, false, false];
    let sender: Wire | undefined;
    // A client that crashes on the message can end the case before the waits below are over.
    const isMet = () => isRead || sender?.isClosed;
    const bad: Seed['greet'] = (wire) => {
      wire.sendHandshake();
      wire.separate();
      wire.send({ type: 'bitfield', bits: wire.torrent.bitfield() });
      wire.separate();
      wire.later(() => {
        sender = wire;
      });
      wire.send({ type: 'have', index: 2 ** 31 - 1 });
      wire.later(async () => {
        await wire.untilRead();
        isSent = true;
        await wire.untilRead(Infinity);
        isRead = true;
      });
      // The peer stays, because a client that hangs at a closed connection would fail for another reason.
      // It unchokes late, so that the client cannot finish before it has read the other peer's bitfield.
      session.hold(wire, () => hasSecondBitfield);
    };
    // In some clients, the damage shows only at the next bitfield.
    const good: Seed['greet'] = (wire) => {
      wire.sendHandshake();
      session.hold(wire, () => isSent || isMet());
      wire.send({ type: 'bitfield', bits: wire.torrent.bitfield() });
      wire.separate();
      wire.later(() => {
        hasSecondBitfield = true;
      });
    };
    await session.badAndGoodSeed({ greet: bad }, { greet: good }, isMet);
    await session.start();
    await session.download();
  },
};
