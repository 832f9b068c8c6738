// A real client had this bug: vimpunk/cratetorrent#24
import type { Case } from '../../case.ts';
import { BLOCK_BYTES, KIB } from '../../torrent.ts';

export const downloadShortLastBlock: Case = {
  id: 'download/short-last-block',
  level: 'MUST',
  source: 'BEP 3, info dictionary',
  expected: 'The client does not request bytes beyond the end of the file.',
  hint: 'The last piece and its last block can be shorter than the others.',
  torrent: { length: 7 * 32 * KIB + BLOCK_BYTES + 1_234 },
  run: (session) => session.downloadFrom(),
};
