// A real client had this bug: anacrolix/torrent#1072
import type { Case } from '../../case.ts';
import { claimsSuccess } from '../../steps.ts';

export const resumeDamagedFile: Case = {
  id: 'resume/damaged-file',
  level: 'robustness',
  source: 'BEP 3, trackers',
  expected: 'If $FOLDER has the file with one wrong byte, the client repairs it or refuses to go on.',
  hint: 'The right size does not prove that a file is complete. Check the hashes.',
  async run(session) {
    const { torrent } = session;
    const damaged = torrent.content.with(100_000, ~torrent.content[100_000]!);
    await session.host.files.writeAtomic(`${session.folder}/${torrent.name}`, damaged);
    await session.seed();
    await session.start();
    await session.within(async () => claimsSuccess(session) || (await session.isComplete()));
    // A client may announce its success a moment before it has written the piece.
    if (await session.within(() => session.isComplete(), claimsSuccess(session) ? undefined : 0)) return;
    // The client has had time to check its files, so left=0 is its result.
    const isSeed = !session.client.exit && session.tracker.announces.at(-1)?.left === '0';
    const claim = claimsSuccess(session) ?? (isSeed && 'announced left=0');
    if (claim) session.fail(`Byte 100000 is still wrong, but the client ${claim}.`);
    if (!session.client.exit)
      session.inconclusive(
        'The client neither repaired the file nor exited. If it refuses the file, let it exit.',
      );
  },
};
