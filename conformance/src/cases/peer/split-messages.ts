import type { Case } from '../../case.ts';
import { KIB } from '../../torrent.ts';

export const peerSplitMessages: Case = {
  id: 'peer/split-messages',
  level: 'MUST',
  source: 'BEP 3, peer protocol',
  expected: 'The client reads messages that arrive in several parts.',
  hint: 'TCP is a stream. Keep reading until you have the whole length prefix, and then the whole message.',
  torrent: { length: 240 * KIB },
  async run(session) {
    await session.seed((wire) => {
      let count = 0;
      // The cuts fall inside the length prefix, after it, and inside the body.
      wire.write = async (bytes) => {
        // Make sure that a slow client also reads the parts of the first messages one by one.
        const isEarly = ++count <= 4;
        for (const [start, end] of [
          [0, 2],
          [2, 4],
          [4, 11],
          [11, undefined],
        ]) {
          wire.connection.send(bytes.slice(start, end));
          await (isEarly ? wire.untilRead(1_000) : wire.sleep(15));
        }
      };
      return {};
    });
    await session.start();
    await session.download();
  },
};
