import type { Case } from '../../case.ts';
import type { Seed } from '../../seed.ts';
import { claimsSuccess } from '../../steps.ts';
import { corrupted } from '../../torrent.ts';
import type { Wire } from '../../wire.ts';

const CHECK_THE_HASH = 'Check the hash of each piece before you save, count or announce it.';

export const badPeerCorruptPiece: Case = {
  id: 'bad-peer/corrupt-piece',
  level: 'MUST',
  source: 'BEP 3, peer messages',
  expected: 'The client does not accept a piece with a wrong SHA-1 hash.',
  hint: 'After a failed hash, mark the whole piece as missing, and request all of its blocks again.',
  async run(session) {
    const { torrent, wires } = session;
    /** The first piece that the client requests. */
    let bad: number | undefined;
    const offsets = new Map<number, number>();
    let sender: Wire | undefined;
    let [isRead, isAskedAgain] = [false, false];
    const isMet = () => isRead || sender?.isClosed;
    const hasSentHave = () => wires.some((wire) => wire.all('have').some(({ index }) => index === bad));
    const claim = () => (hasSentHave() ? 'announced it with "have"' : claimsSuccess(session));
    const answer: Seed['answer'] = (wire, block) => {
      bad ??= block.index;
      if (block.index !== bad) return wire.sendBlock(block);
      // An earlier request could be a duplicate, which says nothing about the hash.
      if (isMet() && !claim()) isAskedAgain = true;
      wire.sendBlock(block, corrupted(torrent.block(block)));
      offsets.set(block.begin, block.length);
      if (sender || [...offsets.values()].reduce((sum, length) => sum + length) < torrent.piece(bad).length)
        return;
      sender = wire;
      wire.later(async () => {
        await wire.untilRead(Infinity);
        isRead = true;
      });
    };
    // A client that bans the first peer needs a second one, to show that it wants the piece again.
    if (session.hasTwoAddresses) await session.badAndGoodSeed({ answer }, { answer }, isMet);
    else await session.seed({ answer });
    await session.start();
    await session.evidence(isMet, 'The client did not download a whole piece.');
    await session.within(() => isAskedAgain || claim());
    const isKept = await session.hasSaved(corrupted(torrent.piece(bad!)));
    // A client that has checked the hash may give up with the wrong exit code.
    if (session.client.exit?.code === 0 && !isKept && !hasSentHave() && !session.tracker.completed)
      session.inconclusive(
        `The client did not save the corrupt piece ${bad}, but it exited with code 0, which means success.`,
      );
    if (claim()) session.fail(`Piece ${bad} was corrupt, but the client ${claim()}.`, CHECK_THE_HASH);
    // An exit without a claim of success is a refusal.
    if (isAskedAgain || session.client.exit) return;
    if (isKept && (session.hasTwoAddresses || !sender!.isClosed))
      session.fail(
        `Piece ${bad} was corrupt, but the client saved it and did not request it again.`,
        CHECK_THE_HASH,
      );
    if (isKept || wires.reduce((sum, wire) => sum + wire.sentBytes, 0) < torrent.content.length)
      session.inconclusive(`The client neither finished nor requested the corrupt piece ${bad} again.`);
  },
};
