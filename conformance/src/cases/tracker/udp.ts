import type { Case } from '../../case.ts';

export const trackerUdp: Case = {
  id: 'tracker/udp',
  level: 'MUST',
  source: 'BEP 15',
  expected: 'The client finds a seed through a UDP tracker.',
  hint: 'Numbers are big-endian. An announce starts with the connection ID that the tracker returned.',
  async run(session) {
    await session.seed();
    await session.start({ announce: await session.udpAnnounceUrl() });
    if (!(await session.within(() => session.tracker.hasUdpRequest)))
      session.unsupported('The client sent nothing to the UDP tracker.');
    await session.download();
  },
};
