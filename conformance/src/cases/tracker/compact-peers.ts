// A real client had this bug: gallexis/pytorrent
import type { Case } from '../../case.ts';

export const trackerCompactPeers: Case = {
  id: 'tracker/compact-peers',
  level: 'MUST',
  source: 'BEP 23',
  expected: 'The client reads a compact peer list, even if it has not asked for one.',
  hint: 'Most trackers always send "peers" as a string. Each peer has 4 bytes of address and 2 bytes of port.',
  async run(session) {
    session.tracker.isCompact = true;
    await session.downloadFrom();
  },
};
