/** Tests local discovery between real nodes on loopback, and its announce intervals with a fake clock. */
import { randomBytes } from 'node:crypto';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Address, Host, UdpSocket } from '@skep/host';
import { createNodeHost, type NodeHost } from '@skep/host/node';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { createMetainfo, formatMagnet } from '../../metainfo/index.ts';
import { createNode, type Node } from '../../node.ts';
import type { SourceFeed } from '../../torrent/peers/peer-source.ts';
import { decodeLocalAnnounce, encodeLocalAnnounce } from './announce.ts';
import { LocalDiscovery } from './index.ts';

describe('two nodes', () => {
  let scratch = '';
  let host: NodeHost;
  const nodes: Node[] = [];

  beforeEach(async () => {
    scratch = await mkdtemp(join(tmpdir(), 'skep-local-'));
    host = createNodeHost();
  });
  afterEach(async () => {
    await Promise.all(nodes.splice(0).map((node) => node.close()));
    await host.close();
    await rm(scratch, { recursive: true });
  });

  async function makeNode(listenHost: string, port = 0): Promise<Node> {
    const listen = { host: listenHost, port };
    const node = await createNode({ host }, { listen, dht: false, localDiscovery: true });
    nodes.push(node);
    return node;
  }

  for (const { at, tags } of [
    { at: '127.0.0.1', tags: [] },
    { at: '127.0.0.2', tags: ['needs-loopback-range'] },
    { at: '0.0.0.0', tags: [] },
    { at: '::', tags: ['needs-ipv6'] },
  ]) {
    test(`listening on ${at} find each other with only a magnet link`, { tags }, async () => {
      await mkdir(join(scratch, 'seed'));
      await writeFile(join(scratch, 'seed/file'), randomBytes(100_000));
      const metainfo = await createMetainfo(host, join(scratch, 'seed/file'), {});
      const [seeder, leech] = [await makeNode(at), await makeNode(at)];
      const seed = await seeder.add({ metainfo, contentRoot: join(scratch, 'seed'), mode: 'seed' });
      await seed.waitFor(({ state }) => state === 'seeding');
      const magnet = formatMagnet({ infoHash: metainfo.info.infoHash, trackers: [], peers: [] });
      const torrent = await leech.add({ magnet, contentRoot: join(scratch, 'leech'), mode: 'download' });
      await torrent.waitFor(({ state }) => state === 'seeding');
      expect(await readFile(join(scratch, 'leech/file'))).toEqual(await readFile(join(scratch, 'seed/file')));
    });
  }

  test('reconnect when a new download reuses the port of a finished one', {
    tags: ['slow'],
    timeout: 40_000,
  }, async () => {
    await writeFile(join(scratch, 'file'), randomBytes(100_000));
    const metainfo = await createMetainfo(host, join(scratch, 'file'), {});
    const seed = await (await makeNode('127.0.0.1')).add({ metainfo, contentRoot: scratch, mode: 'seed' });
    await seed.waitFor(({ state }) => state === 'seeding');
    let port = 0;
    for (let round = 0; round < 6; round++) {
      const leech = await makeNode('127.0.0.1', port);
      port = leech.listen.port;
      const torrent = await leech.add({ metainfo, contentRoot: join(scratch, `${round}`), mode: 'download' });
      await torrent.waitFor(({ state }) => state === 'seeding');
      await leech.close();
      await seed.waitFor(({ peers }) => peers.connected === 0);
    }
  });

  test('report why multicast is not available', async () => {
    host.net.joinMulticast = () => Promise.reject(new Error('The port is in use.'));
    expect((await makeNode('127.0.0.1')).localDiscoveryError?.message).toBe('The port is in use.');
  });

  test('connect even if neither has the metadata', { tags: ['slow'] }, async () => {
    const magnet = formatMagnet({ infoHash: randomBytes(20), trackers: [], peers: [] });
    for (const name of ['first', 'second']) {
      const node = await makeNode('127.0.0.1');
      await node.add({ magnet, contentRoot: join(scratch, name), mode: 'download' });
    }
    for (const node of nodes)
      for (const torrent of node.torrents.values())
        await torrent.waitFor(({ peers }) => peers.connected === 1);
  });
});

describe('one torrent', () => {
  const group = { host: '239.192.152.143', port: 6771 };
  const infoHash = 'ab'.repeat(20);
  let nowMs = 0;
  let timers: { readonly atMs: number; readonly callback: () => void }[] = [];
  let sentMs: number[] = [];
  let cookie: string | undefined;
  let receive: (message: Uint8Array, from: Address) => void;
  let found: Address[] = [];

  /** Runs the timers of the next `ms`, in order. */
  function advance(ms: number): void {
    const endMs = nowMs + ms;
    for (;;) {
      const next = timers.filter(({ atMs }) => atMs <= endMs).sort((a, b) => a.atMs - b.atMs)[0];
      if (next === undefined) break;
      timers = timers.filter((timer) => timer !== next);
      nowMs = next.atMs;
      next.callback();
    }
    nowMs = endMs;
  }

  const receiveAnnounce = (port: number, from = '192.0.2.1', senderCookie = 'other') =>
    receive(encodeLocalAnnounce(group, { port, infoHashes: [infoHash], cookie: senderCookie }), {
      host: from,
      port: 6771,
    });

  beforeEach(async () => {
    [nowMs, timers, sentMs, found] = [0, [], [], []];
    const socket: UdpSocket = {
      local: group,
      send: (message) => {
        sentMs.push(nowMs);
        cookie = decodeLocalAnnounce(message)?.cookie;
      },
      close: () => undefined,
    };
    const host: Pick<Host, 'random' | 'clock' | 'net'> = {
      random: { bytes: randomBytes, float: Math.random },
      clock: {
        now: () => nowMs,
        wallTime: () => nowMs,
        setTimer: (delayMs, callback) => {
          const timer = { atMs: nowMs + delayMs, callback };
          timers.push(timer);
          const cancel = () => {
            timers = timers.filter((each) => each !== timer);
          };
          return { cancel };
        },
      },
      net: {
        joinMulticast: async (_group, _host, onMessage) => {
          receive = onMessage;
          return socket;
        },
      } as Host['net'],
    };
    const discovery = new LocalDiscovery(host);
    await discovery.open({ host: '0.0.0.0', port: 6881 });
    const feed = {
      infoHash: Uint8Array.from({ length: 20 }, () => 0xab),
      listenPort: 6881,
      onPeers: (peers) => found.push(...peers),
    } as Partial<SourceFeed> as SourceFeed;
    discovery.start(feed);
  });

  test('is announced immediately and every five minutes', () => {
    advance(11 * 60_000);
    expect(sentMs).toEqual([0, 300_000, 600_000]);
  });

  test('is announced when a new peer appears, at most once a minute', () => {
    advance(100_000);
    receiveAnnounce(1001);
    advance(1_000);
    for (let port = 2_000; port < 4_000; port++) receiveAnnounce(port);
    advance(100_000);
    expect(sentMs).toEqual([0, 100_000, 160_000]);
    expect(found[0]).toEqual({ host: '192.0.2.1', port: 1001 });
  });

  test('ignores its own announcements, other torrents and malformed messages', () => {
    receiveAnnounce(6881, '192.0.2.2', cookie);
    const other = { port: 1, infoHashes: ['cd'.repeat(20)] };
    receive(encodeLocalAnnounce(group, other), { host: '192.0.2.1', port: 6771 });
    receive(randomBytes(500), { host: '192.0.2.1', port: 6771 });
    expect(found).toEqual([]);
  });
});
