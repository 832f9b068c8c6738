// A real client had this bug: Luminarys/synapse#136
import type { Case } from '../../case.ts';

export const trackerQueryInUrl: Case = {
  id: 'tracker/query-in-url',
  level: 'robustness',
  source: 'BEP 3, trackers',
  expected: 'The client keeps a query that the announce URL already has.',
  hint: 'Private trackers put a key into the URL. Append your parameters with "&".',
  async run(session) {
    const { announces } = session.tracker;
    await session.start({ announce: `${await session.announceUrl()}?passkey=abc` });
    await session.until(() => announces[0], 'The client did not announce.');
    const { passkey = 'missing' } = announces[0]!;
    if (passkey !== 'abc') session.fail(`The passkey is ${passkey} instead of abc.`);
  },
};
