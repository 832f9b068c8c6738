/** A private DHT whose ports are open to the internet. Member N has the addresses 10.0.0.N and 198.18.N.1. */
import type { Address } from '@skep/host';
import { expect, it } from 'vitest';
import { isBoundTo } from './bound-id.ts';
import { readContacts } from './contact.ts';
import { createDht, type Dht } from './dht.ts';
import { peersOf } from './endpoint.ts';
import { decodeKrpc, encodeKrpc, type KrpcQuery } from './krpc.ts';
import { World } from './testing/world.ts';

const infoHash = new Uint8Array(20).fill(0xab);
const member = (number: number): Address => ({ host: `10.0.0.${number}`, port: 6881 });
const publicHost = (number: number) => `198.18.${number}.1`;
const BYTES_PER_SECOND = 10_000;

/** The fourth member has no public address yet. */
async function openDht() {
  const world = new World();
  const members: Dht[] = [];
  for (const number of [1, 2, 3, 4]) {
    const options = { local: member(number), bootstrap: [], guests: { bytesPerSecond: BYTES_PER_SECOND } };
    const dht = await createDht({ host: world.host(number) }, options);
    dht.setPublicHosts(new Map([1, 2, 3].map((each) => [member(each).host, publicHost(each)])));
    dht.addNodes([member(1)]);
    members.push(dht);
  }
  world.run(5_000);
  /** Creates a sender, which records all that it gets. */
  async function sender(host: string) {
    const received: Uint8Array[] = [];
    const socket = await world
      .host(9)
      .net.bindUdp({ host, port: 6881 }, (bytes) => received.push(bytes.slice()));
    const common = { kind: 'query', transactionId: Uint8Array.of(1, 2), id: new Uint8Array(20).fill(7) };
    const ask = (question: object) =>
      socket.send(encodeKrpc({ ...common, ...question } as KrpcQuery), member(1));
    function lookUp() {
      ask({ method: 'get_peers', infoHash });
      world.run(100);
      const response = received.map(decodeKrpc).findLast((message) => message?.kind === 'response')!;
      const hostsOf = (addresses: Address[]) => addresses.map((each) => each.host).sort();
      const nodes = readContacts(response.nodes!, 4).map(({ address }) => address);
      return { nodes: hostsOf(nodes), peers: hostsOf(peersOf(response.values ?? [])), token: response.token };
    }
    return { received, ask, lookUp };
  }
  return { world, members, sender };
}

it('gives a guest only public addresses, and a member the private ones', async () => {
  const { world, members, sender } = await openDht();
  for (const dht of members.slice(2)) dht.announce(infoHash, 6881);
  world.run(5_000);
  expect((await sender('203.0.113.7')).lookUp()).toMatchObject({
    nodes: [publicHost(2), publicHost(3)],
    peers: [publicHost(3)],
  });
  expect((await sender('10.0.0.9')).lookUp().peers).toEqual(['10.0.0.3', '10.0.0.4']);
});

it('lets guests find each other', async () => {
  const { sender } = await openDht();
  const seed = await sender('203.0.113.7');
  seed.ask({ method: 'announce_peer', infoHash, port: 6881, token: seed.lookUp().token });
  expect((await sender('198.51.100.9')).lookUp().peers).toEqual(['203.0.113.7']);
});

it('sends no query to a guest, even if another node names it', async () => {
  const { world, members, sender } = await openDht();
  const guest = await sender('203.0.113.7');
  const address = { host: '203.0.113.7', port: 6881 };
  guest.lookUp();
  members[0]!.addNodes([address]);
  members[0]!.ping(address, () => {});
  members[0]!.announce(infoHash, 6881);
  world.run(20 * 60_000);
  expect(guest.received.map((bytes) => decodeKrpc(bytes)?.kind)).toEqual(['response']);
  expect(members[0]!.startAddresses()).not.toContainEqual(address);
});

it('binds each id to the public address', async () => {
  const { members } = await openDht();
  expect([1, 2, 3].map((number) => isBoundTo(members[number - 1]!.nodeId, publicHost(number)))).toEqual([
    true,
    true,
    true,
  ]);
});

it('limits the answers to all guests together, and still answers members', async () => {
  const { world, sender } = await openDht();
  const guests = await Promise.all(Array.from({ length: 200 }, (_, number) => sender(`203.0.${number}.7`)));
  for (const guest of guests) guest.ask({ method: 'get_peers', infoHash });
  expect((await sender('10.0.0.9')).lookUp().nodes).toHaveLength(3);
  world.run(100);
  const sentBytes = guests.flatMap(({ received }) => received).reduce((sum, { length }) => sum + length, 0);
  expect(sentBytes).toBeGreaterThan(BYTES_PER_SECOND / 2);
  expect(sentBytes).toBeLessThanOrEqual(BYTES_PER_SECOND);
});
