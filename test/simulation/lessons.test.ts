/** Checks the figures in the lessons' texts, and the results that their tasks promise. */
import type { ClusterEvent, ClusterView } from '@skep/contract';
import type { RecordedLookup } from '@skep/contract/cluster/lookups';
import { Playground } from '@skep/sim';
import { expect, test } from 'vitest';
import { chooseLookup, rowsAt, sentencesOf } from '../../dashboard/app/pictures/dht/model.ts';
import { checkStrategies, progressOf } from '../../playground/app/progress.ts';
import { scenarios, withStrategy } from '../../playground/app/scenarios.ts';

const mean = (values: readonly number[]) => values.reduce((sum, value) => sum + value) / values.length;

async function open(id: string, setup = scenarios[id]!.setup) {
  const playground = await Playground.open(setup, '1');
  const read = async (path: string) => (await playground.read(`/v1/clusters/hive${path}`)).json();
  const at = async (seconds: number): Promise<ClusterView> => {
    await playground.advanceTo(1_000 * seconds);
    return read('');
  };
  return {
    at,
    /** The time in seconds at which the page's curve reaches 100 %. */
    async doneAt(): Promise<number> {
      for (let seconds = Math.ceil(playground.nowMs / 1_000); seconds <= 120; seconds++) {
        const { nodes } = await at(seconds);
        checkStrategies(nodes);
        if (progressOf(setup, nodes) === 1) return seconds;
      }
      return Infinity;
    },
    /** Counts the peers at the lesson's opening, as its first sentence does. */
    async opening() {
      const shares = await this.sharesAt(scenarios[id]!.opening.seconds);
      const count = (isCounted: (share: number) => boolean) => shares.filter(isCounted).length;
      return { seeds: count((share) => share === 1), downloading: count((share) => share < 1) };
    },
    async uploadsAt(seconds: number): Promise<number[]> {
      const peers = (await at(seconds)).nodes.filter(({ role }) => role === 'peer');
      return peers.map(({ torrents: [held] }) => held?.uploadedBytes ?? 0);
    },
    /** The part of the file that each peer has. */
    sharesAt: async (seconds: number) =>
      (await at(seconds)).nodes
        .filter(({ role }) => role === 'peer')
        .map(({ torrents: [held] }) => (held ? held.haveBytes / held.lengthBytes : 0)),
    lookups: async () => (await (await playground.read('/lookups?after=0')).json()) as RecordedLookup[],
    inject: (fault: object) =>
      void playground.change({
        method: 'POST',
        path: '/v1/clusters/hive/faults',
        body: JSON.stringify(fault),
      }),
    async kindsUntil(seconds: number): Promise<string[]> {
      await at(seconds);
      const events: ClusterEvent[] = await read('/events?limit=1000');
      return events.map(({ kind }) => kind);
    },
  };
}

const leaderOf = ({ lease }: ClusterView) => lease.holder!.split('@')[0]!;
const followerOf = (view: ClusterView) => view.nodes.find(({ slot }) => slot !== leaderOf(view))!.slot;

test('18 copies take about a minute, and a downloader uploads more than half as much as the seed', async () => {
  const run = await open('spread');
  expect(await run.opening()).toEqual({ seeds: 1, downloading: 18 });
  const [, ...early] = await run.uploadsAt(0);
  expect(early.filter((bytes) => bytes > 0).length).toBeGreaterThan(2);
  const [seed, ...others] = await run.uploadsAt(40);
  expect(mean(others) / seed!).toBeGreaterThan(0.5);
  // The file appears after about 3 s.
  expect(Math.abs((await run.doneAt()) - 3 - 60)).toBeLessThan(6);
});

test('a slow seed slows the whole swarm down', async () => {
  const run = await open('spread');
  await run.at(20);
  run.inject({ kind: 'degrade', nodes: ['peer-1'], forMs: 30_000, delayMs: 200, upBytesPerSecond: 125_000 });
  const slowed = mean((await run.sharesAt(40)).slice(1));
  const undisturbed = mean((await (await open('spread')).sharesAt(40)).slice(1));
  expect(slowed / undisturbed).toBeLessThan(0.7);
});

test('in order, all peers have the same pieces, and rarest first takes less than half the time', async () => {
  const run = await open('rarest');
  expect(await run.opening()).toEqual({ seeds: 1, downloading: 10 });
  const shares = (await run.sharesAt(0)).slice(1);
  expect(Math.max(...shares) - Math.min(...shares)).toBeLessThan(0.1);
  const rarestFirst = await open('rarest', scenarios.rarest!.comparison!.setup);
  expect((await rarestFirst.doneAt()) / (await run.doneAt())).toBeCloseTo(0.4, 1);
});

test('without the seed, the downloads stop at less than half', async () => {
  const run = await open('rarest', scenarios.rarest!.comparison!.setup);
  await run.at(14);
  run.inject({ kind: 'crash', nodes: ['peer-1'] });
  const shares = (await run.sharesAt(40)).slice(1);
  expect(new Set(shares).size).toBe(1);
  expect(shares[0]).toBeGreaterThan(0.2);
  expect(shares[0]).toBeLessThan(0.5);
});

test('ten free riders upload nothing, and have a third when the others have two thirds', async () => {
  const run = await open('choking');
  expect(await run.opening()).toEqual({ seeds: 3, downloading: 32 });
  const uploads = await run.uploadsAt(120);
  expect(uploads.map((bytes) => bytes > 0)).toEqual([...Array(25).fill(true), ...Array(10).fill(false)]);
  const shares = await run.sharesAt(120);
  expect(mean(shares.slice(25))).toBeCloseTo(1 / 3, 1);
  expect(mean(shares.slice(3, 25))).toBeCloseTo(2 / 3, 1);
});

test('each edit of the strategy has the effect that the lesson promises', async () => {
  const { setup, code, tries, comparison } = scenarios.strategy!;
  const timeOf = async (source: string) => (await open('strategy', withStrategy(setup, source))).doneAt();
  const run = await open('strategy');
  expect(await run.opening()).toEqual({ seeds: 1, downloading: 10 });
  const random = code!.replace('WINDOW = 2', 'WINDOW = 48');
  const randomSeconds = await timeOf(random);
  expect(randomSeconds).toBeLessThan((await run.doneAt()) - 5);
  expect(await timeOf(random.replace(/if .*/, ''))).toBeGreaterThan(randomSeconds + 5);
  const answer = /return .*/.exec(tries.at(-1)![1])![0];
  const best = await timeOf(`export default () => ({ pickPiece(choice) { ${answer} } });`);
  expect(best - (await (await open('strategy', comparison!.setup)).doneAt())).toBeLessThan(6);
});

test.each(['silence', 'election', 'search'])(
  '%s opens with a leader, and with all nodes serving',
  async (id) => {
    const { nodes, lease } = await (await open(id)).at(scenarios[id]!.opening.seconds);
    expect(new Set(nodes.map(({ state }) => state))).toEqual(new Set(['serving']));
    expect(lease.holder).toBeDefined();
  },
);

test('a pause of 4 s causes only a suspicion, and one of 15 s a replacement', async () => {
  const run = await open('silence');
  const nodes = [followerOf(await run.at(6))];
  run.inject({ kind: 'pause', nodes, forMs: 4_000 });
  const kinds = await run.kindsUntil(20);
  expect(kinds).toContain('member-suspected');
  expect(kinds).not.toContain('redeployment-accepted');
  run.inject({ kind: 'pause', nodes, forMs: 15_000 });
  expect(await run.kindsUntil(40)).toContain('redeployment-complete');
});

test('a leader that is cut off loses its lease to another node', async () => {
  const run = await open('election');
  const leader = leaderOf(await run.at(6));
  run.inject({ kind: 'partition', nodes: [leader], way: 'both', forMs: 15_000 });
  expect(leaderOf(await run.at(8))).toBe(leader);
  expect(leaderOf(await run.at(18))).not.toBe(leader);
});

test('the ring notices a crash in less than a second', async () => {
  const run = await open('silence');
  run.inject({ kind: 'crash', nodes: [followerOf(await run.at(6))] });
  expect(await run.kindsUntil(7)).toContain('member-dead');
});

test('with reputation, the honest peers finish in less than a minute, about twice as fast', async () => {
  const run = await open('sybils');
  expect(await run.opening()).toEqual({ seeds: 3, downloading: 13 });
  const defended = await (await open('sybils', scenarios.sybils!.comparison!.setup)).doneAt();
  expect(defended).toBeLessThan(60);
  expect(defended / (await run.doneAt())).toBeCloseTo(0.5, 1);
});

test('a lookup closes in on the key in 2 hops, and 8 fakes hide the seed', async () => {
  const { setup, opening, comparison } = scenarios.lookup!;
  async function outcomeOf(each: typeof setup) {
    const run = await open('lookup', each);
    await run.at(opening.seconds);
    const shown = chooseLookup(await run.lookups(), Infinity, opening)!;
    const share = (await run.sharesAt(comparison!.seconds))[13];
    const searches = (await run.lookups()).filter(
      ({ slot, isAnnounce }) => slot === 'peer-14' && !isAnnounce,
    );
    return { shown, share, searches };
  }
  const honest = await outcomeOf(setup);
  expect(sentencesOf(honest.shown, Infinity).join()).toMatch(/^peer-14 found \d peers? in 2 hops/);
  const bits = rowsAt(honest.shown, Infinity).map((row) => row.bits);
  expect(bits).toEqual(bits.toSorted((a, b) => a - b));
  expect(honest.share).toBe(1);

  const { shown, share, searches } = await outcomeOf(comparison!.setup);
  expect(sentencesOf(shown, Infinity).join()).toMatch(/^peer-14 found no peer in 3 hops.*All 8 nodes/);
  expect(searches.length).toBeGreaterThan(3);
  for (const { asked } of searches)
    expect(asked.filter(({ isNearest, slot }) => isNearest && slot)).toEqual([]);
  expect([share, ...searches.map(({ peers }) => peers)].filter(Boolean)).toEqual([]);
});

test('the control API replaces a ring that has lost its majority', async () => {
  const run = await open('large');
  await run.at(5);
  run.inject({ kind: 'crash', nodes: ['bootstrap-1', 'bootstrap-2', 'bootstrap-3'] });
  const ring = (await run.at(30)).nodes.slice(0, 3);
  expect(ring).toMatchObject(Array(3).fill({ generation: 2, state: 'serving' }));
});
