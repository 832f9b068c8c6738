/** Tests DHT lookups with 20% packet loss, after a third of the nodes have crashed. */
import { createDht, type Dht } from '@skep/p2p-core/discovery/dht';
import { type SimHost, SimWorld } from '@skep/sim';
import { describe, expect, it } from 'vitest';

const SIZE = 60;
const PORT = 6881;
const infoHash = new Uint8Array(20).fill(0xab);
const addressOf = (index: number) => `10.0.0.${index + 1}`;

interface Member {
  readonly host: SimHost;
  readonly dht: Dht;
}

/** Starts the nodes one by one, bootstrapping from the first three, then runs them for a minute. */
async function cluster(world: SimWorld): Promise<Member[]> {
  const bootstrap = [0, 1, 2].map((index) => ({ host: addressOf(index), port: PORT }));
  const members: Member[] = [];
  for (let index = 0; index < SIZE; index++) {
    const host = world.createHost({ address: addressOf(index) });
    const local = { host: host.address, port: PORT };
    members.push({ host, dht: await world.complete(createDht({ host }, { local, bootstrap })) });
    await world.run({ untilMs: world.nowMs + 20 });
  }
  await world.run({ untilMs: world.nowMs + 60_000 });
  return members;
}

/** Runs one lookup and returns the ports of the peers that it finds. */
async function search(world: SimWorld, { dht }: Member): Promise<number[]> {
  const found: number[] = [];
  const done = new Promise<void>((resolve) => {
    dht.findPeers(
      infoHash,
      (peers) => found.push(...peers.map((peer) => peer.port)),
      () => resolve(),
    );
  });
  await world.complete(done, { untilMs: world.nowMs + 30_000 });
  return found;
}

describe('a DHT of 60 nodes', () => {
  it.each([1, 2, 3, 4, 5])(
    'finds an announced peer from every live node despite loss and crashes (seed %i)',
    async (seed) => {
      const world = new SimWorld({ seed, network: { jitterMs: 40, udpLossRate: 0.2 } });
      const members = await cluster(world);
      const announcer = members[50]!;
      const accepted = new Promise<number>((resolve) => announcer.dht.announce(infoHash, 5_001, resolve));
      expect(await world.complete(accepted, { untilMs: world.nowMs + 30_000 })).toBeGreaterThanOrEqual(6);
      const victims = new Set(members.filter((_, index) => index % 3 === 1 && index !== 50));
      for (const { host } of victims) host.crash({ kind: 'machine' });
      const missed: string[] = [];
      for (const member of members) {
        if (victims.has(member)) continue;
        if (!(await search(world, member)).includes(5_001)) missed.push(member.host.address);
      }
      expect(missed).toEqual([]);
    },
  );
});
