import type { Case } from '../../case.ts';

export const trackerEscaping: Case = {
  id: 'tracker/escaping',
  level: 'MUST',
  source: 'BEP 3, trackers',
  expected: 'The client escapes the bytes 00, 0a, 25 (%) and 26 (&) of an infohash.',
  hint: 'Write each such byte as % and two hex digits. The infohash is not text.',
  // This name gives the infohash e5fba7b99e1e6291255e19007d3b910a2026dfa2.
  torrent: { name: 'content-0007928.bin', keepsInfoHash: true },
  run: (session) => session.downloadFrom(),
};
