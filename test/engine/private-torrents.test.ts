/** Watches the traffic of private torrents (BEP 27). A public torrent shows that each kind of traffic is visible. */
import { randomBytes } from 'node:crypto';
import { connect } from 'node:net';
import { join } from 'node:path';
import { toHex } from '@skep/host/bytes';
import { createNode, type Host, type Network } from '@skep/p2p-core';
import { createMetainfo } from '@skep/p2p-core/metainfo';
import { encodeHandshake } from '@skep/p2p-core/wire';
import { SimWorld } from '@skep/sim';
import { expect, onTestFinished, test } from 'vitest';
import { LocalSwarm } from '../../p2p-core/src/testing/local-swarm.ts';

const swarm = new LocalSwarm();
const latin1 = (bytes: Uint8Array) => Buffer.from(bytes).toString('latin1');

/** Records each datagram and each call of `host` as text. */
function watch(host: Host): { host: Host; log: string[] } {
  const log: string[] = [];
  const watched = async (opening: ReturnType<Network['bindUdp']>): ReturnType<Network['bindUdp']> => {
    const socket = await opening;
    return {
      local: socket.local,
      close: () => socket.close(),
      send(message, to) {
        log.push(`to ${to.host}: ${latin1(message)}`);
        socket.send(message, to);
      },
    };
  };
  const net: Network = {
    bindUdp: (...args) => watched(host.net.bindUdp(...args)),
    joinMulticast: (...args) => watched(host.net.joinMulticast(...args)),
    listenTcp: (...args) => host.net.listenTcp(...args),
    resolve: (name) => host.net.resolve(name),
    connectTcp(remote, ...args) {
      log.push(`call ${remote.host}`);
      return host.net.connectTcp(remote, ...args);
    },
  };
  const { clock, random, http, files, databases, payload, compute } = host;
  return { host: { clock, random, http, files, databases, payload, compute, net }, log };
}

test('a private torrent causes no DHT, multicast or gossip traffic on a node that uses them', async () => {
  const router = await swarm.makeNode({ dht: { bootstrap: [] } });
  const { host, log } = watch(swarm.makeHost());
  const dht = { bootstrap: [router.listen] };
  const node = await swarm.makeNode({ dht, localDiscovery: true, peerExchange: true }, host);
  await swarm.makeContent({ 'a.bin': 1_000 });
  const trafficOf = async (isPrivate: boolean, dhtNode: string) => {
    const metainfo = await createMetainfo(host, join(swarm.scratch, 'seed/content'), { private: isPrivate });
    const { infoHash } = metainfo.info;
    await swarm.seed(node, { ...metainfo, nodes: [{ host: dhtNode, port: 9 }] });
    const peer = connect(node.listen).setEncoding('latin1');
    onTestFinished(() => void peer.destroy());
    let greeting = '';
    peer.on('data', (text) => {
      greeting += text;
    });
    const supports = { extensions: true, fast: true, dht: true };
    peer.write(encodeHandshake({ infoHash, peerId: randomBytes(20), supports }));
    await expect.poll(() => greeting, { timeout: 20_000 }).toContain('ut_metadata');
    return () => ({
      dht: log.some((line) => line.includes(latin1(infoHash))),
      dhtNodeOfTorrent: log.some((line) => line.startsWith(`to ${dhtNode}:`)),
      dhtPort: greeting.includes('\0\0\0\x03\x09'),
      localDiscovery: log.some((line) => line.includes(toHex(infoHash))),
      peerExchange: greeting.includes('ut_pex'),
      credit: greeting.includes('sk_credit'),
    });
  };
  const [ofPrivate, ofPublic] = [await trafficOf(true, '127.0.0.8'), await trafficOf(false, '127.0.0.9')];
  const kinds = (traffic: object, isSeen: boolean) =>
    Object.entries(traffic).flatMap(([kind, value]) => (value === isSeen ? kind : []));
  await expect.poll(() => kinds(ofPublic(), false), { timeout: 20_000 }).toEqual([]);
  expect(kinds(ofPrivate(), true)).toEqual([]);
});

test.each([
  ['a private magnet stops using', true],
  ['a public magnet still uses', false],
])('%s the DHT and its peers once the metadata has arrived', async (_, isPrivate) => {
  const world = new SimWorld({ seed: 1 });
  const at = (number: number) => ({ host: `10.0.${number}.1`, port: 6881 });
  const [seed, stranger, leech] = [1, 2, 3].map((number) => world.createHost({ address: at(number).host }));
  const pass = (ms: number) => world.run({ untilMs: world.nowMs + ms });
  await world.complete(seed!.files.writeAtomic('/data/content', seed!.random.bytes(1_000)));
  const metainfo = await world.complete(createMetainfo(seed!, '/data/content', { private: isPrivate }));
  const { infoHash } = metainfo.info;
  const { host, log } = watch(leech!);
  const router = await world.complete(createNode({ host: stranger! }, { listen: at(2) }));
  const node = await world.complete(createNode({ host }, { listen: at(3), dht: { bootstrap: [at(2)] } }));
  await pass(5_000);
  router.dht!.announce(infoHash, 7000);
  await pass(5_000);
  const magnet = `magnet:?xt=urn:btih:${toHex(infoHash)}`;
  const torrent = await world.complete(
    node.add({ magnet, contentRoot: '/data', mode: 'download', peers: [at(1)] }),
  );
  const traffic = () => ({
    dht: log.some((line) => line.includes(latin1(infoHash))),
    callsStranger: log.includes(`call ${at(2).host}`),
  });
  await pass(10_000);
  expect(traffic()).toEqual({ dht: true, callsStranger: true });

  const seeder = await world.complete(createNode({ host: seed! }, { listen: at(1), dht: false }));
  await world.complete(seeder.add({ metainfo, contentRoot: '/data', mode: 'seed' }));
  await world.complete(torrent.waitFor(({ state }) => state !== 'metadata'));
  log.length = 0;
  await pass(40 * 60_000);
  expect(traffic()).toEqual({ dht: !isPrivate, callsStranger: !isPrivate });
  expect(torrent.status().state).toBe('seeding');
});
