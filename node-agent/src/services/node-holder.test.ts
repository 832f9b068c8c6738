/** Tests that a simulated peer repairs its copy, and reports it as verified only when that is true. */

import { toHex } from '@skep/host/bytes';
import { sleep } from '@skep/host/timing';
import { createNode } from '@skep/p2p-core';
import { createMetainfo } from '@skep/p2p-core/metainfo';
import { SimWorld } from '@skep/sim';
import { expect, it, vi } from 'vitest';
import { nodeHolder } from './node-holder.ts';
import { TorrentService } from './torrents.ts';

/** Returns a peer that has downloaded a folder with the files `a` and `b`. */
async function peerWithCopy() {
  const world = new SimWorld({ seed: 1 });
  const start = async (address: string) => {
    const host = world.createHost({ address });
    const options = { listen: { host: address, port: 6881 }, dht: false, dataDirectory: '/data' } as const;
    return { host, node: await world.complete(createNode({ host }, options)) };
  };
  const [seed, peer] = [await start('10.0.0.1'), await start('10.0.0.2')];
  const { files, clock, random } = peer.host;
  const bytes = random.bytes(100_000);
  for (const name of ['a', 'b']) await world.complete(seed.host.files.writeAtomic(`/mine/${name}`, bytes));
  const metainfo = await world.complete(createMetainfo(seed.host, '/mine'));
  await world.complete(seed.node.add({ metainfo, contentRoot: '/', mode: 'seed' }));
  const service = new TorrentService(
    { host: peer.host, holder: nodeHolder(peer) },
    { dataDirectory: '/data', onEvent() {} },
  );
  const infoHash = toHex(metainfo.info.infoHash);
  const magnet = `magnet:?xt=urn:btih:${infoHash}&x.pe=10.0.0.1:6881`;
  const report = () => service.report().torrents[0]!;
  const wait = (ms: number) => world.complete(sleep(clock, ms));
  /** Ends with the first report that calls the copy verified for this import. */
  const share = async (importId: number) => {
    await world.complete(service.apply([{ kind: 'hold-torrent', infoHash, magnet, importId }]));
    for (let tries = 0; tries < 300 && report().importId !== importId; tries++) await wait(100);
    expect(report()).toMatchObject({ importId, haveBytes: 200_000 });
  };
  await share(1);
  const path = `${report().path}/a`;
  const isIntact = async () => toHex(await world.complete(files.read(path, 1e6))) === toHex(bytes);
  return { world, files, bytes, path, seed, report, wait, share, isIntact };
}

it.each(['changed', 'too long', 'deleted'])('repairs a file that is %s, without being asked', async (how) => {
  const { world, files, bytes, path, report, wait, isIntact } = await peerWithCopy();
  const { sha256 } = report();
  const data = how === 'changed' ? bytes.slice().fill(0, 0, 4) : new Uint8Array([...bytes, 1]);
  await world.complete(how === 'deleted' ? files.remove(path) : files.writeAtomic(path, data));
  await wait(20_000);
  expect(report()).toMatchObject({ state: 'seeding', haveBytes: 200_000, sha256 });
  expect(await isIntact()).toBe(true);
});

it('hashes the copy again for a new import, even if the files look unchanged', async () => {
  const { world, files, bytes, path, share, isIntact } = await peerWithCopy();
  const stat = files.stat.bind(files);
  const before = await world.complete(stat(path));
  vi.spyOn(files, 'stat').mockImplementation(async (other) => (other === path ? before : stat(other)));
  await world.complete(files.writeAtomic(path, bytes.slice().fill(0, 0, 4)));
  await share(2);
  expect(await isIntact()).toBe(true);
});

it('withdraws the digest of a copy that it cannot repair', async () => {
  const { world, files, path, seed, report, wait } = await peerWithCopy();
  seed.host.crash();
  await world.complete(files.remove(path));
  await wait(20_000);
  expect(report()).toMatchObject({ state: 'downloading', lengthBytes: 200_000 });
  expect([report().sha256, report().path, report().importId]).toEqual([undefined, undefined, undefined]);
});
