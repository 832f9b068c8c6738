import type { Case } from '../../case.ts';

export const downloadSingleFile: Case = {
  id: 'download/single-file',
  level: 'MUST',
  source: 'BEP 3, peer protocol',
  expected: 'The client finds a seed through an HTTP tracker, and saves one file in $FOLDER.',
  hint: 'The command must read $TORRENT and write into $FOLDER. The messages below show where the client stopped.',
  async run(session) {
    const { tracker, wires } = session;
    await session.seed();
    await session.start();
    await session.until(() => tracker.announces[0], 'The client did not announce to the tracker.');
    // A client that asks for no form of peer list may read only one of them. Each form has its own case.
    if (tracker.announces[0]!.compact === undefined && !(await session.within(() => wires[0]))) {
      session.exchange.note('check', 'starts the client again, to try a compact peer list');
      await session.client.kill();
      tracker.defaultsToCompact = true;
      await session.start();
    }
    await session.download();
  },
};
