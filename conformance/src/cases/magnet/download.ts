import type { Case } from '../../case.ts';

export const magnetDownload: Case = {
  id: 'magnet/download',
  level: 'MUST',
  source: 'BEP 9, and BEP 10',
  expected:
    'With a magnet link in $TORRENT, the client gets the metadata from a peer and downloads the file.',
  hint: "Send extension messages with the peer's ID. Its answers have your ID.",
  async run(session) {
    await session.seed({ metadata: session.torrent.metadata });
    await session.startMagnet();
    if (!(await session.within(() => session.tracker.announces.length > 0)))
      session.unsupported('The client did not announce the magnet link.');
    await session.download();
  },
};
