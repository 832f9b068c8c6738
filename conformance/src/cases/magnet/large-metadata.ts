// A real client had this bug: webtorrent/webtorrent#27
import type { Case } from '../../case.ts';
import { BLOCK_BYTES } from '../../torrent.ts';
import { torrentUnknownKeys } from '../torrent/unknown-keys.ts';
import { magnetDownload } from './download.ts';

export const magnetLargeMetadata: Case = {
  id: 'magnet/large-metadata',
  level: 'MUST',
  source: 'BEP 9, metadata',
  expected: 'The client gets metadata that consists of three pieces.',
  hint: 'Request one piece for each 16 KiB of "metadata_size".',
  after: [magnetDownload, torrentUnknownKeys],
  torrent: { info: { comment: 'x'.repeat(2 * BLOCK_BYTES) } },
  async run(session) {
    await session.seed({ metadata: session.torrent.metadata });
    await session.startMagnet();
    await session.download();
  },
};
