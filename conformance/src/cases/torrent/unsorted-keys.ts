// A real client had this bug: alanmcgovern/monotorrent#341

import { encodeBencode } from '@skep/p2p-core/wire';
import type { Case } from '../../case.ts';
import { accepts } from '../../steps.ts';
import { dictionary } from '../../torrent.ts';

export const torrentUnsortedKeys: Case = {
  id: 'torrent/unsorted-keys',
  level: 'MUST',
  source: 'BEP 3, trackers',
  expected:
    'If the keys of "info" are not sorted, the client rejects the torrent or hashes its original bytes.',
  hint: 'Encoding "info" again sorts its keys, which changes the infohash.',
  torrent: {
    encodeInfo: (info) =>
      dictionary(
        Object.keys(info)
          .sort()
          .reverse()
          .map((key) => [key, encodeBencode(info[key]!)]),
      ),
  },
  async run(session) {
    await session.seed();
    // The tracker fails the case if the infohash is wrong.
    await accepts(session);
  },
};
