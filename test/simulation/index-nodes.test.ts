import { simulate } from '@skep/sim';
import { describe, expect, it } from 'vitest';

const cluster = { bootstrap: 3, index: 2, peers: 2 };

describe('an index node', () => {
  it('joins the DHT but does not download content', async () => {
    const world = await simulate({ seed: 1, cluster });
    const film = await world.share({ sizeBytes: 1_000_000 });
    await film.spread();
    await world.pass(10_000);
    expect(film.holders.toSorted()).toEqual(['peer-1', 'peer-2']);
    const nodes = await world.cluster.world.complete(
      world.cluster.client.listNodes({ params: { cluster: world.cluster.spec.name } }),
    );
    for (const { slot, dhtNodes, torrents } of nodes) {
      expect(dhtNodes, slot).toBe(6);
      expect(torrents, slot).toHaveLength(slot.startsWith('peer-') ? 1 : 0);
    }
  });

  it('is replaced when it is partitioned', async () => {
    const world = await simulate({ seed: 2, cluster });
    world.inject({ kind: 'partition', nodes: ['index-2'], way: 'both', forMs: 15_000 });
    await world.until(() => world.generationOf('index-2') === 2, { withinMs: 12_000 });
    await world.healed();
    expect(world.generationOf('index-1')).toBe(1);
  });
});
