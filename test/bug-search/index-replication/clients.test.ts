/** Searches and announcements in virtual time. */
import { createNode } from '@skep/p2p-core';
import { createMetainfo, type TorrentInfo } from '@skep/p2p-core/metainfo';
import { searchIndex, startAnnouncer } from '@skep/p2p-core/search';
import { infoNamed, seeded } from '@skep/p2p-core/search/testing';
import { describe, expect, it } from 'vitest';
import { advance, HOUR_MS, startReplicas, withHandler } from './world.ts';

const film = infoNamed('film');

describe('a search', () => {
  async function start(first = [film]) {
    const replicas = await startReplicas([first, [film]]);
    const { world, client, addresses } = replicas;
    for (const node of replicas.nodes) if (node.stats().rows > 0) node.setPartners([]);
    const search = async (signal?: AbortSignal) => {
      const startMs = world.nowMs;
      const answer = await world.complete(searchIndex(client, addresses, 'film', { signal }));
      return { ...answer, by: addresses.indexOf(answer.answeredBy), ms: Math.round(world.nowMs - startMs) };
    };
    return { ...replicas, search };
  }

  it('takes two round trips', async () => {
    expect(await (await start()).search()).toMatchObject({ by: 0, ms: 100, rows: [{ name: 'film' }] });
  });

  it.each([
    ['machine', 400],
    ['process', 150],
  ] as const)('asks the next node if the first %s is dead', async (kind, ms) => {
    const { hosts, search } = await start();
    hosts[0]!.crash({ kind });
    expect(await search()).toMatchObject({ by: 1, ms });
    hosts[1]!.crash({ kind });
    await expect(search()).rejects.toMatchObject({ code: 'unavailable' });
  });

  it('uses a node that is still filling only as a last resort', async () => {
    const { hosts, search } = await start([]);
    expect(await search()).toMatchObject({ by: 1, isCaughtUp: true });
    hosts[1]!.crash();
    expect(await search()).toMatchObject({ by: 0, isCaughtUp: false });
  });

  it('can be cancelled', async () => {
    const { world, search } = await start();
    const stop = new AbortController();
    world.at(world.nowMs + 10, () => stop.abort('stop'));
    await expect(search(stop.signal)).rejects.toBe('stop');
  });
});

describe('an announcer', () => {
  async function start(count: number, infos: TorrentInfo[] = [film]) {
    const calls: string[] = [];
    const replicas = await startReplicas(Array(count).fill([]), (host) =>
      withHandler(host, (handler) => (request, remote) => {
        calls.push(new URL(request.url).pathname);
        return handler(request, remote);
      }),
    );
    const announcer = startAnnouncer({
      host: replicas.client,
      node: { torrents: new Map(infos.map(seeded)) },
    });
    announcer.setIndexNodes(replicas.addresses);
    const callsDuring = (ms: number) => advance(replicas.world, ms).then(() => calls.splice(0));
    return { ...replicas, announcer, callsDuring };
  }

  it('stops after two nodes, and renews after 6 hours', async () => {
    const { callsDuring } = await start(3);
    expect(await callsDuring(6 * HOUR_MS - 5_000)).toEqual(['/announce', '/info', '/announce', '/info']);
    expect(await callsDuring(10_000)).toEqual(['/announce', '/announce']);
  });

  it.each([0, 1, 2])('uses the other nodes if node %i is dead', async (dead) => {
    const { world, hosts, rowCounts } = await start(3);
    hosts[dead]!.crash({ kind: 'machine' });
    await advance(world, 5_000);
    expect(rowCounts()).toEqual([1, 1, 1].with(dead, 0));
  });

  it('backs off from a full disk, and succeeds later', async () => {
    const files = Array.from({ length: 50 }, (_, at) => `${at}`.repeat(60));
    const { hosts, callsDuring, rowCounts } = await start(1, [infoNamed('large', { files })]);
    hosts[0]!.disk.capacityBytes = 0;
    expect((await callsDuring(120_000)).length).toBeLessThan(24);
    expect(rowCounts()).toEqual([0]);
    hosts[0]!.disk.capacityBytes = Infinity;
    await callsDuring(62_000);
    expect(rowCounts()).toEqual([1]);
  });

  it('announces again on request, but not for an unchanged list or after closing', async () => {
    const { announcer, addresses, callsDuring } = await start(1);
    await callsDuring(2_000);
    announcer.setIndexNodes(addresses);
    expect(await callsDuring(2_000)).toEqual([]);
    announcer.announceAgain();
    expect(await callsDuring(2_000)).toEqual(['/announce']);
    announcer.close();
    announcer.setIndexNodes(addresses);
    expect(await callsDuring(2_000)).toEqual([]);
  });

  it('never mentions a private torrent', async () => {
    const { callsDuring } = await start(1, [infoNamed('secret', { isPrivate: true })]);
    expect(await callsDuring(5_000)).toEqual([]);
  });

  it('does not delay a download while the index is down, and announces only finished ones', async () => {
    const { world, client, hosts, addresses, rowCounts } = await startReplicas([[]]);
    hosts[0]!.pause();
    const host = world.createHost({ address: '10.0.2.1' });
    host.disk.putSynthetic('/files/data', { seed: 1, length: 100_000 });
    const download = async () => {
      const metainfo = await createMetainfo(host, '/files/data');
      const seed = await createNode({ host }, { listen: { host: host.address, port: 1 } });
      await seed.add({ metainfo, contentRoot: '/files', mode: 'seed' });
      const node = await createNode({ host: client }, { listen: { host: client.address, port: 1 } });
      startAnnouncer({ host: client, node }).setIndexNodes(addresses);
      await node.add({ metainfo: { ...metainfo, info: film }, contentRoot: '/copy', mode: 'download' });
      const torrent = await node.add({
        metainfo,
        contentRoot: '/copy',
        mode: 'download',
        peers: [seed.listen],
      });
      await torrent.waitFor(({ state }) => state === 'seeding');
    };
    await world.complete(download(), { untilMs: 3_000 });
    hosts[0]!.resume();
    await advance(world, 3_000);
    expect(rowCounts()).toEqual([1]);
  });
});
