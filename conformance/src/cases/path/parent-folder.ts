// A real client had this bug: alanmcgovern/monotorrent#212
import type { Case } from '../../case.ts';
import { staysInside } from '../../steps.ts';
import { KIB } from '../../torrent.ts';
import { torrentMultipleFiles } from '../torrent/multiple-files.ts';

export const pathParentFolder: Case = {
  id: 'path/parent-folder',
  level: 'robustness',
  source: 'BEP 3, info dictionary',
  expected: 'The client writes nothing outside $FOLDER. It may reject the torrent, or change the path.',
  hint: 'Reject or replace the path element "..".',
  after: [torrentMultipleFiles],
  torrent: {
    files: [
      [['first.bin'], 128 * KIB],
      [['..', '..', 'escaped'], 112 * KIB],
    ],
  },
  run: staysInside,
};
