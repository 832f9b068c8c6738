import type { Case } from '../../case.ts';
import { webFile } from '../../http.ts';
import { webSeedSingleFile } from './single-file.ts';

export const webSeedFinalSlash: Case = {
  id: 'web-seed/final-slash',
  level: 'MUST',
  source: 'BEP 19, metadata extension',
  expected: "If a web seed's URL ends with a slash, the client adds the torrent's name.",
  hint: 'This also applies to a torrent with one file.',
  after: [webSeedSingleFile],
  async run(session) {
    const origin = await session.webServer('web seed', (request) => webFile(session.torrent, request));
    await session.start({ 'url-list': [`${origin}/files/`] });
    await session.download();
  },
};
