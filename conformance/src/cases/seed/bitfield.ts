// A real client had this bug: mpetazzoni/ttorrent#160

import { toHex } from '@skep/host/bytes';
import type { Case } from '../../case.ts';
import { downloadAndSeed } from '../../steps.ts';
import { KIB } from '../../torrent.ts';
import { seedUpload } from './upload.ts';

export const seedBitfield: Case = {
  id: 'seed/bitfield',
  level: 'MUST',
  source: 'BEP 3, peer messages',
  expected: 'A bitfield for 11 pieces has two bytes, and its five spare bits are zero.',
  hint: 'Piece 0 is the highest bit of the first byte. Peers drop a client that sets spare bits.',
  after: [seedUpload],
  torrent: { length: 10.5 * 32 * KIB },
  async run(session) {
    const wire = await downloadAndSeed(session);
    if (wire.all('bitfield').length === 0) session.inconclusive('The client sent no bitfield.');
    for (const { bits } of wire.all('bitfield')) {
      if (bits.length !== 2 || (bits[1]! & 0b11111) !== 0)
        session.fail(`The bitfield is ${toHex(bits)}. With all pieces, it is ffe0.`);
    }
  },
};
