// A real client had this bug: meziantou/Meziantou.Framework#2318
import type { Case } from '../../case.ts';
import { staysInside } from '../../steps.ts';

export const pathName: Case = {
  id: 'path/name',
  level: 'robustness',
  source: 'BEP 3, info dictionary',
  expected: 'The client writes nothing outside $FOLDER. It may reject the torrent, or change the path.',
  hint: 'The "name" needs the same checks as each element of a "path".',
  torrent: { name: '../escaped' },
  run: staysInside,
};
