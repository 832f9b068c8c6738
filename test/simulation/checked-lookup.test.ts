import { createHash } from 'node:crypto';
import { expect, it } from 'vitest';
import { createDht, type Dht } from '../../p2p-core/src/discovery/dht/dht.ts';
import { WalkResults } from '../../p2p-core/src/discovery/dht/lookups/walk-results.ts';
import { World } from '../../p2p-core/src/discovery/dht/testing/world.ts';

/** An honest DHT that is large enough for the checks, and one key per node. */
async function honestNetwork() {
  const world = new World();
  const at = (index: number) => ({ host: `10.0.${index >> 7}.${1 + (index % 128)}`, port: 6881 });
  const nodes: Dht[] = [];
  for (let index = 0; index < 400; index++) {
    nodes.push(await createDht({ host: world.host(index + 1) }, { local: at(index), bootstrap: [at(0)] }));
    world.run(50);
  }
  return { world, nodes, keys: nodes.map((_, index) => keyOf(index)) };
}

const keyOf = (index: number) => createHash('sha1').update(`${index}`).digest();

it('does not change a key that is a Buffer, whose `slice` makes no copy', async () => {
  const { world, nodes, keys } = await honestNetwork();
  // By chance, the nodes around a few of these keys look crowded.
  for (const [index, key] of keys.entries()) nodes[index]!.announce(key, 6881);
  world.run(3_000);
  expect(keys.filter((key, index) => !key.equals(keyOf(index)))).toEqual([]);
});

it('repeats the walks for a key only after ten minutes', async () => {
  const { world, nodes, keys } = await honestNetwork();
  const messagesPerLookup = () => {
    let messages = 0;
    for (const [index, node] of nodes.entries()) {
      const before = node.stats().messagesOut;
      let isDone = false;
      node.findPeers(
        keys[index]!,
        () => {},
        () => {
          isDone = true;
        },
      );
      world.run(1_000, () => isDone);
      messages += node.stats().messagesOut - before;
    }
    return messages / nodes.length;
  };
  world.run(70_000);
  const [first, second] = [messagesPerLookup(), messagesPerLookup()];
  world.run(10 * 60_000);
  const later = messagesPerLookup();
  expect(second).toBeLessThan(0.75 * first);
  expect(second).toBeLessThan(0.75 * later);
});

it('does not confirm a lookup that ends farther away than the walks, or a key that it has dropped', () => {
  const results = new WalkResults(new World().host(1).clock);
  for (let index = 0; index <= 1_024; index++) results.record(keyOf(index), 0.02);
  expect([0.01, 0.02, 0.03].map((reach) => results.confirms(keyOf(1), reach))).toEqual([true, true, false]);
  expect(results.confirms(keyOf(0), 0.02)).toBe(false);
});
