// A real client had this bug: Mys7erio/aiotorrent#22
import type { Case } from '../../case.ts';

export const trackerDictionaryPeers: Case = {
  id: 'tracker/dictionary-peers',
  level: 'MUST',
  source: 'BEP 23',
  expected: 'The client reads a peer list that consists of dictionaries.',
  hint: 'A tracker may ignore compact=1, so "peers" can be a string or a list.',
  async run(session) {
    session.tracker.isCompact = false;
    await session.downloadFrom();
  },
};
