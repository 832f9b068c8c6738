import { createHash } from 'node:crypto';
import { expect, it } from 'vitest';
import { createDht, type Dht } from './dht.ts';
import { World } from './testing/world.ts';

it('does not change a key that is a Buffer, whose `slice` makes no copy', async () => {
  const world = new World();
  const at = (index: number) => ({ host: `10.0.${index >> 7}.${1 + (index % 128)}`, port: 6881 });
  const nodes: Dht[] = [];
  for (let index = 0; index < 400; index++) {
    nodes.push(await createDht({ host: world.host(index + 1) }, { local: at(index), bootstrap: [at(0)] }));
    world.run(50);
  }
  const keyOf = (index: number) => createHash('sha1').update(`${index}`).digest();
  // By chance, the nodes around a few of these keys look crowded.
  const keys = nodes.map((_, index) => keyOf(index));
  for (const [index, key] of keys.entries()) nodes[index]!.announce(key, 6881);
  world.run(3_000);
  expect(keys.filter((key, index) => !key.equals(keyOf(index)))).toEqual([]);
});
