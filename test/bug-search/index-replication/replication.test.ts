import { encodeRows, infoNamed, rowOf } from '@skep/p2p-core/search/testing';
import { expect, it } from 'vitest';
import { advance, measureTraffic, startReplicas, withDatabase, withHandler } from './world.ts';

const many = (count: number) => Array.from({ length: count }, (_, at) => infoNamed(`holiday-film-${at}.mp4`));

it.each([3, 5])('%i replicas send each missing row once, and meet the traffic goal', async (replicas) => {
  const { bytes, goalBytes, rowBytes, neededBytes } = await measureTraffic(replicas, many(2_500));
  expect(rowBytes / neededBytes).toBeCloseTo(1, 2);
  expect(bytes).toBeLessThan(goalBytes);
});

it('replicates torrents whose infohashes start with the same bytes', async () => {
  const twins = many(3).map((info, at) => ({ ...info, infoHash: new Uint8Array(20).fill(at, 19) }));
  const { world, connect, rowCounts } = await startReplicas([twins.slice(0, 1), twins.slice(1), []]);
  connect();
  await advance(world, 3_000);
  expect(rowCounts()).toEqual([3, 3, 3]);
});

it('equal replicas stop writing, and closed ones leave no timers', async () => {
  let writes = 0;
  const { world, connect, nodes } = await startReplicas([many(3), [], []], (host) =>
    withDatabase(host, ({ write }) => ({
      write: (statements) => write(statements).then(() => void writes++),
    })),
  );
  connect();
  await advance(world, 5_000);
  expect(writes).toBeGreaterThan(0);
  writes = 0;
  await advance(world, 5_000);
  expect(writes).toBe(0);
  await world.complete(Promise.all(nodes.map((node) => node.close())));
  expect((await world.run({ maxEvents: 1_000 })).reason).toBe('idle');
});

it('two empty replicas do not count as caught up by reading each other', async () => {
  const { world, connect, nodes, hosts } = await startReplicas([many(3), [], []]);
  hosts[0]!.pause();
  connect();
  await advance(world, 10_000);
  expect(nodes[1]!.stats()).toEqual({ rows: 0, isCaughtUp: false });
  hosts[0]!.resume();
  await world.run({ untilMs: 20_000, until: () => nodes[1]!.stats().isCaughtUp });
  expect(nodes[1]!.stats()).toEqual({ rows: 3, isCaughtUp: true });
});

it.each(
  Object.entries({
    garbage: (): string => 'garbage',
    'a row that nobody asked for': () => encodeRows([rowOf(infoNamed('spam'))]).slice(),
    'a body that stalls': () => new ReadableStream(),
    'an endless body': () => new ReadableStream({ pull: (stream) => stream.enqueue(new Uint8Array(65_536)) }),
  }),
)('a partner that sends %s does not hold up the others', async (_, bodyOf) => {
  const { world, nodes, addresses, rowCounts } = await startReplicas([many(1), many(2), []], (host) =>
    withHandler(
      host,
      (handler) => (request, remote) =>
        request.url.includes('10.0.0.1:6882/rows') ? new Response(bodyOf()) : handler(request, remote),
    ),
  );
  nodes[2]!.setPartners(addresses.slice(0, 1));
  await advance(world, 500);
  nodes[2]!.setPartners(addresses.slice(0, 2));
  await advance(world, 3_000);
  expect(rowCounts()[2]).toBe(2);
});
