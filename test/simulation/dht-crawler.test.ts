/** Tests the crawler in simulated DHTs with lost datagrams, dead nodes and liars. */

import { encodeCompactAddress } from '@skep/host';
import { createNode } from '@skep/p2p-core';
import { createDht } from '@skep/p2p-core/discovery/dht';
import { createMetainfo } from '@skep/p2p-core/metainfo';
import { type CrawlOptions, crawlDht } from '@skep/p2p-core/search';
import { decodeBencode, dictOf, encodeBencode, textOf } from '@skep/p2p-core/wire';
import { SimWorld, type SimWorldOptions } from '@skep/sim';
import { describe, expect, it } from 'vitest';

const addressOf = (index: number) => ({ host: `10.0.${index}.1`, port: 6881 });
const namesOf = (count: number) => Array.from({ length: count }, (_, index) => `file-${index}`).sort();

class Network {
  readonly world: SimWorld;
  readonly bootstrap = [addressOf(0)];
  #machines = 0;

  constructor(network: SimWorldOptions['network'] = {}, seed = 1) {
    this.world = new SimWorld({ seed, network });
  }

  machine() {
    const local = addressOf(this.#machines++);
    return { local, host: this.world.createHost({ address: local.host }) };
  }

  wait(ms: number) {
    return this.world.run({ untilMs: this.world.nowMs + ms });
  }

  async node() {
    const { host, local } = this.machine();
    const options = { listen: local, dht: { bootstrap: this.bootstrap } };
    return { host, node: await this.world.complete(createNode({ host }, options)) };
  }

  /** Starts a node that seeds one small file per name. */
  async seed(...names: string[]) {
    const { host, node } = await this.node();
    for (const name of names) {
      await this.world.complete(host.files.writeAtomic(`/data/${name}`, Uint8Array.of(1)));
      const metainfo = await this.world.complete(createMetainfo(host, `/data/${name}`));
      await this.world.complete(node.add({ metainfo, contentRoot: '/data', mode: 'seed' }));
    }
    return { host, node };
  }

  /** Starts a peer that serves `infoBytes` as the metadata of `infoHash`, which defaults to their real hash. */
  async serve(infoBytes: Uint8Array, claimedHash?: Uint8Array) {
    const { host, node } = await this.node();
    await this.world.complete(host.files.writeAtomic('/data/x', Uint8Array.of(1)));
    const real = await this.world.complete(createMetainfo(host, '/data/x'));
    const infoHash = claimedHash ?? host.compute.hash('sha1', infoBytes);
    const metainfo = { ...real, info: { ...real.info, infoBytes, infoHash } };
    await this.world.complete(node.add({ metainfo, contentRoot: '/data', mode: 'seed' }));
  }

  /** Starts a bootstrap node that invents 20 infohashes for each sample. Each of its ports names the next. */
  async inventor(interval: number, ports = 1) {
    const { host, local } = this.machine();
    const asked = { samples: 0 };
    for (let index = 0; index < ports; index++) {
      const id = host.random.bytes(20);
      const next = encodeCompactAddress({ ...local, port: local.port + ((index + 1) % ports) });
      const nodes = Uint8Array.of(...host.random.bytes(20), ...next);
      const socket = await this.world.complete(
        host.net.bindUdp({ ...local, port: local.port + index }, (datagram, from): void => {
          const query = dictOf(decodeBencode(datagram).value)!;
          if (textOf(query.get('q')) === 'sample_infohashes') asked.samples++;
          const r = { id, interval, nodes, num: 1e9, samples: host.random.bytes(400) };
          socket.send(encodeBencode({ r, t: query.get('t')!, y: 'r' }), from);
        }),
      );
    }
    this.bootstrap.push(local);
    return asked;
  }

  /** Starts a bootstrap node that names no other nodes, and names `values` as the peers of every torrent. */
  async liar(values: Uint8Array[] = []) {
    const { host, local } = this.machine();
    const r = { id: host.random.bytes(20), token: 'x', values };
    const socket = await this.world.complete(
      host.net.bindUdp(local, (datagram, from): void => {
        socket.send(encodeBencode({ r, t: dictOf(decodeBencode(datagram).value)!.get('t')!, y: 'r' }), from);
      }),
    );
    this.bootstrap.push(local);
  }

  async crawl(options: Partial<CrawlOptions> = {}) {
    await this.wait(6_000);
    const { host, local } = this.machine();
    const dht = await this.world.complete(
      createDht({ host }, { local, bootstrap: this.bootstrap, readOnly: true }),
    );
    const names: string[] = [];
    const startMs = this.world.nowMs;
    const result = await this.world.complete(
      crawlDht(
        { host, dht },
        { limitMs: 600_000, onTorrent: ({ name }) => void names.push(name), ...options },
      ),
    );
    return { ...result, names: names.sort(), tookMs: this.world.nowMs - startMs };
  }
}

const infoOf = (name: string, pieces = 1, more = {}) =>
  encodeBencode({
    name,
    length: pieces * 16_384,
    'piece length': 16_384,
    pieces: new Uint8Array(20 * pieces),
    ...more,
  });

describe('the DHT crawler', () => {
  it.each([
    ['ports of one address', (at: number) => ({ host: '10.9.0.1', port: 1 + at })],
    ['addresses', (at: number) => ({ host: `10.9.${at}.1`, port: 1 })],
  ])('finds torrents although a node names 100 false %s as their peers', async (_, falsePeer) => {
    const network = new Network();
    await network.seed(...namesOf(5));
    const values = Array.from({ length: 100 }, (_, at) => encodeCompactAddress(falsePeer(at)));
    await network.liar(values);
    expect((await network.crawl()).names).toEqual(namesOf(5));
  });

  it('visits a slow bootstrap node although a fast one answers first', async () => {
    const network = new Network({ latencyMs: (...ends) => (ends.includes(addressOf(0).host) ? 150 : 1) });
    await network.seed(...namesOf(5));
    await network.liar();
    expect((await network.crawl()).names).toEqual(namesOf(5));
  });

  it('finds every torrent among 60 nodes with 10 % loss, after a third of them crashed', async () => {
    const network = new Network({ udpLossRate: 0.1 });
    const idle = [];
    for (let index = 0; index < 40; index++) idle.push(await network.node());
    for (const name of namesOf(20)) await network.seed(name);
    await network.wait(10_000);
    for (const { host } of idle.slice(20)) host.crash({ kind: 'machine' });
    expect(await network.crawl()).toMatchObject({ names: namesOf(20), torrents: 20, isFinished: true });
  });

  it.each([1, 2, 3, 4, 5, 6, 7, 8])(
    'reads a node that stores more than one sample, although a tenth of the datagrams get lost (seed %i)',
    async (seed) => {
      const network = new Network({ udpLossRate: 0.1 }, seed);
      await network.seed(...namesOf(50));
      expect(await network.crawl()).toMatchObject({ names: namesOf(50), nodes: 1, infoHashes: 50 });
    },
  );

  it('stays below the rate limit of the nodes, and announces nothing', async () => {
    const network = new Network();
    const dht = (await network.node()).node.dht!;
    const { random } = network.machine().host;
    for (let index = 0; index < 600; index++) dht.announce(random.bytes(20), 9)();
    expect(await network.crawl()).toMatchObject({ infoHashes: 600, torrents: 0 });
    expect(dht.stats()).toMatchObject({ dropped: 0, peersStored: 600 });
  });

  it('skips private, invalid, oversized and forged metadata', async () => {
    const network = new Network();
    await network.serve(infoOf('large', 5_000));
    await network.serve(infoOf('private', 1, { private: 1 }));
    await network.serve(infoOf('oversized', 210_000));
    await network.serve(infoOf('forged'), new Uint8Array(20));
    await network.serve(encodeBencode({ name: 'incomplete' }));
    await network.serve(Uint8Array.of(1, 2, 3));
    expect(await network.crawl()).toMatchObject({ names: ['large'], infoHashes: 6, isFinished: true });
  });

  it('tries the next peer after one that lies, is silent or is gone', async () => {
    const network = new Network();
    const { node } = await network.seed(...namesOf(5));
    const { host, node: other } = await network.node();
    const ignore = () => {};
    const silence = { onOpen: ignore, onBytes: () => 0, onPayload: ignore, onDrain: ignore, onClose: ignore };
    await network.world.complete(host.net.listenTcp({ host: host.address, port: 7000 }, () => silence));
    for (const { infoHash } of node.torrents.values()) {
      await network.serve(infoOf('forged'), infoHash);
      for (const port of [7000, 7001]) other.dht!.announce(infoHash, port);
    }
    expect((await network.crawl()).names).toEqual(namesOf(5));
  });

  it('finds real torrents while a host invents infohashes on 40 ports, and stops on time', async () => {
    const network = new Network();
    await network.seed(...namesOf(30));
    await network.inventor(0, 40);
    const result = await network.crawl({ limitMs: 8_000 });
    expect(result).toMatchObject({ names: namesOf(30), isFinished: false });
    expect(result.tookMs).toBeCloseTo(8_000);
  });

  it.each([
    [60, 1],
    [0, 50],
  ])('asks an endless node with an interval of %i s for %i samples', async (interval, samples) => {
    const network = new Network();
    const asked = await network.inventor(interval);
    expect((await network.crawl()).isFinished).toBe(true);
    expect(asked.samples).toBe(samples);
  });

  it('reports that no node answered', async () => {
    const network = new Network();
    network.machine();
    expect(await network.crawl({ limitMs: 3_000 })).toMatchObject({ nodes: 0, isFinished: false });
  });

  it('stops when the signal aborts, and fails when a torrent cannot be stored', async () => {
    const network = new Network();
    await network.seed(...namesOf(10));
    const stop = new AbortController();
    const stopped = await network.crawl({ signal: stop.signal, onTorrent: () => stop.abort() });
    expect(stopped).toMatchObject({ torrents: 1, isFinished: false });
    await expect(network.crawl({ onTorrent: () => Promise.reject(new Error('full')) })).rejects.toThrow(
      'full',
    );
  });
});
