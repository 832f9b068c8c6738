import type { Case } from '../../case.ts';
import { webFile } from '../../http.ts';
import { torrentMultipleFiles } from '../torrent/multiple-files.ts';
import { webSeedSingleFile } from './single-file.ts';

export const webSeedMultipleFiles: Case = {
  id: 'web-seed/multiple-files',
  level: 'MUST',
  source: 'BEP 19, multi-file torrents',
  expected: 'The client downloads several files from a web seed.',
  hint: 'Escape each element of the path. A piece that spans two files needs two requests.',
  after: [webSeedSingleFile, torrentMultipleFiles],
  torrent: {
    files: [
      [['first file.bin'], 100_000],
      [['folder', 'number #2.bin'], 145_760],
    ],
  },
  async run(session) {
    const origin = await session.webServer('web seed', (request) => webFile(session.torrent, request));
    await session.start({ 'url-list': [`${origin}/files/`] });
    await session.download();
  },
};
