/** Integration tests of complete nodes, with real sockets and files. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { cp, open, readdir, writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import type { Address, Host } from '@skep/host';
import { describe, expect, test, vi } from 'vitest';
import { formatMagnet, type Metainfo } from './metainfo/index.ts';
import type { AddOptions, Node, NodeOptions } from './node.ts';
import { digests, isDone, LocalSwarm } from './testing/local-swarm.ts';
import { encodeHandshake, encodeMessage } from './wire/peer-messages.ts';

const swarm = new LocalSwarm();
const makeNode = (options?: Partial<NodeOptions>, host?: Host) => swarm.makeNode(options, host);
const makeContent = (files: Record<string, number>) => swarm.makeContent(files);
const seed = (node: Node, metainfo: Metainfo, more?: Partial<AddOptions>) => swarm.seed(node, metainfo, more);

test('a slow name server does not delay the start, and its answer is used', async () => {
  const bootstrap = await makeNode({ dht: { bootstrap: [] } });
  const host = swarm.makeHost();
  const answer = Promise.withResolvers<readonly string[]>();
  vi.spyOn(host.net, 'resolve').mockReturnValue(answer.promise);
  const router = { host: 'router.invalid', port: bootstrap.listen.port };
  const node = await makeNode({ dht: { bootstrap: [router] } }, host);
  answer.resolve(['127.0.0.1']);
  await expect.poll(() => node.dht?.stats().nodes).toBe(1);
});

test('a node on :: serves IPv4 and IPv6, over TCP and in the DHT', {
  tags: ['slow', 'needs-ipv6'],
}, async () => {
  const metainfo = await makeContent({ 'a.bin': 50_000 });
  const seeder = await makeNode({ listen: { host: '::', port: 0 }, dht: { bootstrap: [] } });
  await seed(seeder, metainfo);
  for (const host of ['127.0.0.1', '::1']) {
    const bootstrap = [{ host, port: seeder.listen.port }];
    const leech = await makeNode({ listen: { host, port: 0 }, dht: { bootstrap } });
    const torrent = await leech.add({
      metainfo,
      contentRoot: join(swarm.scratch, `leech-${host.length}`),
      mode: 'download',
    });
    await torrent.waitFor(isDone);
    expect(seeder.dht!.contacts().map(({ address }) => address)).toContainEqual(leech.listen);
  }
});

const addressOf = (node: Node): Address => node.listen;

test('a node that accepts no connections uploads only to the peers that it calls', {
  tags: ['slow'],
}, async () => {
  const metainfo = await makeContent({ 'a.bin': 100_000 });
  const [seeder, leech] = [await makeNode({ acceptsConnections: false }), await makeNode()];
  const shared = await seed(seeder, metainfo);
  const stranger = connect(seeder.listen).on('error', () => {});
  const supports = { extensions: false, fast: false, dht: false };
  stranger.write(encodeHandshake({ infoHash: metainfo.info.infoHash, peerId: randomBytes(20), supports }));
  await new Promise((resolve) => stranger.once('data', resolve).once('close', resolve));
  expect(stranger.destroy().bytesRead).toBe(0);

  const torrent = await leech.add({ metainfo, contentRoot: join(swarm.scratch, 'leech'), mode: 'download' });
  shared.addPeers([addressOf(leech)]);
  await torrent.waitFor(isDone);
});

describe('a seed and a leech', () => {
  test('transfer several files, including an empty file and a short last piece', async () => {
    const metainfo = await makeContent({ 'a.bin': 300_001, 'empty/nothing': 0, 'z/b.bin': 70_123, one: 1 });
    const [seeder, leech] = [await makeNode(), await makeNode()];
    await seed(seeder, metainfo);
    const contentRoot = join(swarm.scratch, 'leech');
    const torrent = await leech.add({ metainfo, contentRoot, mode: 'download', peers: [addressOf(seeder)] });
    const status = await torrent.waitFor(isDone);
    expect(await digests(metainfo, contentRoot)).toEqual(
      await digests(metainfo, join(swarm.scratch, 'seed')),
    );
    expect(status.bytes).toEqual({ have: metainfo.info.length, total: metainfo.info.length });
    expect(status.downloadedBytes).toBe(metainfo.info.length);
    expect(status.wastedBytes).toBe(0);
  });

  test('a magnet finds its peer by DHT and fetches the metadata first', async () => {
    const metainfo = await makeContent({ 'a.bin': 500_000 });
    const bootstrap = await makeNode({ dht: { bootstrap: [] } });
    const dht = { bootstrap: [addressOf(bootstrap)] };
    const [seeder, leech] = [await makeNode({ dht }), await makeNode({ dht })];
    await seed(seeder, metainfo);
    const magnet = formatMagnet({ infoHash: metainfo.info.infoHash, trackers: [], peers: [] });
    const contentRoot = join(swarm.scratch, 'leech');
    const torrent = await leech.add({ magnet, contentRoot, mode: 'download' });
    await torrent.waitFor(isDone);
    expect(await digests(metainfo, contentRoot)).toEqual(
      await digests(metainfo, join(swarm.scratch, 'seed')),
    );
  });

  test('existing pieces are verified and not fetched again', async () => {
    const metainfo = await makeContent({ 'a.bin': 700_000 });
    const contentRoot = join(swarm.scratch, 'leech');
    await cp(join(swarm.scratch, 'seed'), contentRoot, { recursive: true });
    const file = await open(join(contentRoot, 'content/a.bin'), 'r+');
    await file.write(randomBytes(10), 0, 10, 300_000);
    await file.close();
    const [seeder, leech] = [await makeNode(), await makeNode()];
    await seed(seeder, metainfo);
    const torrent = await leech.add({
      metainfo,
      contentRoot,
      mode: 'download',
      overwrite: true,
      peers: [addressOf(seeder)],
    });
    expect((await torrent.waitFor(isDone)).downloadedBytes).toBe(metainfo.info.pieceLength);
  });

  test('a stopped magnet resumes with its saved pieces, peers and metadata', { tags: ['slow'] }, async () => {
    const metainfo = await makeContent({ 'a.bin': 2_000_000 });
    const magnet = formatMagnet({ infoHash: metainfo.info.infoHash, trackers: [], peers: [] });
    const contentRoot = join(swarm.scratch, 'leech');
    const dataDirectory = join(swarm.scratch, 'state');
    const seeder = await makeNode();
    await seed(seeder, metainfo);
    const first = await makeNode({ dataDirectory });
    const options = { magnet, contentRoot, mode: 'download' } as const;
    const begun = await first.add({
      ...options,
      peers: [addressOf(seeder)],
      // On a busy machine, a faster download can finish before its first piece is stored.
      downloadBytesPerSecond: 150_000,
    });
    await begun.waitFor((status) => status.pieces.have > 1);
    await first.close();
    const had = begun.status().pieces.have;
    expect(begun.status().state).toBe('stopped');

    const second = await makeNode({ dataDirectory });
    const torrent = await second.add(options);
    const status = await torrent.waitFor(({ state }) => state === 'downloading');
    expect(status.pieces.have).toBe(had);
    // Only the few pieces that were incomplete at the stop are fetched again.
    const { downloadedBytes } = await torrent.waitFor(isDone);
    expect(downloadedBytes - metainfo.info.length).toBeLessThan(4 * metainfo.info.pieceLength);
  });

  test('a seed with corrupt content is banned, and the download completes from another seed', {
    tags: ['slow'],
  }, async () => {
    const metainfo = await makeContent({ 'a.bin': 2_000_000 });
    // The seed must not notice the damage, as with a failing disk.
    const host = swarm.makeHost();
    const stats = new Map<string, ReturnType<typeof host.files.stat>>();
    const stat = (path: string) => stats.get(path) ?? stats.set(path, host.files.stat(path)).get(path);
    const rotten = await makeNode({}, { ...host, files: Object.assign(Object.create(host.files), { stat }) });
    const [good, leech] = [await makeNode(), await makeNode()];
    await cp(join(swarm.scratch, 'seed'), join(swarm.scratch, 'rotten'), { recursive: true });
    await seed(rotten, metainfo, { contentRoot: join(swarm.scratch, 'rotten') });
    await writeFile(join(swarm.scratch, 'rotten/content/a.bin'), randomBytes(2_000_000));
    const contentRoot = join(swarm.scratch, 'leech');
    const torrent = await leech.add({ metainfo, contentRoot, mode: 'download', peers: [addressOf(rotten)] });
    await torrent.waitFor(({ corruptBytes, peers }) => corruptBytes > 0 && peers.connected === 0);
    expect(torrent.status().peers.banned).toBe(1);
    await seed(good, metainfo);
    torrent.addPeers([addressOf(rotten), addressOf(good)]);
    await torrent.waitFor(isDone);
    expect(await digests(metainfo, contentRoot)).toEqual(
      await digests(metainfo, join(swarm.scratch, 'seed')),
    );
  });

  test('seeding incomplete content fails with a clear message', async () => {
    const metainfo = await makeContent({ 'a.bin': 200_000 });
    const node = await makeNode();
    const torrent = await node.add({ metainfo, contentRoot: join(swarm.scratch, 'nowhere'), mode: 'seed' });
    await expect(torrent.waitFor(isDone)).rejects.toMatchObject({
      code: 'content-incomplete',
      message: expect.stringContaining('4 of 4 pieces'),
    });
  });

  test('a seed reports a lost file and keeps serving the others', async () => {
    const metainfo = await makeContent({ 'a.bin': 300_000, 'b.bin': 300_000, 'c.bin': 300_000 });
    const seeder = await makeNode();
    const torrent = await seed(seeder, metainfo);
    await writeFile(join(swarm.scratch, 'seed', 'content', 'b.bin'), '');
    const contentRoot = join(swarm.scratch, 'leech');
    const leech = await makeNode();
    const got = await leech.add({ metainfo, contentRoot, mode: 'download', peers: [addressOf(seeder)] });
    const { error } = await torrent.waitFor((status) => status.error !== undefined);
    expect(error?.code).toBe('content-incomplete');
    expect(error?.message).toMatch(/changed or removed content\/b\.bin\. 6 pieces/);
    // The 6 of 14 pieces that overlap b.bin are unavailable.
    const { bytes } = await got.waitFor(({ pieces }) => pieces.have === metainfo.info.pieceCount - 6);
    expect(bytes.have).toBe(metainfo.info.length - 6 * metainfo.info.pieceLength);
    expect(torrent.status().state).toBe('seeding');
  });

  test('a torrent removed during startup leaves no state, and cannot be added during its removal', async () => {
    const metainfo = await makeContent({ 'a.bin': 100_000 });
    const dataDirectory = join(swarm.scratch, 'state');
    const host = swarm.makeHost();
    let removed: Promise<void> | undefined;
    const { files } = host;
    const writeAtomic = async (path: string, bytes: Uint8Array) => {
      if (path.endsWith('.info')) {
        removed = node.remove(torrent);
        await expect(node.add(options)).rejects.toMatchObject({ code: 'exists' });
        for (let turn = 0; turn < 100; turn++) await files.stat(swarm.scratch);
      }
      return files.writeAtomic(path, bytes);
    };
    const wrapped = { ...host, files: Object.assign(Object.create(files), { writeAtomic }) };
    const node = await makeNode({ dataDirectory }, wrapped);
    const options = { metainfo, contentRoot: join(swarm.scratch, 'leech'), mode: 'download' } as const;
    const torrent = await node.add(options);
    await torrent.waitFor(() => removed !== undefined);
    await removed;
    expect(await readdir(join(dataDirectory, 'torrents'))).toEqual([]);
    expect(node.torrents.size).toBe(0);
  });

  test('a magnet accepts peers while it creates its files', async () => {
    const metainfo = await makeContent({ 'a.bin': 100_000 });
    const magnet = formatMagnet({ infoHash: metainfo.info.infoHash, trackers: [], peers: [] });
    const seeder = await makeNode();
    await seed(seeder, metainfo);
    const host = swarm.makeHost();
    let hold = (): void => {};
    const held = new Promise<void>((resolve) => {
      hold = resolve;
    });
    const { payload } = host;
    const openContent: typeof payload.openContent = (layout) => held.then(() => payload.openContent(layout));
    const wrapped = { ...host, payload: { ...payload, openContent } };
    const first = await makeNode({}, wrapped);
    const mode = 'download';
    const begun = await first.add({
      magnet,
      contentRoot: join(swarm.scratch, 'first'),
      mode,
      peers: [addressOf(seeder)],
    });
    await begun.waitFor(({ pieces }) => pieces.total > 0);
    expect(begun.status().state).toBe('checking');
    const second = await makeNode();
    const contentRoot = join(swarm.scratch, 'second');
    const other = await second.add({ magnet, contentRoot, mode, peers: [addressOf(first)] });
    // The second node gets the metadata from the first.
    await other.waitFor(({ state }) => state === 'downloading');
    hold();
    await other.waitFor(isDone);
  });

  test('a seed disconnects from another seed', { tags: ['slow'] }, async () => {
    const metainfo = await makeContent({ 'a.bin': 100_000 });
    const node = await makeNode();
    await seed(node, metainfo);
    const socket = connect(node.listen.port, '127.0.0.1');
    const supports = { extensions: false, fast: true, dht: false };
    const { infoHash } = metainfo.info;
    socket.write(encodeHandshake({ infoHash, peerId: new Uint8Array(20), supports }));
    socket.write(encodeMessage({ type: 'have-all' }));
    await once(socket.resume(), 'end');
    socket.destroy();
  });

  test('responds to a client that waits for our handshake before it sends its peer id', async () => {
    const metainfo = await makeContent({ 'a.bin': 100_000 });
    const node = await makeNode();
    await seed(node, metainfo);
    const socket = connect(node.listen.port, '127.0.0.1');
    const supports = { extensions: false, fast: false, dht: false };
    const { infoHash } = metainfo.info;
    socket.write(encodeHandshake({ infoHash, peerId: new Uint8Array(20), supports }).subarray(0, 48));
    const [answer] = (await once(socket, 'data')) as [Uint8Array];
    expect(answer).toHaveLength(68);
    socket.write(new Uint8Array(20).fill(7));
    // The seed sends its bitfield.
    expect(await once(socket, 'data')).toHaveLength(1);
    socket.destroy();
  });

  test('closes a connection whose torrent is removed during the handshake', async () => {
    const metainfo = await makeContent({ 'a.bin': 100_000 });
    const node = await makeNode();
    const torrent = await seed(node, metainfo);
    const socket = connect(node.listen.port, '127.0.0.1');
    const supports = { extensions: false, fast: false, dht: false };
    const { infoHash } = metainfo.info;
    socket.write(encodeHandshake({ infoHash, peerId: new Uint8Array(20), supports }).subarray(0, 48));
    await once(socket, 'data');
    await node.remove(torrent);
    socket.write(new Uint8Array(20).fill(7));
    await once(socket.resume(), 'end');
  });

  test('reports a port that is in use', async () => {
    const node = await makeNode();
    await expect(makeNode({ listen: addressOf(node) })).rejects.toMatchObject({ code: 'address-in-use' });
  });

  test('a node rejects connections to itself and duplicate torrents', { tags: ['slow'] }, async () => {
    const metainfo = await makeContent({ 'a.bin': 100_000 });
    const node = await makeNode();
    const torrent = await seed(node, metainfo);
    torrent.addPeers([addressOf(node)]);
    await torrent.waitFor(({ peers }) => peers.known === 0);
    expect(torrent.status().peers.connected).toBe(0);
    const again = { metainfo, contentRoot: swarm.scratch, mode: 'seed' } as const;
    await expect(node.add(again)).rejects.toMatchObject({ code: 'exists' });
  });
});

/** Seeds a torrent until `count` trackers work, and returns the tracker hosts that were contacted. */
async function trackersAsked(trackers: string[][], named: string[], count: number): Promise<string[]> {
  const metainfo = { ...(await swarm.makeContent({ 'a.bin': 100_000 })), trackers };
  const host = swarm.makeHost();
  const asked = new Set<string>();
  const fetch = async (url: string) => {
    asked.add(new URL(url.replace(/info_hash=[^&]*&peer_id=[^&]*&/, '')).hostname);
    return new Response('d8:intervali900e5:peers0:e');
  };
  const node = await swarm.makeNode({}, { ...host, http: { serve: host.http.serve, fetch } });
  const torrent = await swarm.seed(node, metainfo, { trackers: named });
  const isWorking = ({ state }: { state: string }) => state === 'working';
  await torrent.waitFor((status) => status.trackers.filter(isWorking).length === count);
  return [...asked].sort();
}

test('contacts one tracker per tier, and every tracker from the user', { tags: ['slow'] }, async () => {
  const tiers = [['http://one', 'http://other'], ['http://two']];
  const asked = await trackersAsked(tiers, ['http://mine', 'http://friends'], 4);
  expect(asked.map((name) => (name === 'other' ? 'one' : name)).sort()).toEqual([
    'friends',
    'mine',
    'one',
    'two',
  ]);
});

test('contacts the supported trackers after 60 unsupported ones', { tags: ['slow'] }, async () => {
  const others = Array.from({ length: 60 }, (_, index) => [`wss://t${index}`]);
  expect(await trackersAsked([...others, ['http://last']], ['http://mine'], 2)).toEqual(['last', 'mine']);
});

test('contacts every tracker in a long list', { tags: ['slow'] }, async () => {
  const tiers = Array.from({ length: 60 }, (_, index) => [`http://t${index}`]);
  expect(await trackersAsked(tiers, [], 60)).toHaveLength(60);
});

test('connects to the second address of a peer name if the first is dead', async () => {
  const metainfo = await makeContent({ a: 100 });
  const seeder = await makeNode();
  await seed(seeder, metainfo);
  const host = swarm.makeHost();
  vi.spyOn(host.net, 'resolve').mockResolvedValue(['127.0.0.2', '127.0.0.1']);
  const leech = await makeNode({}, host);
  const peers = [{ host: 'twice.invalid', port: seeder.listen.port }];
  const torrent = await leech.add({
    metainfo,
    contentRoot: join(swarm.scratch, 'leech'),
    mode: 'download',
    peers,
  });
  expect((await torrent.waitFor(isDone)).downloadedBytes).toBe(100);
});
