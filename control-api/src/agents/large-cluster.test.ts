import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { Pacer } from '../basics/pacer.ts';
import { ADMIN_TOKEN, createWorld, type FakeAgent, type World } from '../testing/world.ts';

const INTERVAL_MS = 2_000;
const params = { cluster: 'hive' };
let world: World;
let leader: FakeAgent;

beforeEach(async () => {
  world = await createWorld();
  await world.client(ADMIN_TOKEN).createCluster({ body: { name: 'hive', bootstrap: 1, peers: 599 } });
  leader = await serve('bootstrap-1');
}, 60_000);

const serve = async (slot: string) => (await world.agent(slot)).serve();

/** Starts a long poll, and returns an object that gets its result. */
function poll(agent: FakeAgent) {
  const result: { atMs?: number; kinds?: string[] } = {};
  void agent.report('serving', { waitMs: INTERVAL_MS }).then(({ commands = [] }) => {
    Object.assign(result, { atMs: world.host.clock.now(), kinds: commands.map(({ kind }) => kind) });
  });
  return result;
}

it('gives only the peers a longer interval, and more time until they count as silent', async () => {
  const peer = await serve('peer-1');
  expect((await peer.report()).reportIntervalMs).toBe(INTERVAL_MS);
  expect((await leader.report()).reportIntervalMs).toBeUndefined();
  await world.advance(2_500);
  expect(await world.node('hive', 'peer-1')).toMatchObject({ reportIntervalMs: INTERVAL_MS });
  expect((await world.nodes('hive')).filter(({ silent }) => silent)).toMatchObject([{ slot: 'bootstrap-1' }]);
});

it('tells the ring about a silent peer after the grace period, one interval and a margin', async () => {
  await serve('peer-1');
  const startMs = world.host.clock.now();
  const isListed = async () =>
    (await leader.report()).commands?.some((command) => command.kind === 'apply-deaths' && command.silent);
  while (!(await isListed()) && world.host.clock.now() < startMs + 30_000) await world.advance(250);
  expect(world.host.clock.now() - startMs).toBeGreaterThan(9_000);
  expect(world.host.clock.now() - startMs).toBeLessThanOrEqual(9_500);
});

it('gives the peers time for their slow retries after a restart', async () => {
  await serve('peer-1');
  await world.restart();
  const startMs = world.host.clock.now();
  const isListed = async () =>
    (await leader.report()).commands?.some((command) => command.kind === 'apply-deaths' && command.silent);
  while (!(await isListed()) && world.host.clock.now() < startMs + 30_000) await world.advance(250);
  expect(world.host.clock.now() - startMs).toBeGreaterThan(9_000 + 5 * INTERVAL_MS);
  expect(world.host.clock.now() - startMs).toBeLessThanOrEqual(9_500 + 5 * INTERVAL_MS);
});

it('spreads the reports of peers that start together over the interval', async () => {
  const peers = [await serve('peer-1'), await serve('peer-301')];
  const [one, other] = peers.map(poll);
  await world.advance(INTERVAL_MS + 10);
  expect(Math.abs(one!.atMs! - other!.atMs!)).toBeCloseTo(INTERVAL_MS / 2, -1);
});

it('sends a fault to waiting peers at once, but not to all in the same moment', {
  tags: ['slow'],
}, async () => {
  const peers: FakeAgent[] = [];
  for (let ordinal = 1; ordinal <= 150; ordinal++) peers.push(await serve(`peer-${ordinal}`));
  // These peers' long polls end in one quarter of the interval. Wait until that has passed.
  const probe = poll(peers[0]!);
  await world.until(() => probe.atMs !== undefined);
  await world.advance(100);
  const polls = peers.map(poll);
  await world.advance(100);
  const nodes = peers.map(({ id }) => id.slot);
  await world
    .client(ADMIN_TOKEN)
    .injectFault({ params, body: { kind: 'clock', nodes, skewMs: 1, forMs: 9_000 } });
  await world.advance(20);
  expect(polls.filter(({ kinds }) => kinds?.includes('set-conditions'))).toHaveLength(peers.length);
  expect(new Set(polls.map(({ atMs }) => atMs)).size).toBeGreaterThan(1);
});

it('shows an overload, tells the peers about it, and does not call them silent because of it', async () => {
  const peer = await serve('peer-1');
  const delay = vi.spyOn(Pacer.prototype, 'delayMs', 'get').mockReturnValue(20_000);
  onTestFinished(() => delay.mockRestore());
  expect([(await peer.report()).delayMs, (await leader.report()).delayMs]).toEqual([20_000, undefined]);
  const admin = world.client(ADMIN_TOKEN);
  expect(await admin.getCluster({ params })).toMatchObject({ reportDelayMs: 20_000 });
  const startMs = world.host.clock.now();
  let metrics = '';
  void admin.getMetrics({ query: {} }).then(async (response) => {
    metrics = await response.text();
  });
  await world.until(() => metrics !== '');
  expect(metrics).toContain('skep_report_delay_seconds{cluster="hive"} 20');
  const isListed = async () =>
    (await leader.report()).commands?.some((command) => command.kind === 'apply-deaths' && command.silent);
  while (!(await isListed()) && world.host.clock.now() < startMs + 60_000) await world.advance(250);
  expect(world.host.clock.now() - startMs).toBeGreaterThan(9_000 + 20_000);
  expect(world.host.clock.now() - startMs).toBeLessThanOrEqual(9_500 + 20_000);
});
