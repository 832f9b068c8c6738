// A real client had this bug: transmission/transmission#1772
import type { Case } from '../../case.ts';
import { interrupt } from '../../steps.ts';
import { trackerStarted } from './started.ts';

export const trackerStopped: Case = {
  id: 'tracker/stopped',
  level: 'SHOULD',
  source: 'BEP 3, trackers',
  expected: 'After Ctrl-C, the client announces event=stopped.',
  hint: 'Otherwise the tracker keeps sending peers to a client that is gone.',
  after: [trackerStarted],
  async run(session) {
    // This seed sends no block, so the download is still running at Ctrl-C.
    await session.seed({ answer() {} });
    await session.start();
    await session.evidence(() => session.wires.length > 0, 'The client did not connect.');
    // Give the client time to read the tracker's response.
    await session.within(() => false, 1_000);
    await session.until(interrupt(session), 'The event did not come.');
  },
};
