import { runnerAbilities, tableKeys } from '@skep/contract';
import { ADMIN_TOKEN, createWorld, type World } from '@skep/control-api/testing';
import { describe, expect, it } from 'vitest';
import { metricsLine } from './metrics.ts';
import { runWatchdog, type WatchdogOptions } from './watchdog.ts';

const DAY = 86_400_000;

const withRing = { bootstrap: 3, peers: 1 };
const programs = { groups: { redis: { count: 2, command: 'redis-server' } } };

/** A serving cluster whose control API has been down for `silentMs`. */
async function clusterWithoutControlApi(silentMs: number, spec: object = withRing): Promise<World> {
  const world = await createWorld(1, { joinTimeoutMs: DAY });
  Object.assign(world.launcher, { abilities: runnerAbilities.aws });
  const client = world.client(ADMIN_TOKEN);
  await client.createCluster({ body: { name: 'bees', ...spec } });
  for (const { slot } of await client.listNodes({ params: { cluster: 'bees' } }))
    await (await world.agent(slot)).serve();
  const put = { atMs: world.host.clock.wallTime(), version: '1', health: world.api.countHealth() };
  await world.store.commit([{ key: tableKeys.heartbeat, expectedVersion: 0, put }]);
  await Promise.all([world.api.stop(), world.advance(silentMs)]);
  return world;
}

async function watch(world: World, options: Partial<WatchdogOptions> = {}) {
  const { clock } = world.host;
  let fallbacks = 0;
  let isDone = false;
  const answer = runWatchdog(
    {
      clock,
      store: world.store,
      async createFallback() {
        fallbacks += 1;
        await world.restart();
        return {
          client: world.client(ADMIN_TOKEN),
          start: async () => undefined,
          stop: () => world.api.stop(),
        };
      },
    },
    { forMs: 45_000, ...options },
  ).finally(() => {
    isDone = true;
  });
  while (!isDone) await world.advance(500);
  return { answer: await answer, fallbacks };
}

describe('the watchdog Lambda', () => {
  it('does nothing if the control API is running or has never started', async () => {
    expect(await watch(await clusterWithoutControlApi(30_000))).toMatchObject({
      answer: { acted: false, redeployments: [] },
      fallbacks: 0,
    });
    const never = await createWorld();
    expect(await watch(never)).toEqual({ answer: { acted: false, redeployments: [] }, fallbacks: 0 });
  });

  it('replaces dead machines while the control API is down and reports the redeployments', async () => {
    const world = await clusterWithoutControlApi(90_000);
    world.launcher.crash(world.launcher.living('bootstrap-2')!.machine, 'its instance i-2 is terminated');
    world.launcher.crash(world.launcher.living('peer-1')!.machine, 'its instance i-4 is terminated');
    const { answer, fallbacks } = await watch(world);
    expect(fallbacks).toBe(1);
    expect(answer).toMatchObject({ acted: true, redeployments: ['bees bootstrap-2@2', 'bees peer-1@2'] });
    expect(answer.controlApiSilentMs).toBeGreaterThanOrEqual(90_000);
    expect(world.launcher.living('bootstrap-2')?.config.generation).toBe(2);
    // Nodes cannot report to the watchdog Lambda, so it must not replace them for being silent.
    expect(world.launcher.living('bootstrap-1')?.config.generation).toBe(1);
    expect(world.launcher.maxAlive).toBe(1);
  });

  it('replaces only the dead machine in a cluster without a ring', async () => {
    const world = await clusterWithoutControlApi(90_000, programs);
    world.launcher.crash(world.launcher.living('redis-2')!.machine, 'its instance i-2 is terminated');
    await watch(world);
    const generations = ['redis-1', 'redis-2'].map((slot) => world.launcher.living(slot)?.config.generation);
    expect(generations).toEqual([1, 2]);
  });

  it('replaces nothing in a healthy cluster over several runs', async () => {
    const world = await clusterWithoutControlApi(90_000);
    for (let minute = 1; minute <= 3; minute++) {
      expect((await watch(world)).answer).toMatchObject({ acted: true, redeployments: [] });
    }
    expect([...world.launcher.machines.values()].filter(({ alive }) => alive)).toHaveLength(4);
  });

  it('stops as soon as the control API is back', async () => {
    const world = await clusterWithoutControlApi(90_000);
    const { clock } = world.host;
    const fromMs = clock.now();
    clock.setTimer(10_000, async () => {
      const { version } = (await world.store.get(tableKeys.heartbeat))!;
      const put = { atMs: clock.wallTime(), version: '1' };
      await world.store.commit([{ key: tableKeys.heartbeat, expectedVersion: version, put }]);
    });
    expect((await watch(world)).answer.acted).toBe(true);
    expect(clock.now() - fromMs).toBeLessThan(20_000);
  });

  it('does not heal an expired deployment', async () => {
    const { answer, fallbacks } = await watch(await clusterWithoutControlApi(90_000), {
      expiresAt: '2020-01-01T00:00:00Z',
    });
    expect(answer).toMatchObject({ acted: false, redeployments: [] });
    expect(fallbacks).toBe(0);
  });
});

describe('the metrics for CloudWatch', () => {
  const metricsOf = async ({ host, store }: World) =>
    JSON.parse(await metricsLine(host.clock, store, 'Bees'));

  it('expect no leader in a cluster without a ring', async () => {
    const metrics = await metricsOf(await clusterWithoutControlApi(1_000, programs));
    expect(metrics).toMatchObject({ ClustersWithoutLeader: 0, Nodes: 2 });
  });

  it('count nodes, and clusters whose lease has expired', async () => {
    const world = await clusterWithoutControlApi(1_000);
    const metrics = await metricsOf(world);
    expect(metrics).toMatchObject({
      Deployment: 'Bees',
      ControlApiDown: 0,
      ClustersWithoutLeader: 1,
      Nodes: 4,
      ServingNodes: 4,
    });
    expect(metrics._aws.CloudWatchMetrics).toMatchObject([
      { Namespace: 'Skep', Dimensions: [['Deployment']] },
    ]);
    const [{ value }] = (await world.store.list('name/')) as unknown as [{ value: { uid: string } }];
    const key = `cluster/${value.uid}/lease/one`;
    const put = { term: 1, untilMs: world.host.clock.wallTime() + 5_000 };
    await world.store.commit([{ key, expectedVersion: (await world.store.get(key))!.version, put }]);
    expect(await metricsOf(world)).toMatchObject({ ClustersWithoutLeader: 0 });
  });

  it('report a lost control API, but not the leases that it cannot renew', async () => {
    const metrics = await metricsOf(await clusterWithoutControlApi(90_000));
    expect(metrics).toMatchObject({ ControlApiDown: 1, ClustersWithoutLeader: 0 });
  });
});
