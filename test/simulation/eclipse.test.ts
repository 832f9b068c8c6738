/** Tests the eclipse of one key in a simulated DHT of 40 honest nodes. */

import { toHex } from '@skep/host/bytes';
import { createAttacker } from '@skep/p2p-core/attacks';
import { createDht, type Dht } from '@skep/p2p-core/discovery/dht';
import { SimWorld } from '@skep/sim';
import { describe, expect, it } from 'vitest';

const addressOf = (index: number) => ({ host: `10.0.${index}.1`, port: 6881 });
const seedAddress = addressOf(50);
const key = new Uint8Array(20).fill(0xab);

async function startDht() {
  const world = new SimWorld({ seed: 1 });
  const wait = (ms: number) => world.run({ untilMs: world.nowMs + ms });
  const nodes: Dht[] = [];
  for (let index = 0; index < 40; index++) {
    const host = world.createHost({ address: addressOf(index).host });
    nodes.push(
      await world.complete(createDht({ host }, { local: addressOf(index), bootstrap: [addressOf(0)] })),
    );
    await wait(100);
  }
  await wait(5_000);
  return {
    wait,
    async attack(identities: number, includesSeed = true, subnets = identities) {
      const listen = addressOf(99);
      const host = world.createHost({ address: listen.host });
      const options = { behaviour: 'eclipse', index: 0, identities, subnets } as const;
      const { node, setRoster } = await world.complete(createAttacker({ host }, { listen }, options));
      const cluster = [...nodes.map(({ local }) => local), ...(includesSeed ? [seedAddress] : [])];
      setRoster({ accomplices: [], targets: cluster.map((address) => ({ ...address, role: 'peer' })) });
      await world.complete(
        node.add({ magnet: `magnet:?xt=urn:btih:${toHex(key)}`, contentRoot: '/data', mode: 'download' }),
      );
      await wait(1_000);
      return () => world.complete(node.close());
    },
    /**
     * The seed is read-only, so nobody finds it by asking the seed itself. Its id is far from the key, because many
     * close neighbours would switch on the defence for large DHTs.
     */
    async announce(...keys: Uint8Array[]) {
      const local = seedAddress;
      const host = world.createHost({ address: local.host });
      const seed = await world.complete(
        createDht({ host }, { local, bootstrap: [addressOf(0)], readOnly: true, nodeId: new Uint8Array(20) }),
      );
      for (const each of keys) seed.announce(each, 6881);
      await wait(3_000);
    },
    /** The share of the honest nodes whose lookup finds the seed. */
    async shareFinding(target: Uint8Array) {
      const lookups = nodes.map((dht) => new Promise((resolve) => dht.findPeers(target, () => {}, resolve)));
      return (await world.complete(Promise.all(lookups))).filter(Boolean).length / nodes.length;
    },
  };
}

describe('an eclipse', () => {
  it('hides one key and no other, until the attacker leaves', async () => {
    const dht = await startDht();
    const otherKey = new Uint8Array(20).fill(0x12);
    const leave = await dht.attack(8);
    await dht.announce(key, otherKey);
    expect([await dht.shareFinding(key), await dht.shareFinding(otherKey)]).toEqual([0, 1]);
    await leave();
    await dht.wait(90_000);
    expect(await dht.shareFinding(key)).toBe(1);
  });

  it.each([
    [4, 4],
    [8, 1],
  ])('fails with %i identities in %i subnets', async (identities, subnets) => {
    const dht = await startDht();
    await dht.attack(identities, true, subnets);
    await dht.announce(key);
    expect(await dht.shareFinding(key)).toBe(1);
  });

  it('must wait for earlier announcements to expire', async () => {
    const dht = await startDht();
    await dht.announce(key);
    await dht.attack(8);
    expect(await dht.shareFinding(key)).toBeGreaterThan(0.5);
    await dht.wait(46 * 60_000);
    expect(await dht.shareFinding(key)).toBe(0);
  });

  it('cannot take the announcement of a seed outside its cluster', async () => {
    const dht = await startDht();
    await dht.attack(8, false);
    await dht.announce(key);
    expect(await dht.shareFinding(key)).toBeGreaterThan(0);
  });
});
