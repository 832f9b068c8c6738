import { ApiError, type ClusterSpec, type SearchQuery } from '@skep/contract';
import { parseMagnet } from '@skep/p2p-core/metainfo';
import { simulate } from '@skep/sim';
import { describe, expect, it } from 'vitest';

const NAME = 'Bee.Dance.mkv';

/** Starts a cluster whose only peer seeds one file. A dead peer stays dead. */
async function start(spec: Partial<ClusterSpec> = {}) {
  const world = await simulate({
    seed: 1,
    cluster: { bootstrap: 1, index: 2, peers: 1, heal: ['bootstrap', 'index'], ...spec },
  });
  const { infoHash } = await world.share({ name: NAME, sizeBytes: 1_000 });
  await world.pass(6_000);
  const { client } = world.cluster;
  const params = { cluster: world.cluster.spec.name, infoHash };
  const run = <T>(call: Promise<T>) => world.cluster.world.complete(call);
  const search = (query: Partial<SearchQuery> = {}) =>
    run(client.search({ params, query: { q: 'bee dan', ...query } }));
  /** The names that a search finds, or its problem code. */
  const outcome = (query?: Partial<SearchQuery>) =>
    search(query).then(
      ({ results }) => results.map((each) => each.name).join() || 'nothing',
      (error) => (error instanceof ApiError ? error.problem?.code : String(error)),
    );
  /** Searches again and again, and lists each change of the outcome. */
  async function outcomes(forMs: number, query?: Partial<SearchQuery>) {
    const seen: unknown[] = [];
    for (const endMs = world.nowMs + forMs; world.nowMs < endMs; await world.pass(50)) {
      const next = await outcome(query);
      if (next !== seen.at(-1)) seen.push(next);
    }
    return seen;
  }
  const erase = (...nodes: string[]) =>
    run(client.injectFault({ params, body: { kind: 'restart', nodes, disk: 'lose' } }));
  return { world, client, params, run, search, outcome, outcomes, erase };
}

describe('a search in a cluster', () => {
  it('finds a torrent, with a magnet link that names its live seeds', async () => {
    const { world, client, params, run, search, outcome } = await start();
    const nodes = await run(client.listNodes({ params }));
    expect(nodes.map(({ index }) => index?.rows)).toEqual([undefined, 1, 1, undefined]);
    const answer = await search();
    expect(answer).toMatchObject({
      isPartial: false,
      results: [{ infoHash: params.infoHash, name: NAME, lengthBytes: 1_000, fileCount: 1, seeds: 1 }],
    });
    expect(parseMagnet(answer.results[0]!.magnet).peers).toEqual([nodes[3]!.address]);
    expect(await outcome({ q: 'wasp' })).toBe('nothing');
    expect(await outcome({ q: 'a b c d e f g h i' })).toBe('bad-request');
    expect(await outcome({ node: 'peer-1' })).toBe('node-not-found');

    world.inject({ kind: 'crash', nodes: ['peer-1'] });
    await world.pass(3_000);
    expect((await search()).results).toMatchObject([
      { seeds: 0, magnet: expect.not.stringContaining('x.pe') },
    ]);
  });

  it('keeps working while each index node loses its disk after the seed has died', async () => {
    const { world, outcomes, erase } = await start();
    world.inject({ kind: 'crash', nodes: ['peer-1'] });
    for (const slot of ['index-1', 'index-2']) {
      await erase(slot);
      expect(await outcomes(6_000)).toEqual([NAME]);
      expect(world.generationOf(slot)).toBe(2);
    }
  });

  it.each([[['index-1']], [['index-1', 'index-2']]])(
    'is never empty while the seeds refill %j',
    async (slots) => {
      const network = { latencyMs: 1 };
      const { world, outcomes, erase } = await start({ index: slots.length, network });
      world.inject({ kind: 'degrade', nodes: ['peer-1'], delayMs: 200, forMs: 20_000 });
      await erase(...slots);
      expect(await outcomes(8_000)).toEqual(['index-unavailable', NAME]);
    },
  );

  it('is never empty at a replacement that cannot reach its partner', async () => {
    const { world, outcomes, outcome, erase } = await start();
    world.inject({ kind: 'crash', nodes: ['peer-1'] });
    world.inject({ kind: 'partition', nodes: ['index-1'], from: ['index-2'], way: 'both', forMs: 15_000 });
    await erase('index-1');
    expect(await outcomes(10_000, { node: 'index-1' })).toEqual(['index-unavailable']);
    expect(await outcomes(1_000)).toEqual([NAME]);
    await world.pass(14_000);
    expect(await outcome({ node: 'index-1' })).toBe(NAME);
  });

  it('needs an index node, which can be added later', async () => {
    const { client, params, run, outcome, outcomes } = await start({ index: 0 });
    expect(await outcome()).toBe('no-index');
    await run(client.addNode({ params, body: { group: 'index' } }));
    expect(await outcomes(6_000)).toEqual(['index-unavailable', NAME]);
  });

  it('hides a blocked torrent at once, and after a loss of all disks, until it is unblocked', async () => {
    const { world, client, params, run, outcome, erase } = await start();
    await run(client.blockTorrent({ params }));
    expect(await outcome()).toBe('nothing');
    await run(client.blockTorrent({ params }));
    expect(await run(client.listBlocked({ params }))).toEqual([params.infoHash]);
    await erase('index-1', 'index-2');
    await world.pass(12_000);
    expect(await outcome()).toBe('nothing');
    await run(client.unblockTorrent({ params }));
    await world.pass(1_000);
    expect(await outcome()).toBe(NAME);
  });

  it('gets all its pages from one machine', async () => {
    const { world, search, outcome, erase } = await start();
    for (let part = 1; part <= 21; part++) await world.share({ name: `bee-dance-${part}`, sizeBytes: 10 });
    await world.pass(5_000);
    const first = await search();
    const second = await search({ page: first.nextPage });
    expect([first.results.length, second.results.length, second.nextPage]).toEqual([20, 2, undefined]);
    expect(new Set([...first.results, ...second.results].map((each) => each.name)).size).toBe(22);
    await erase(first.answeredBy.slot);
    await world.healed();
    expect(await outcome({ page: first.nextPage })).toBe('bad-request');
  });
});
