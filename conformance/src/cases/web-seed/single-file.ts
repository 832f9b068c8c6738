// A real client had this bug: Tribler/tribler#2079
import type { Case } from '../../case.ts';
import { webFile } from '../../http.ts';

export const webSeedSingleFile: Case = {
  id: 'web-seed/single-file',
  level: 'MUST',
  source: 'BEP 19, metadata extension',
  expected: 'The client downloads from the web seed in "url-list".',
  hint: '"url-list" can be a string or a list.',
  async run(session) {
    let isAsked = false;
    const origin = await session.webServer('web seed', (request) => {
      isAsked = true;
      return webFile(session.torrent, request);
    });
    await session.start({ 'url-list': `${origin}/files/${session.torrent.name}` });
    if (!(await session.within(() => isAsked))) session.unsupported('The client did not ask the web seed.');
    await session.download();
  },
};
