import type { Case } from '../../case.ts';
import { downloadAndSeed, fetchBlock } from '../../steps.ts';
import { BLOCK_BYTES, KIB } from '../../torrent.ts';
import { downloadShortLastBlock } from '../download/short-last-block.ts';

export const seedUpload: Case = {
  id: 'seed/upload',
  level: 'MUST',
  source: 'BEP 3, peer messages',
  expected: 'After its download, the client serves the right bytes at the port that it announced.',
  hint: 'The offset of a request counts from the start of its piece. The last block can be short.',
  after: [downloadShortLastBlock],
  torrent: { length: 8 * 32 * KIB + 1_234 },
  async run(session) {
    const wire = await downloadAndSeed(session);
    await fetchBlock(session, wire, { index: 3, begin: BLOCK_BYTES, length: BLOCK_BYTES });
    await fetchBlock(session, wire, { index: 8, begin: 0, length: 1_234 });
  },
};
