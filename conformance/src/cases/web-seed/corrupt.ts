// A real client had this bug: transmission/transmission#6875
import type { Case } from '../../case.ts';
import { webFile } from '../../http.ts';
import { claimsSuccess } from '../../steps.ts';
import { corrupted } from '../../torrent.ts';
import { webSeedSingleFile } from './single-file.ts';

export const webSeedCorrupt: Case = {
  id: 'web-seed/corrupt',
  level: 'robustness',
  source: 'BEP 19, HTTP and FTP optimizations',
  expected: 'If a web seed sends corrupt data, the client gets the file from a peer.',
  hint: 'Verify the pieces from a web seed too, and stop using one that sends wrong data.',
  after: [webSeedSingleFile],
  async run(session) {
    let isAsked = false;
    const origin = await session.webServer('web seed', (request) => {
      isAsked = true;
      const response = webFile(session.torrent, request);
      return { ...response, body: corrupted(response.body) };
    });
    // The seed delays its unchoke, so that the client must try the web seed first.
    await session.seed({ beforeOffer: (wire) => session.hold(wire, () => isAsked) });
    session.requireSituation(() => isAsked, 'The client did not ask the web seed.');
    await session.start({ 'url-list': [`${origin}/files/${session.torrent.name}`] });
    await session.within(async () => claimsSuccess(session) || (await session.isComplete()));
    const isSaved = await session.hasSaved(corrupted(session.torrent.content));
    const claim = claimsSuccess(session) ?? (isSaved && 'stopped downloading');
    if (claim && isAsked && session.wires.every((wire) => wire.sentBytes === 0))
      session.fail(`The client ${claim} with only the corrupt data.`);
    await session.download();
  },
};
