// A real client had this bug: transmission/transmission#417
import type { Case } from '../../case.ts';
import { KIB } from '../../torrent.ts';
import { torrentMultipleFiles } from './multiple-files.ts';

export const torrentEmptyFile: Case = {
  id: 'torrent/empty-file',
  level: 'robustness',
  source: 'BEP 3, info dictionary',
  expected: 'The client creates a file of length 0, and the files around it.',
  hint: 'No piece contains an empty file, so create it separately.',
  after: [torrentMultipleFiles],
  torrent: {
    files: [
      [['first.bin'], 128 * KIB],
      [['empty.bin'], 0],
      [['last.bin'], 128 * KIB],
    ],
  },
  run: (session) => session.downloadFrom(),
};
