import { join } from 'node:path';
import { withNetwork } from '@skep/host';
import { expect, test } from 'vitest';
import type { Node, NodeOptions } from './node.ts';
import { digests, isDone, LocalSwarm } from './testing/local-swarm.ts';

const swarm = new LocalSwarm();

async function download(seed: Node, leech: Node): Promise<void> {
  const metainfo = await swarm.makeContent({ a: 1_000_001, b: 77 });
  await swarm.seed(seed, metainfo);
  const contentRoot = join(swarm.scratch, 'copy');
  const torrent = await leech.add({ metainfo, contentRoot, mode: 'download', peers: [seed.listen] });
  expect((await torrent.waitFor(isDone)).corruptBytes).toBe(0);
  expect(await digests(metainfo, contentRoot)).toEqual(await digests(metainfo, join(swarm.scratch, 'seed')));
}

test.each<
  [NodeOptions['transport'] & string, NodeOptions['transport'] & string, 'off' | 'prefer' | 'require']
>([
  ['utp', 'utp', 'off'],
  ['utp', 'both', 'require'],
  ['both', 'utp', 'prefer'],
  ['tcp', 'both', 'off'],
])('a %s node downloads from a %s node, with encryption %s', async (ofLeech, ofSeed, encryption) => {
  const seed = await swarm.makeNode({ transport: ofSeed, encryption });
  await download(seed, await swarm.makeNode({ transport: ofLeech, encryption }));
});

test('a node with both transports sends no uTP packet if TCP works', async () => {
  const host = swarm.makeHost();
  let datagrams = 0;
  const counting = withNetwork(host, { bindUdp: (local) => host.net.bindUdp(local, () => datagrams++) });
  await download(
    await swarm.makeNode({ transport: 'both' }, counting),
    await swarm.makeNode({ transport: 'both' }),
  );
  expect(datagrams).toBe(0);
});

test('a node with both transports tries uTP if the peer accepts TCP and then closes it', async () => {
  const host = swarm.makeHost();
  const closing = withNetwork(host, {
    listenTcp: (local) =>
      host.net.listenTcp(local, (tcp) => ({
        onOpen: () => tcp.destroy(),
        onBytes: () => 0,
        onClose: () => {},
      })),
  });
  await download(
    await swarm.makeNode({ transport: 'both' }, closing),
    await swarm.makeNode({ transport: 'both' }),
  );
});

test('the DHT and uTP share the port', async () => {
  const seed = await swarm.makeNode({ transport: 'utp', dht: { bootstrap: [] } });
  const leech = await swarm.makeNode({ transport: 'utp', dht: { bootstrap: [] } });
  await download(seed, leech);
  expect(await new Promise((resolve) => leech.dht!.ping(seed.listen, resolve))).toBe(true);
});
