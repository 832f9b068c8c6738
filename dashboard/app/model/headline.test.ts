/** Feeds the page's model with the journals of simulated clusters, and reads what the page would say. */
import type { Fault } from '@skep/contract';
import { simulate } from '@skep/sim';
import { expect, it } from 'vitest';
import { headlineOf } from './headline.ts';
import { momentOf } from './moment.ts';
import { Recording } from './recording.ts';

/** Injects a fault, and lists each headline of the next 30 s once. Nodes are named by their part in the story. */
async function watch(faultFor: (leader: string, follower: string) => Fault) {
  const world = await simulate({
    seed: 1,
    cluster: { bootstrap: 3, peers: 2, graceMs: 4_000, reportIntervalMs: 1_000, network: { latencyMs: 5 } },
  });
  const { client, spec } = world.cluster;
  const params = { cluster: spec.name };
  const run = <T>(call: Promise<T>) => world.cluster.world.complete(call);
  await world.pass(3_000);
  const leader = (await run(client.getLease({ params }))).holder!.split('@')[0]!;
  const follower = leader === 'bootstrap-1' ? 'bootstrap-2' : 'bootstrap-1';
  // The simulator's invariants do not see the faults that go through the API.
  world.cluster.impairments.begin(follower);
  const { injectedAtMs } = await run(client.injectFault({ params, body: faultFor(leader, follower) }));
  await world.pass(30_000);
  const recording = new Recording({ name: spec.name, startMs: 0, endMs: injectedAtMs + 30_000 });
  for (const event of await run(client.listEvents({ params, query: { limit: 1_000 } })))
    recording.addEvent({ ...event, atMs: event.happenedAtMs ?? event.atMs });
  const headlines = new Set<string>();
  for (let timeMs = injectedAtMs; timeMs < recording.endMs; timeMs += 10) {
    const [headline] = headlineOf(momentOf(recording, timeMs, recording.endMs));
    headlines.add(
      headline
        .replaceAll(leader, 'OLD')
        .replace(/bootstrap-\d leads/, 'NEW leads')
        .replace(follower, 'FOLLOWER')
        .replace(/[\d.]+\sm?s/, 'TIME'),
    );
  }
  return { headlines: [...headlines], healings: recording.story.healings };
}

it('tells how a killed leader is replaced', { tags: ['slow'] }, async () => {
  const { headlines, healings } = await watch((leader) => ({ kind: 'crash', nodes: [leader] }));
  expect(headlines).toEqual([
    'The leader was killed, and no other node knows it yet.',
    'The leader was killed. The others elect a new one.',
    'The leader was killed. NEW leads now.',
    'The leader was killed, and the ring is whole again.',
    'All 5 nodes are well. NEW leads.',
  ]);
  expect(healings.map(({ steps }) => Object.keys(steps))).toEqual([
    ['noticed', 'elected', 'decided', 'gone', 'launched', 'joined', 'serving'],
  ]);
});

it('tells how a long cut becomes a replacement', { tags: ['slow'] }, async () => {
  const { headlines } = await watch((_, follower) => ({
    kind: 'partition',
    nodes: [follower],
    way: 'both',
    forMs: 12_000,
  }));
  expect(headlines.slice(0, 3)).toEqual([
    'FOLLOWER is cut off.',
    'FOLLOWER is silent. The others wait.',
    'FOLLOWER was cut off.',
  ]);
  expect(headlines.slice(-2)).toEqual([
    'FOLLOWER is back, TIME after it was cut off.',
    'All 5 nodes are well. OLD leads.',
  ]);
});

it('does not believe the suspicions of a node that was cut off', { tags: ['slow'] }, async () => {
  const { headlines, healings } = await watch((_, follower) => ({
    kind: 'partition',
    nodes: [follower],
    way: 'both',
    forMs: 3_000,
  }));
  expect(headlines).toEqual([
    'FOLLOWER is cut off.',
    'FOLLOWER is silent. The others wait.',
    'All 5 nodes are well. OLD leads.',
  ]);
  expect(healings).toEqual([]);
});

it('counts the nodes that are cut off together', { tags: ['slow'] }, async () => {
  const nodes = ['peer-1', 'peer-2'];
  const { headlines } = await watch(() => ({ kind: 'partition', nodes, way: 'both', forMs: 1_000 }));
  expect(headlines[0]).toBe('2 nodes are cut off.');
});

it('does not call the replacement of a paused node paused', { tags: ['slow'] }, async () => {
  const { headlines } = await watch((_, follower) => ({ kind: 'pause', nodes: [follower], forMs: 60_000 }));
  expect(headlines.slice(-2)).toEqual([
    'FOLLOWER is back, TIME after it was paused.',
    'All 5 nodes are well. OLD leads.',
  ]);
});

it('says that a ring without a majority cannot elect, and that it recovers', { tags: ['slow'] }, async () => {
  const { headlines } = await watch((leader, follower) => ({ kind: 'crash', nodes: [leader, follower] }));
  expect(headlines).toContain('The leader was killed. Too few are left to elect a new one.');
  expect(headlines.at(-1)).toMatch(/^All 5 nodes are well/);
});
