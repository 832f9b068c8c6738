import { expect, it, vi } from 'vitest';
import { ADMIN_TOKEN, createWorld } from '../testing/world.ts';
import { Liveness } from './liveness.ts';

it.each([
  [200, true],
  [201, undefined],
])(
  'asks a watched cluster of %d peers for upload queues: %s',
  { tags: ['slow'] },
  async (peers, wantsQueues) => {
    const world = await createWorld();
    const admin = world.client(ADMIN_TOKEN);
    const params = { cluster: 'hive' };
    await admin.createCluster({ body: { name: 'hive', bootstrap: 1, peers } });
    const agent = await (await world.agent('peer-1')).serve();
    const metainfo = btoa(
      `d4:infod6:lengthi1e4:name4:film12:piece lengthi16384e6:pieces20:${'x'.repeat(20)}ee`,
    );
    const seeds = [{ slot: 'peer-1', contentRoot: '/data' }];
    const { infoHash } = await admin.addTorrent({ params, body: { metainfo, seeds } });
    expect(await agent.report()).not.toHaveProperty('wantsQueues');
    await Promise.all([admin.listPieces({ params: { ...params, infoHash } }), world.advance(4_000)]);
    const answer = await agent.report();
    expect([answer.wantsDetail, answer.wantsQueues]).toEqual([[infoHash], wantsQueues]);

    // If each report read the reports of all peers, a watched cluster of 10,000 would overload the control API.
    const reads = vi.spyOn(Liveness.prototype, 'of');
    for (let count = 0; count < 5; count++) await agent.report();
    expect(reads.mock.calls.length).toBeLessThan(peers);
    reads.mockRestore();

    // A page that opens later gets what the first caller has watched.
    const pieces = { pieceCount: 1, bitfield: 'gA==' };
    await world.advance(2_000);
    await agent.report('serving', { details: [{ infoHash, pieces, sources: [] }] });
    await world.advance(60_000);
    const moments = await admin.listMoments({ params: { ...params, infoHash } });
    expect(moments).toEqual([
      { atMs: expect.any(Number), pieces: [{ slot: 'peer-1', ...pieces }], links: [] },
    ]);
    await Promise.all([world.api.stop(), world.advance(2_000)]);
  },
);
