import type { Case } from '../../case.ts';
import { askedForMetadata, type Seed } from '../../seed.ts';
import { KIB, Torrent } from '../../torrent.ts';
import { magnetDownload } from './download.ts';

export const magnetWrongMetadata: Case = {
  id: 'magnet/wrong-metadata',
  level: 'robustness',
  source: 'BEP 9, metadata',
  expected:
    'If a peer sends the metadata of another torrent, the client gets the right one from another peer.',
  hint: "Compare the metadata's SHA-1 hash with the infohash of the link.",
  after: [magnetDownload],
  async run(session) {
    const forged = new Torrent({ name: 'forgery.bin', length: 500 * KIB });
    const answer: Seed['answer'] = (wire, block) => {
      const others = session.wires.filter(({ name }) => name !== wire.name);
      if (others.some(askedForMetadata)) wire.sendBlock(block);
      else session.exchange.fail('The client accepted the wrong metadata, and requested blocks.');
    };
    await session.badAndGoodSeed(
      { metadata: forged.metadata, answer },
      { metadata: session.torrent.metadata },
    );
    await session.startMagnet();
    await session.until(
      () => new Set(session.wires.filter(askedForMetadata).map(({ name }) => name)).size === 2,
      'The client did not ask the second peer for the metadata.',
      'If the hash of the metadata is wrong, ask another peer and not the same one again.',
    );
    await session.download();
  },
};
