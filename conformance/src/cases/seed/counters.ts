// A real client had this bug: jaruba/PowderPlayer#135
import type { Case } from '../../case.ts';
import { downloadAndSeed, fetchBlock, interrupt } from '../../steps.ts';
import { BLOCK_BYTES } from '../../torrent.ts';
import { seedUpload } from './upload.ts';

export const seedCounters: Case = {
  id: 'seed/counters',
  level: 'SHOULD',
  source: 'BEP 3, trackers',
  expected: 'The last announce reports the bytes that the client has uploaded and downloaded.',
  hint: 'Count the payload since event=started. Private trackers compute ratios from these numbers.',
  after: [seedUpload],
  async run(session) {
    const { torrent } = session;
    const wire = await downloadAndSeed(session);
    for (const index of torrent.pieces)
      await fetchBlock(session, wire, { index, begin: 0, length: BLOCK_BYTES });
    // Some clients update their counters only once per second.
    await session.within(() => false, 2_000);
    const stopped = interrupt(session);
    if (!(await session.within(stopped))) session.unsupported('The client sends no last announce.');
    const truth = { uploaded: torrent.pieces.length * BLOCK_BYTES, downloaded: torrent.content.length };
    for (const [name, bytes] of Object.entries(truth)) {
      const given = stopped()![name];
      // Clients differ in whether they count the headers of messages.
      if (!(Math.abs(Number(given) - bytes) <= bytes / 10))
        session.fail(`"${name}" is ${given} instead of ${bytes}.`);
    }
  },
};
