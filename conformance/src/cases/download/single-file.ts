import type { Case } from '../../case.ts';

export const downloadSingleFile: Case = {
  id: 'download/single-file',
  level: 'MUST',
  source: 'BEP 3, peer protocol',
  expected: 'The client finds a seed through an HTTP tracker, and saves one file in $FOLDER.',
  hint: 'The client must write the file into $FOLDER. The messages below show where the client stopped.',
  async run(session) {
    const { tracker, wires } = session;
    await session.seed();
    await session.start();
    await session.until(
      () => tracker.announces[0],
      'The client did not announce to the tracker.',
      'The command must read the torrent from $TORRENT, and send an HTTP request to its "announce" URL.',
    );
    // A client that asks for no form of peer list may read only one of them. Each form has its own case.
    if (tracker.announces[0]!.compact === undefined && !(await session.within(() => wires[0]))) {
      session.exchange.note('check', 'starts the client again, to try a compact peer list');
      await session.client.kill();
      tracker.defaultsToCompact = true;
      await session.start();
    }
    await session.until(
      () => session.hasConnected,
      "The client did not connect to a peer from the tracker's list.",
      'The client may misread the peer list. A compact one has 4 bytes of address and 2 of port per peer, big-endian.',
    );
    await session.download();
  },
};
