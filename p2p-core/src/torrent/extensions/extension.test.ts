import { join } from 'node:path';
import { expect, test } from 'vitest';
import { formatMagnet } from '../../metainfo/index.ts';
import { isDone, LocalSwarm } from '../../testing/local-swarm.ts';
import { WireError } from '../../wire/peer-messages.ts';
import type { Extension } from './extension.ts';

const swarm = new LocalSwarm();
const pollOptions = { timeout: 10_000 };

/** Announces a number in its handshake, and answers the peer's number with its double. */
function doubler(name: string, number: number) {
  const log: string[] = [];
  const extension: Extension = {
    name,
    start: ({ send }) => ({
      handshakeFields: () => new Map([[name, number]]),
      onHandshake: (peer, fields) => send(peer, Uint8Array.of(2 * Number(fields.get(name)))),
      onMessage(_, [answer]) {
        if (answer === 0) throw new WireError('bad-field', 'Zero is not allowed.');
        log.push(`got ${answer}`);
      },
      onPeerLeft: () => log.push('left'),
    }),
  };
  return { ...extension, log };
}

async function download(ofSeed: Extension[], ofLeech: Extension[]) {
  const seed = await swarm.makeNode({ extensions: ofSeed });
  const leech = await swarm.makeNode({ extensions: ofLeech });
  const metainfo = await swarm.makeContent({ a: 100_000 });
  await swarm.seed(seed, metainfo);
  const magnet = formatMagnet({ infoHash: metainfo.info.infoHash, trackers: [], peers: [] });
  return leech.add({
    magnet,
    contentRoot: join(swarm.scratch, 'copy'),
    mode: 'download',
    peers: [seed.listen],
  });
}

test('two nodes use an extension under different ids, next to the metadata exchange', async () => {
  const [unshared, ofSeed, ofLeech] = [doubler('other', 1), doubler('double', 3), doubler('double', 5)];
  const torrent = await download([unshared, ofSeed], [ofLeech]);
  await torrent.waitFor(isDone);
  await torrent.stop();
  await expect.poll(() => ofSeed.log.slice(0, 2), pollOptions).toEqual(['got 6', 'left']);
  // The seed answers twice, because the leech repeats its handshake once it has the metadata.
  await expect.poll(() => ofLeech.log.slice(0, 3), pollOptions).toEqual(['got 10', 'got 10', 'left']);
  expect(new Set(unshared.log)).toEqual(new Set(['left']));
});

test('a WireError from an extension disconnects the peer', async () => {
  const ofLeech = doubler('double', 0);
  const torrent = await download([doubler('double', 3)], [ofLeech]);
  await expect.poll(() => ofLeech.log, pollOptions).toContain('left');
  expect(torrent.status().state).toBe('metadata');
});

test('a node rejects two extensions with the same name', async () => {
  await expect(swarm.makeNode({ extensions: [doubler('ut_metadata', 1)] })).rejects.toMatchObject({
    code: 'bad-options',
  });
});
