/**
 * A Skep peer with a fixed list of peers. Exits when stdin closes.
 *
 * Arguments: .torrent file, directory, listen address, peer addresses.
 * Prints `ready`, starts when it reads a line, and prints `complete SECONDS` when all pieces are verified.
 */
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { createNodeHost } from '@skep/host/node';
import { createNode } from '@skep/p2p-core';
import { parseMetainfo } from '@skep/p2p-core/metainfo';

const [torrentPath, contentRoot, address, ...peers] = process.argv.slice(2) as [string, string, string];
const host = createNodeHost();
const metainfo = parseMetainfo(host.compute, readFileSync(torrentPath));
const node = await createNode({ host }, { listen: { host: address, port: 6881 }, dht: false });
const isSeed = peers.length === 0;
const add = () =>
  node.add({
    metainfo,
    contentRoot,
    mode: isSeed ? 'seed' : 'download',
    peers: peers.map((peer) => ({ host: peer, port: 6881 })),
  });
if (isSeed) await (await add()).waitFor(({ state }) => state === 'seeding');
console.log('ready');
const lines = createInterface(process.stdin);
lines.once('line', async () => {
  const begunMs = performance.now();
  if (!isSeed) await (await add()).waitFor(({ state }) => state === 'seeding');
  console.log(`complete ${((performance.now() - begunMs) / 1_000).toFixed(3)}`);
});
lines.once('close', async () => {
  await node.close();
  await host.close();
});
