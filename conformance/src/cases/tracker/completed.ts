// A real client had this bug: mafintosh/torrent-stream#48
import type { Case } from '../../case.ts';
import { trackerStarted } from './started.ts';

export const trackerCompleted: Case = {
  id: 'tracker/completed',
  level: 'SHOULD',
  source: 'BEP 3, trackers',
  expected: 'After the download, the client announces event=completed with left=0.',
  hint: 'Trackers count downloads by this event. Send it before the client exits.',
  after: [trackerStarted],
  async run(session) {
    const { tracker } = session;
    await session.downloadFrom();
    await session.until(() => tracker.completed, 'The file is complete, but the event did not come.');
    const { left } = tracker.completed!;
    if (left !== '0') session.fail(`The event came with left=${left}.`);
  },
};
