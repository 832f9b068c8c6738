// A real client had this bug: transmission/transmission#8368
import type { Case } from '../../case.ts';
import { accepts } from '../../steps.ts';

export const torrentTooFewHashes: Case = {
  id: 'torrent/too-few-hashes',
  level: 'robustness',
  source: 'BEP 3, info dictionary',
  expected: 'The client rejects a torrent that has fewer hashes than pieces.',
  hint: 'Compare the number of hashes with the length. Otherwise some pieces cannot be verified.',
  torrent: { info: { pieces: new Uint8Array(8 * 20).fill(1) } },
  async run(session) {
    if (await accepts(session))
      session.fail('The client accepted a torrent with 16 pieces and 8 hashes, and announced it.');
  },
};
