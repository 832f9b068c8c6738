// A real client had this bug: PurpleI2P/i2pd#2519
import type { Case } from '../../case.ts';
import { staysInside } from '../../steps.ts';
import { KIB } from '../../torrent.ts';
import { torrentMultipleFiles } from '../torrent/multiple-files.ts';

export const pathAbsolute: Case = {
  id: 'path/absolute',
  level: 'robustness',
  source: 'BEP 3, info dictionary',
  expected: 'The client writes nothing outside $FOLDER. It may reject the torrent, or change the path.',
  hint: 'In many languages, joining a folder with an absolute path gives the absolute path.',
  after: [torrentMultipleFiles],
  torrent: (root) => ({
    files: [
      [['first.bin'], 128 * KIB],
      [[`${root}/escaped`], 112 * KIB],
    ],
  }),
  run: staysInside,
};
