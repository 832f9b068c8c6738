/** Tests whole DHT networks in virtual time, with packet loss, node failures and malformed datagrams. */

import { type Address, formatAddress } from '@skep/host';
import { concatBytes } from '@skep/host/bytes';
import { describe, expect, it } from 'vitest';
import { createDht, type Dht } from './dht.ts';
import { compactEndpoint } from './endpoint.ts';
import { decodeKrpc, encodeKrpc, type KrpcQuery } from './krpc.ts';
import type { DhtOptions } from './options.ts';
import { World, type WorldOptions } from './testing/world.ts';

const infoHash = new Uint8Array(20).fill(0xab);

function addressOf(index: number): Address {
  return { host: `10.0.${index >> 8}.${index & 255}`, port: 6881 };
}

async function start(world: World, index: number, options: Partial<DhtOptions> = {}): Promise<Dht> {
  const bootstrap = [addressOf(0), addressOf(1), addressOf(2)];
  return createDht({ host: world.host(1000 + index) }, { local: addressOf(index), bootstrap, ...options });
}

async function cluster(size: number, options: WorldOptions = {}): Promise<{ world: World; nodes: Dht[] }> {
  const world = new World(options);
  const nodes: Dht[] = [];
  for (let index = 0; index < size; index++) {
    nodes.push(await start(world, index));
    if (size > 20) world.run(20);
  }
  return { world, nodes };
}

/** Runs one search round and returns the peers it found. */
function search(world: World, dht: Dht): string[] {
  const found: string[] = [];
  let isDone = false;
  dht.findPeers(
    infoHash,
    (peers) => found.push(...peers.map(formatAddress)),
    () => {
      isDone = true;
    },
  );
  expect(world.run(30_000, () => isDone)).toBe(true);
  return found;
}

function announced(world: World, dht: Dht, port: number): number {
  let accepted = 0;
  dht.announce(infoHash, port, (count) => {
    accepted = count;
  });
  expect(world.run(30_000, () => accepted > 0)).toBe(true);
  return accepted;
}

describe('a node whose bootstrap node is much nearer than the others', () => {
  /** The responses of node 1 take 600 ms. */
  async function farNetwork() {
    const world = new World();
    const options = { bootstrap: [addressOf(0)] };
    await start(world, 0, options);
    const far = await start(world, 1, options);
    world.run(1_000);
    const reader = await start(world, 2, { ...options, readOnly: true });
    const { send } = World.prototype;
    world.send = (message, from, to) => {
      const copy = message.slice();
      if (from.host !== addressOf(1).host) send.call(world, copy, from, to);
      // The far node's announcement must not reach the bootstrap node.
      else if (to.host === addressOf(2).host)
        world.host(0).clock.setTimer(600, () => send.call(world, copy, from, to));
    };
    return { world, far, reader };
  }

  it('waits for a slow node before it reports no peers', async () => {
    const { world, far, reader } = await farNetwork();
    far.announce(infoHash, 7001);
    expect(search(world, reader)).toEqual(['10.0.0.1:7001']);
  });

  it('stores an item at a slow node too', async () => {
    const { world, far, reader } = await farNetwork();
    reader.putItem({ value: new TextEncoder().encode('1:a') }, () => {});
    world.run(5_000);
    expect(far.stats().itemsStored).toBe(1);
  });
});

describe('a node in a small cluster', () => {
  it('pings an added node once, and does not rejoin, if it knows enough nodes', async () => {
    const { world, nodes } = await cluster(12);
    world.run(10_000);
    const dht = nodes[5]!;
    const before = dht.stats().messagesOut;
    for (let turn = 0; turn < 20; turn++) dht.addNodes([addressOf(99)]);
    world.run(1_000);
    expect(dht.stats().messagesOut).toBe(before + 1);
  });

  it('finds an announced seed within 10 ms', async () => {
    const { world, nodes } = await cluster(8);
    world.run(100);
    expect(announced(world, nodes[3]!, 4000)).toBe(7);
    const beforeMs = world.nowMs;
    let foundAtMs: number | undefined;
    nodes[7]!.findPeers(infoHash, () => {
      foundAtMs ??= world.nowMs;
    });
    world.run(1_000, () => foundAtMs !== undefined);
    expect(foundAtMs! - beforeMs).toBeLessThan(10);
    for (const node of nodes) expect(search(world, node)).toEqual(['10.0.0.3:4000']);
  });

  it('reports the result of a ping unless the ping is cancelled', async () => {
    const { world, nodes } = await cluster(2);
    world.run(100);
    const reported: [number, boolean][] = [];
    for (const index of [1, 99])
      nodes[0]!.ping(addressOf(index), (answered) => reported.push([index, answered]));
    nodes[0]!.ping(addressOf(1), () => reported.push([-1, true]))();
    expect(reported).toEqual([]);
    world.run(5_000);
    expect(reported).toEqual([
      [1, true],
      [99, false],
    ]);
  });

  it('with fromOthersOnly, finds its own peer only if other nodes store it', async () => {
    const { world, nodes } = await cluster(3);
    world.run(100);
    const named: string[] = [];
    const othersOnly = { wantedPeers: 1, firstDelayMs: 100, fromOthersOnly: true };
    const report = (peers: readonly Address[]) => named.push(...peers.map(formatAddress));
    const alone = await start(world, 3, { bootstrap: [] });
    alone.announce(infoHash, 4000);
    alone.findPeers(infoHash, report, undefined, othersOnly);
    world.run(2_000);
    expect(named).toEqual([]);
    nodes[1]!.announce(infoHash, 4001);
    nodes[1]!.findPeers(infoHash, report, undefined, othersOnly);
    world.run(2_000);
    expect(named).toContain('10.0.0.1:4001');
  });

  it('delays a search until the first other node is up', async () => {
    const world = new World();
    const leech = await start(world, 5);
    const found: string[] = [];
    let rounds = 0;
    const onPeers = (peers: Address[]): void => {
      found.push(...peers.map(formatAddress));
    };
    leech.findPeers(infoHash, onPeers, () => rounds++);
    world.run(2_500);
    expect(rounds).toBe(0);
    const bootstrap = await start(world, 0);
    bootstrap.announce(infoHash, 4001);
    world.run(3_000, () => rounds === 1);
    expect(found).toEqual(['10.0.0.0:4001']);
  });

  it('repeats a search with backoff while it finds too few peers', async () => {
    const { world, nodes } = await cluster(4);
    world.run(100);
    const rounds: number[] = [];
    const found: string[] = [];
    const cancel = nodes[0]!.findPeers(
      infoHash,
      (peers) => found.push(...peers.map(formatAddress)),
      () => rounds.push(world.nowMs),
      { wantedPeers: 1, firstDelayMs: 100, maxDelayMs: 1_600 },
    );
    world.run(1_000);
    const pauses = rounds.slice(1).map((atMs, index) => Math.round((atMs - rounds[index]!) / 100));
    expect(pauses).toEqual([1, 2, 4]);
    nodes[1]!.announce(infoHash, 4002);
    world.run(2_000);
    expect(found).toContain('10.0.0.1:4002');
    cancel();
    const before = rounds.length;
    world.run(60_000);
    expect(rounds.length).toBe(before);
  });

  it('renews an announcement until it is cancelled, then lets it expire', async () => {
    const { world, nodes } = await cluster(5);
    world.run(100);
    const cancel = nodes[1]!.announce(infoHash, 4003);
    world.run(3 * 3_600_000);
    expect(search(world, nodes[4]!)).toEqual(['10.0.0.1:4003']);
    cancel();
    world.run(3_600_000);
    expect(search(world, nodes[4]!)).toEqual([]);
  });

  it('can join through a bootstrap node that was replaced at the same address', async () => {
    const { world, nodes } = await cluster(8);
    world.run(1_000);
    const before = nodes[0]!.nodeId;
    nodes[0]!.close();
    const replacement = await start(world, 0, { nodeId: new Uint8Array(20).fill(0x55) });
    expect(replacement.nodeId).not.toEqual(before);
    world.run(2_000);
    expect(replacement.stats().nodes).toBe(7);
    announced(world, nodes[6]!, 4004);
    const fresh = await start(world, 20, { bootstrap: [addressOf(0)] });
    expect(search(world, fresh)).toEqual(['10.0.0.6:4004']);
    expect(nodes[4]!.stats().nodes).toBe(8);
  });

  it('can search in read-only mode without entering other routing tables', async () => {
    const { world, nodes } = await cluster(3);
    world.run(100);
    announced(world, nodes[2]!, 4005);
    const visitor = await start(world, 9, { readOnly: true });
    expect(search(world, visitor)).toEqual(['10.0.0.2:4005']);
    world.run(60_000);
    expect(nodes.map((node) => node.stats().nodes)).toEqual([2, 2, 2]);
    expect(visitor.stats().nodes).toBe(3);
  });

  it('restores its id and rejoins from a snapshot without bootstrap nodes', async () => {
    const { world, nodes } = await cluster(6);
    world.run(1_000);
    const snapshot = nodes[5]!.snapshot();
    nodes[5]!.close();
    const restored = await start(world, 5, { bootstrap: [], snapshot });
    expect(restored.nodeId).toEqual(nodes[5]!.nodeId);
    world.run(1_000);
    expect(restored.stats().nodes).toBe(5);
  });

  it('ignores a damaged snapshot', async () => {
    const world = new World();
    for (const [index, length] of [0, 19, 21, 45].entries()) {
      const dht = await start(world, index, { snapshot: new Uint8Array(length) });
      expect(dht.nodeId.length).toBe(20);
      expect(dht.nodeId.some((byte) => byte !== 0)).toBe(true);
    }
  });

  it('calls no callbacks and sends nothing after close', async () => {
    const { world, nodes } = await cluster(4);
    world.run(100);
    let calls = 0;
    nodes[3]!.findPeers(
      infoHash,
      () => calls++,
      () => calls++,
    );
    nodes[3]!.announce(infoHash, 4006, () => calls++);
    for (const node of nodes) node.close();
    const { datagrams } = world;
    world.run(3_600_000);
    expect(calls).toBe(0);
    expect(world.datagrams).toBe(datagrams);
    expect(() => nodes[3]!.announce(infoHash, 4006)).toThrow(/closed/);
  });
});

describe('200 nodes', () => {
  it('join concurrently with fewer than 200 datagrams per node', { tags: ['slow'] }, async () => {
    const { world } = await cluster(200, { jitterMs: 40 });
    world.run(60_000);
    expect(world.datagrams / 200).toBeLessThan(200);
  });

  it('all find an announced peer', { tags: ['slow'] }, async () => {
    const { world, nodes } = await cluster(200, { jitterMs: 40 });
    world.run(60_000);
    expect(announced(world, nodes[77]!, 5000)).toBe(8);
    for (const node of nodes) expect(search(world, node)).toEqual(['10.0.0.77:5000']);
  });

  it('find an announced peer with 20 % packet loss and a third of the nodes dead', {
    tags: ['slow'],
  }, async () => {
    const { world, nodes } = await cluster(200, { seed: 7, jitterMs: 40, loss: 0.2 });
    world.run(60_000);
    announced(world, nodes[150]!, 5001);
    world.run(10_000);
    const alive = nodes.filter((node, index) => {
      const dies = index % 3 === 1 && index !== 150;
      if (dies) node.close();
      return !dies;
    });
    const missed = alive.filter((node) => !search(world, node).includes('10.0.0.150:5001'));
    expect(missed.length).toBe(0);
  });
});

describe('hostile datagrams', () => {
  it('cause no exceptions and leave no extra nodes, peers or pending queries behind', {
    tags: ['slow'],
  }, async () => {
    const { world, nodes } = await cluster(3);
    world.run(1_000);
    const before = nodes[0]!.stats();
    const sample = encodeKrpc({
      kind: 'query',
      method: 'get_peers',
      transactionId: Uint8Array.of(1, 2),
      id: new Uint8Array(20).fill(9),
      readOnly: false,
      infoHash,
    }).slice();
    for (let round = 0; round < 20_000; round++) {
      const datagram = sample.slice(0, 1 + world.random.float() * sample.length);
      for (let flips = world.random.float() * 4; flips > 0; flips--)
        datagram[world.random.float() * datagram.length] = world.random.float() * 256;
      const from = {
        host: `9.${(world.random.float() * 256) | 0}.${round & 255}.7`,
        port: 1 + (round % 60_000),
      };
      world.send(round % 3 === 0 ? world.random.bytes(round % 100) : datagram, from, addressOf(0));
      if (round % 100 === 0) world.run(2);
    }
    world.run(10_000);
    const after = nodes[0]!.stats();
    expect(after.messagesIn - before.messagesIn).toBeGreaterThan(19_000);
    expect(after.dropped).toBeGreaterThan(10_000);
    expect(after.nodes).toBe(2);
    expect(after.outstanding).toBe(0);
    expect(search(world, nodes[1]!)).toEqual([]);
  });

  it('from one source are rate-limited', async () => {
    const { world, nodes } = await cluster(1);
    const query = encodeKrpc({
      kind: 'query',
      method: 'ping',
      transactionId: Uint8Array.of(1),
      id: new Uint8Array(20).fill(9),
      readOnly: true,
    }).slice();
    world.run(20_000);
    const before = nodes[0]!.stats().messagesOut;
    for (let count = 0; count < 5_000; count++) world.send(query, { host: '9.9.9.9', port: 9 }, addressOf(0));
    world.run(50);
    expect(nodes[0]!.stats().messagesOut - before).toBeLessThanOrEqual(203);
    expect(nodes[0]!.stats().messagesOut - before).toBeGreaterThan(190);
  });
});

it.each([
  ['203.0.113.9', ['198.51.100.1']],
  ['10.9.9.9', ['192.168.0.1', '100.64.0.1', '198.51.100.1']],
])('a node at %s can send us only to %j', async (host, allowed) => {
  const world = new World();
  const stranger = { host, port: 6881 };
  const named = ['127.0.0.1', '192.168.0.1', '100.64.0.1', '198.51.100.1'].map((host) => ({
    host,
    port: 80,
  }));
  const asked = new Set<string>();
  for (const address of named) await world.host(2).net.bindUdp(address, () => void asked.add(address.host));
  await world.host(1).net.bindUdp(stranger, (message, from) => {
    const { transactionId } = decodeKrpc(message) as KrpcQuery;
    const values = named.map(compactEndpoint);
    const nodes = concatBytes(values.flatMap((value, at) => [new Uint8Array(20).fill(at + 2), value]));
    const id = new Uint8Array(20).fill(1);
    world.send(encodeKrpc({ kind: 'response', transactionId, id, nodes, values }), stranger, from);
  });
  const found = search(world, await start(world, 0, { bootstrap: [stranger] }));
  expect(found).toEqual(allowed.map((each) => `${each}:80`));
  expect(asked).toEqual(new Set(allowed));
});
