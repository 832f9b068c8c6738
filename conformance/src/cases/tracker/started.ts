// A real client had this bug: artrixdotdev/tortillas#174
import type { Case } from '../../case.ts';

export const trackerStarted: Case = {
  id: 'tracker/started',
  level: 'SHOULD',
  source: 'BEP 3, trackers',
  expected: 'The first announce has event=started, and the announces after the download do not.',
  hint: 'Send "started" once. Trackers reset their counters for the client when they see it.',
  async run(session) {
    const { announces } = session.tracker;
    await session.downloadFrom();
    await session.within(() => announces.length > 1, session.watchMs);
    if (announces.every(({ event }) => !event)) session.unsupported('The client sends no tracker events.');
    // A client may stop the torrent once, to check its files.
    const first = announces.find(({ event }) => event !== 'stopped')?.event;
    if (first !== 'started') session.fail(`The first event is ${first ?? 'missing'}.`);
    if (announces.some(({ event, left }) => event === 'started' && left === '0'))
      session.fail('The client sent event=started again after the download.');
  },
};
