/** Seeds `argv[3]` small torrents from the folder `argv[2]` with the library. Prints a line when all are ready. */
import { writeFileSync } from 'node:fs';
import { createNode } from '@skep/p2p-core';
import { createNodeHost } from '@skep/p2p-core/host/node';
import { createMetainfo } from '@skep/p2p-core/metainfo';

const [contentRoot, count] = process.argv.slice(2) as [string, string];
const host = createNodeHost();
const listen = { host: '127.0.0.1', port: 0 };
const node = await createNode({ host }, { listen, dataDirectory: `${contentRoot}/state` });
for (let index = 0; index < Number(count); index++) {
  const path = `${contentRoot}/${index}`;
  writeFileSync(path, host.random.bytes(100_000));
  const torrent = await node.add({ metainfo: await createMetainfo(host, path), contentRoot, mode: 'seed' });
  await torrent.waitFor(({ state }) => state === 'seeding');
}
console.log('seeding');
