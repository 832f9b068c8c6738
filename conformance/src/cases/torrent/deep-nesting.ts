// A real client had this bug: ikatson/rqbit#660

import { encodeBencode } from '@skep/p2p-core/wire';
import type { Case } from '../../case.ts';
import { accepts } from '../../steps.ts';
import { dictionary, utf8 } from '../../torrent.ts';
import { torrentUnknownKeys } from './unknown-keys.ts';

const DEPTH = 500_000;

export const torrentDeepNesting: Case = {
  id: 'torrent/deep-nesting',
  level: 'robustness',
  source: 'BEP 3, bencoding',
  expected: 'The client does not crash on lists that are nested 500,000 deep.',
  hint: 'Limit the depth of the parser. Any peer or tracker can send such lists too.',
  after: [torrentUnknownKeys],
  torrent: {
    encodeInfo: (info) =>
      dictionary([
        ['deep', utf8('l'.repeat(DEPTH) + 'e'.repeat(DEPTH))],
        ...Object.entries(info).map(([key, value]) => [key, encodeBencode(value!)] as const),
      ]),
  },
  async run(session) {
    // A crash fails the case. An error message is fine.
    await accepts(session);
  },
};
