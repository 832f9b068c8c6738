// A real client had this bug: Mys7erio/aiotorrent#12
import type { Case } from '../../case.ts';
import { Ending } from '../../session.ts';

export const torrentMultipleFiles: Case = {
  id: 'torrent/multiple-files',
  level: 'MUST',
  source: 'BEP 3, info dictionary',
  expected: 'The client splits the content into the files and folders that the torrent lists.',
  hint: 'Files do not start at piece boundaries. One piece can contain parts of several files.',
  torrent: {
    files: [
      [['first.bin'], 100_000],
      [['tiny.bin'], 10],
      [['one', 'two', 'last.bin'], 145_750],
    ],
  },
  async run(session) {
    const { torrent, tracker, wires } = session;
    try {
      await session.seed();
      await session.start();
      if (!(await session.within(() => wires.length > 0)))
        session.unsupported('The client contacted no peer for a torrent with several files.');
      await session.download();
    } catch (error) {
      if (!(error instanceof Ending && error.verdict === 'failed')) throw error;
      // A client that knows only "length" finds no bytes to download, and often gets the infohash wrong too.
      if (tracker.announces[0]?.left === '0' && wires.every((wire) => wire.sentBytes === 0))
        session.unsupported('The client does not read the list of files. It announced left=0.');
      if (await session.hasSaved(torrent.content))
        session.unsupported('The client saves a torrent with several files as one file.');
      throw error;
    }
  },
};
