// A real client had this bug: jackpal/Taipei-Torrent#106
import type { Case } from '../../case.ts';

export const resumeAfterKill: Case = {
  id: 'resume/after-kill',
  level: 'robustness',
  source: 'BEP 3, trackers',
  expected: 'After SIGKILL in the middle of a download, the same command finishes it.',
  hint: 'After a crash, verify the pieces on disk. Saved progress can be missing or out of date.',
  async run(session) {
    const { length } = session.torrent.content;
    let [sentBytes, allowedBytes] = [0, length / 2];
    await session.seed({
      answer(wire, block) {
        if (sentBytes >= allowedBytes) return;
        sentBytes += block.length;
        wire.sendBlock(block);
      },
    });
    await session.start();
    await session.evidence(() => sentBytes >= allowedBytes, 'The client did not request half of the file.');
    // Give the client time to write.
    await session.within(() => false, 3_000);
    session.exchange.note('check → client', 'SIGKILL');
    await session.client.kill();
    [sentBytes, allowedBytes] = [0, Infinity];
    await session.start();
    await session.download();
    if (sentBytes >= length) session.unsupported('The client starts again from the beginning.');
  },
};
