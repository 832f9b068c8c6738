import { encodeBencode } from '@skep/p2p-core/wire';
import type { Case } from '../../case.ts';

export const trackerNextTier: Case = {
  id: 'tracker/next-tier',
  level: 'MUST',
  source: 'BEP 12, order of processing',
  expected: 'If the first tracker of "announce-list" fails, the client tries the next tier.',
  hint: 'Treat a "failure reason" like a tracker that cannot be reached.',
  async run(session) {
    const asked = new Set<string>();
    const failing = async (name: string) => {
      const origin = await session.webServer(name, () => {
        asked.add(name);
        return { body: encodeBencode({ 'failure reason': 'unknown torrent' }) };
      });
      return `${origin}/announce`;
    };
    const tiers = [[await failing('tier 1')], [await session.announceUrl()]];
    await session.seed();
    await session.start({ announce: await failing('announce'), 'announce-list': tiers });
    const hasAnnounced = () => session.tracker.announces.length > 0;
    if (!(await session.within(() => asked.has('tier 1') || hasAnnounced())))
      session.unsupported(
        asked.has('announce')
          ? 'The client asked only the tracker in "announce", which sent a failure reason.'
          : 'The client asked no tracker.',
      );
    await session.until(hasAnnounced, 'The client did not try the second tier.');
    await session.evidence(
      () => asked.has('tier 1'),
      'The client skipped the first tier, so it saw no failure.',
    );
  },
};
