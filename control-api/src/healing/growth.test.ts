/** New slots must not take the room in a quota that a replacement needs. */
import type { RunSettings } from '@skep/contract';
import { beforeEach, expect, it, vi } from 'vitest';
import { ADMIN_TOKEN, createWorld, type World } from '../testing/world.ts';

const params = { cluster: 'bees' };
const refused = { state: 'failed', held: true, reason: 'The quota is full.' };
let world: World;
const admin = () => world.client(ADMIN_TOKEN);
const redeploy = (slot: string) => admin().redeployNode({ params: { ...params, slot } });
const crash = (slot: string) => world.launcher.crash(world.launcher.living(slot)!.machine);
const addPeer = () => admin().addNode({ params, body: {} });
const addCluster = () => admin().createCluster({ body: { name: 'wasps', bootstrap: 1, peers: 0 } });
const growths = [
  ['bees', 'peer-2', addPeer],
  ['wasps', 'bootstrap-1', addCluster],
] as const;

async function fillQuota({ hasQuota = true, run }: { hasQuota?: boolean; run?: RunSettings } = {}) {
  Object.assign(world.launcher, { quota: 2, abilities: { hasQuota } });
  const body = { name: 'bees', bootstrap: 1, peers: 1, watchdogMs: 600_000, run };
  await admin().createCluster({ body, query: { owner: run && 'run' } });
  for (const slot of ['bootstrap-1', 'peer-1']) await (await world.agent(slot)).serve();
}

beforeEach(async () => {
  world = await createWorld();
});

it.each(growths)(
  'does not retry a refused new slot in %s, and keeps the reason',
  async (cluster, slot, grow) => {
    await fillQuota();
    const launch = vi.spyOn(world.launcher, 'launch');
    await grow();
    await world.advance(20_000);
    await world.restart();
    await world.advance(20_000);
    expect(launch).toHaveBeenCalledTimes(1);
    expect(await world.node(cluster, slot)).toMatchObject(refused);
    const events = await admin().listEvents({ params: { cluster }, query: {} });
    expect(events.find(({ kind }) => kind === 'node-launch-failed')?.data).toMatchObject({ isRefused: true });
    await admin().deleteCluster({ params: { cluster } });
    await world.until(() => world.launcher.forgotten.length > 0);
  },
);

it.each(growths)('keeps the room of a dead node from a new slot in %s', async (cluster, slot, grow) => {
  await fillQuota();
  crash('peer-1');
  await grow();
  await world.advance(2_000);
  world.launcher.failures = 1;
  await redeploy('peer-1');
  await world.advance(5_000);
  expect(world.launcher.living('peer-1')?.machine.generation).toBe(2);
  expect(await world.node(cluster, slot)).toMatchObject(refused);
});

it('tries a refused slot once for each request of an operator', async () => {
  await fillQuota();
  await addPeer();
  await world.advance(1_000);
  await redeploy('peer-2');
  await world.advance(1_000);
  expect(await world.node('bees', 'peer-2')).toMatchObject({ ...refused, generation: 2 });
  expect(await admin().listRedeployments({ params })).toMatchObject([{ state: 'cancelled' }]);
  world.launcher.quota = 3;
  await redeploy('peer-2');
  await (await world.agent('peer-2')).serve();
  expect(await world.node('bees', 'peer-2')).toMatchObject({ state: 'serving' });
});

it('keeps retrying a refused replacement', async () => {
  await fillQuota();
  world.launcher.quota = 1;
  await redeploy('peer-1');
  await world.advance(20_000);
  world.launcher.quota = 2;
  await world.advance(15_000);
  expect(world.launcher.living('peer-1')?.machine.generation).toBe(2);
});

it.each([
  [{}, 300],
  [{ hasQuota: false }, 0],
  [{ run: {} }, 0],
  [{ run: { isKept: true as const } }, 0],
])('with %j, a replacement that hangs delays growth by %d s', async (options, seconds) => {
  await fillQuota(options);
  world.launcher.quota = 3;
  vi.spyOn(world.launcher, 'stop').mockReturnValue(new Promise(() => {}));
  await redeploy('peer-1');
  const startMs = world.host.clock.now();
  await addPeer();
  while (!world.launcher.living('peer-2')) await world.advance(500);
  expect((world.host.clock.now() - startMs) / 1_000).toBeCloseTo(seconds, -1);
});
