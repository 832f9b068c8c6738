// Real clients had this bug: eliasson/pieces, lizhiquan/codecrafters-bittorrent-go
import type { Case } from '../../case.ts';
import { KIB } from '../../torrent.ts';

export const downloadWholeLastPiece: Case = {
  id: 'download/whole-last-piece',
  level: 'MUST',
  source: 'BEP 3, info dictionary',
  expected: 'The client downloads a file whose length is a multiple of the piece length.',
  hint: 'Here "length % pieceLength" is 0. The last piece has "length - index * pieceLength" bytes.',
  torrent: { length: 8 * 32 * KIB },
  run: (session) => session.downloadFrom(),
};
