/** Tests credit, bans and connection limits on whole nodes in the simulator. */
import {
  type ChokePolicy,
  createNode,
  defaultChokePolicy,
  type Extension,
  type Node,
  type NodeOptions,
} from '@skep/p2p-core';
import { createMetainfo, formatMagnet } from '@skep/p2p-core/metainfo';
import { SimWorld } from '@skep/sim';
import { expect, test } from 'vitest';

const LENGTH = 2 ** 20;
const [ANN, BOB, EVE] = ['10.0.1.1', '10.0.2.1', '10.0.6.1'];
const slow = { uploadBytesPerSecond: 16_384 };

/** Every machine has the files `/seed/a` and `/seed/b`. */
async function makeWorld() {
  const world = new SimWorld({ seed: 1, network: { latencyMs: { minMs: 200, maxMs: 200 } } });
  const hosts = new Map<string, ReturnType<SimWorld['createHost']>>();
  function hostAt(address: string) {
    if (hosts.has(address)) return hosts.get(address)!;
    const host = world.createHost({ address });
    for (const seed of 'ab') host.disk.putSynthetic(`/seed/${seed}`, { seed, length: LENGTH });
    hosts.set(address, host);
    return host;
  }
  const describe = (name: string) =>
    world.complete(createMetainfo(hostAt(ANN), `/seed/${name}`, { pieceLength: 65_536 }));
  const files = { a: await describe('a'), b: await describe('b') };
  return {
    world,
    runFor: (seconds: number) => world.run({ untilMs: world.nowMs + seconds * 1_000 }),
    start: (host: string, options: Partial<NodeOptions> = {}) =>
      world.complete(
        createNode({ host: hostAt(host) }, { listen: { host, port: 0 }, dht: false, ...options }),
      ),
    seed: (node: Node, name: 'a' | 'b') =>
      world.complete(node.add({ metainfo: files[name], contentRoot: '/seed', mode: 'seed' })),
    get(node: Node, name: 'a' | 'b', from: Node[]) {
      const magnet = formatMagnet({
        infoHash: files[name].info.infoHash,
        trackers: [],
        peers: from.map(({ listen }) => listen),
      });
      return world.complete(node.add({ magnet, contentRoot: `/get/${node.listen.port}`, mode: 'download' }));
    },
  };
}

/** An extension through which a test bans a peer of the node's first torrent. */
function makeBanner() {
  const contexts: Parameters<Extension['start']>[0][] = [];
  const extension: Extension = {
    name: 'banner',
    start(context) {
      contexts.push(context);
      return { onMessage() {} };
    },
  };
  const ban = (host: string) =>
    [...contexts[0]!.peers()].find(({ address }) => address.host === host)!.ban('Corrupt.');
  return { extensions: [extension], ban };
}

test('credit survives a restart, counts in other torrents, and is divided among the connections of an address', async () => {
  const { world, start, seed, get, runFor } = await makeWorld();
  const [ann, before] = [await start(ANN), await start(BOB, { dataDirectory: '/state' })];
  await seed(ann, 'a');
  await get(before, 'a', [ann]);
  await runFor(30);
  await world.complete(before.close());
  let priorities: string[] = [];
  const chokePolicy: ChokePolicy = {
    choosePeers(round) {
      priorities = round.peers.map((peer) => `${peer.subnet} ${(peer.priority / LENGTH).toFixed(2)}`);
      return defaultChokePolicy.choosePeers(round);
    },
  };
  const bob = await start(BOB, { ...slow, dataDirectory: '/state', chokePolicy });
  await seed(bob, 'b');
  for (const node of [ann, await start(ANN), await start(EVE)]) await get(node, 'b', [bob]);
  await runFor(15);
  expect(priorities.sort()).toEqual(['10.0.1.0/24 0.50', '10.0.1.0/24 0.50', '10.0.6.0/24 0.00']);
});

test('a seed learns from a witness which leech uploads', async () => {
  const { start, seed, get, runFor } = await makeWorld();
  const [ann, bob, eve] = [await start(ANN, slow), await start(BOB), await start(EVE)];
  await seed(ann, 'a');
  await get(bob, 'a', [ann]);
  await get(eve, 'a', [ann, bob]);
  await runFor(40);
  const standing = ann.reputation.standings().find(({ peer }) => peer === BOB);
  expect(standing).toMatchObject({ direct: 0, witnesses: [{ witness: EVE, credit: 8_192 }] });
  // Bob gets the same report, but does not rate himself.
  expect(bob.reputation.standings().map(({ peer }) => peer)).not.toContain(BOB);
});

test('a ban covers all torrents and all ports of an address for an hour', async () => {
  const { start, seed, get, runFor } = await makeWorld();
  const { extensions, ban } = makeBanner();
  const [ann, eve] = [await start(ANN, { ...slow, extensions }), await start(EVE)];
  const torrents = [await seed(ann, 'a'), await seed(ann, 'b')];
  await get(eve, 'a', [ann]);
  await get(eve, 'b', [ann]);
  await runFor(10);
  ban(EVE);
  const again = await get(await start(EVE), 'b', [ann]);
  await runFor(2);
  expect(torrents.map((torrent) => torrent.status().peers.connected)).toEqual([0, 0]);
  await runFor(3_590);
  expect(again.status().state).toBe('metadata');
  await runFor(300);
  expect(again.status().state).toBe('seeding');
});

test('a ban ends early only if a download has no other source', async () => {
  const { world, start, seed, get, runFor } = await makeWorld();
  const { extensions, ban } = makeBanner();
  const [ann, eve, bob] = [await start(ANN, slow), await start(EVE, slow), await start(BOB, { extensions })];
  for (const node of [ann, eve]) for (const name of ['a', 'b'] as const) await seed(node, name);
  const torrent = await get(bob, 'a', [ann, eve]);
  await runFor(10);
  ban(EVE);
  await runFor(10);
  // A new download has no source for a moment.
  await get(bob, 'b', [ann, eve]);
  await runFor(10);
  expect(bob.reputation.bans()).toMatchObject([{ peer: EVE, reason: 'Corrupt.' }]);
  await world.complete(ann.close());
  await runFor(150);
  expect(torrent.status().state).toBe('seeding');
});

test.each([
  ['shares', 'seeding'],
  ['none', 'metadata'],
] as const)(
  'with %s, a leech whose connections one subnet has filled reaches the state %s',
  async (reputation, state) => {
    const { start, seed, get, runFor } = await makeWorld();
    const [ann, bob] = [await start(ANN), await start(BOB, { maxPeers: 3, reputation })];
    await seed(ann, 'a');
    const torrent = await get(bob, 'a', []);
    for (const last of [1, 2, 3]) await get(await start(`10.0.6.${last}`), 'a', [bob]);
    await runFor(10);
    torrent.addPeers([ann.listen]);
    await runFor(30);
    expect(torrent.status().state).toBe(state);
  },
);

test('a node rejects an unknown policy', async () => {
  const { start } = await makeWorld();
  await expect(start(ANN, { reputation: 'toString' as 'none' })).rejects.toThrow('Choose one of none, own');
});
