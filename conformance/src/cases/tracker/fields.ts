// A real client had this bug: atomashpolskiy/bt#190
import type { Case } from '../../case.ts';
import { unescaped } from '../../http.ts';

export const trackerFields: Case = {
  id: 'tracker/fields',
  level: 'MUST',
  source: 'BEP 3, trackers',
  expected:
    'The first announce has a peer_id of 20 bytes, a port, and the right uploaded, downloaded and left.',
  hint: 'Trackers use "left" to tell seeds from downloaders.',
  async run(session) {
    const { tracker, torrent } = session;
    await session.start();
    await session.evidence(() => tracker.announces[0], 'The client did not announce.');
    const first = tracker.announces[0]!;
    const { length } = unescaped(first.peer_id ?? '');
    if (length !== 20) session.fail(`The peer_id has ${length} bytes.`);
    if (!/^\d{1,5}$/.test(first.port ?? '')) session.fail(`The port is ${first.port ?? 'missing'}.`);
    for (const [name, right] of Object.entries({
      uploaded: 0,
      downloaded: 0,
      left: torrent.content.length,
    })) {
      if (first[name] !== String(right))
        session.fail(`"${name}" is ${first[name] ?? 'missing'} instead of ${right}.`);
    }
  },
};
