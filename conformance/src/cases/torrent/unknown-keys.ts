// A real client had this bug: meziantou/Meziantou.Framework#2322
import type { Case } from '../../case.ts';

export const torrentUnknownKeys: Case = {
  id: 'torrent/unknown-keys',
  level: 'MUST',
  source: 'BEP 3, trackers',
  expected: 'The infohash also covers the keys of "info" that the client does not know.',
  hint: 'Hash the bytes of "info" as they are in the file. Do not encode your own structure again.',
  torrent: { info: { source: 'skep check', 'x-extra': { list: [1, 'two'] } } },
  run: (session) => session.downloadFrom(),
};
