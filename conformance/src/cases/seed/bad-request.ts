// A real client had this bug: Nehliin/vortex#129
import type { Case } from '../../case.ts';
import { downloadAndSeed, fetchBlock, leech } from '../../steps.ts';
import { BLOCK_BYTES } from '../../torrent.ts';
import { describeBlock } from '../../wire.ts';
import { seedUpload } from './upload.ts';

export const seedBadRequest: Case = {
  id: 'seed/bad-request',
  level: 'robustness',
  source: 'BEP 3, peer messages',
  expected: 'The client sends nothing for a request beyond the content, and then still serves other peers.',
  hint: 'Check the index, the offset and the length of each request.',
  after: [seedUpload],
  async run(session) {
    const wire = await downloadAndSeed(session);
    wire.send({ type: 'request', index: 15, begin: BLOCK_BYTES - 100, length: BLOCK_BYTES });
    wire.send({ type: 'request', index: 2 ** 31 - 1, begin: 0, length: BLOCK_BYTES });
    wire.send({ type: 'request', index: 0, begin: 0, length: 2 ** 31 - 1 });
    // The answer to this valid request shows that the client has read the others.
    const valid = { index: 1, begin: 0, length: BLOCK_BYTES };
    wire.send({ type: 'request', ...valid });
    await session.evidence(
      () => wire.isClosed || wire.all('piece')[0] || wire.received.at(-1)?.type === 'choke',
      'The client neither dropped the peer nor answered its next request.',
    );
    const other = leech(session, 'leech 2');
    await session.until(() => other.all('unchoke')[0], 'The client did not serve a second peer.');
    await fetchBlock(session, other, { index: 0, begin: 0, length: BLOCK_BYTES });
    const wrong = wire.all('piece').find((block) => describeBlock(block) !== describeBlock(valid));
    if (wrong) session.fail(`The client sent ${describeBlock(wrong)}.`);
  },
};
