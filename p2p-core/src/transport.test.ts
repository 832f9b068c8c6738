import { join } from 'node:path';
import { withTransport } from '@skep/host';
import { expect, test } from 'vitest';
import { cipherTransport, pipeTransports } from '../../host/src/compliance/transports.ts';
import { digests, isDone, LocalSwarm } from './testing/local-swarm.ts';

const swarm = new LocalSwarm();

test.each([
  ['an encrypted stream', cipherTransport],
  ['a stream that is not TCP', pipeTransports()],
])('a node downloads a torrent over %s', { tags: ['slow'] }, async (_, transportOf) => {
  const makeNode = (host = swarm.makeHost()) => swarm.makeNode({}, withTransport(host, transportOf(host)));
  const [seed, leech] = [await makeNode(), await makeNode()];
  const metainfo = await swarm.makeContent({ a: 3_000_001, b: 77 });
  await swarm.seed(seed, metainfo);
  const contentRoot = join(swarm.scratch, 'copy');
  const torrent = await leech.add({ metainfo, contentRoot, mode: 'download', peers: [seed.listen] });
  expect((await torrent.waitFor(isDone)).corruptBytes).toBe(0);
  expect(await digests(metainfo, contentRoot)).toEqual(await digests(metainfo, join(swarm.scratch, 'seed')));
});
