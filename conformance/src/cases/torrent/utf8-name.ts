// A real client had this bug: webtorrent/node-bencode#8
import type { Case } from '../../case.ts';

export const torrentUtf8Name: Case = {
  id: 'torrent/utf8-name',
  level: 'MUST',
  source: 'BEP 3, metainfo files',
  expected: 'The client downloads a torrent whose name is not ASCII.',
  hint: 'The length of a bencoded string counts bytes, not characters.',
  torrent: { name: 'grüße-世界.bin' },
  run: (session) => session.downloadFrom(),
};
