import type { Fault } from '@skep/contract';
import { storyOf } from '@skep/contract/events/story';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type * as z from 'zod';
import { StoreError } from '../ports/store.ts';
import { ADMIN_TOKEN, createWorld, VIEWER_TOKEN, type World } from '../testing/world.ts';

const params = { cluster: 'bees' };
const slots = ['bootstrap-1', 'peer-1', 'peer-2'];

let world: World;
beforeEach(async () => {
  world = await createWorld();
});
afterEach(async () => {
  await Promise.all([world.api.stop(), world.advance(2_000)]);
});

async function createServing(overrides: object = {}) {
  const body = { name: 'bees', bootstrap: 1, peers: 2, heal: [], ...overrides };
  await world.client(ADMIN_TOKEN).createCluster({ body });
  const agents = await Promise.all(slots.map(async (slot) => (await world.agent(slot)).serve()));
  return { bootstrap: agents[0]!, peer: agents[1]!, other: agents[2]! };
}

type Injection = z.input<typeof Fault>;
const inject = (body: Injection) => world.client(ADMIN_TOKEN).injectFault({ params, body });
const states = async () =>
  (await world.client(VIEWER_TOKEN).listFaults({ params })).map(({ id, state }) => `${id} ${state}`);
const partition: Injection = {
  kind: 'partition',
  nodes: ['peer-1'],
  from: ['peer-2'],
  way: 'both',
  forMs: 3_000,
};

describe('faults', () => {
  it('take one name instead of a list', async () => {
    await createServing();
    const { fault } = await inject({ ...partition, nodes: 'peer-1', from: 'peer-2' });
    expect(fault).toEqual(partition);
  });

  it('name all their nodes in the journal, from which the dashboard and the report draw them', async () => {
    await createServing({ peers: 60 });
    const nodes = Array.from({ length: 50 }, (_, at) => `peer-${at + 3}`);
    await inject({ ...partition, nodes });
    const events = await world.client(VIEWER_TOKEN).listEvents({ params });
    expect(storyOf(events).faults[0]!.slots).toEqual(nodes);
  });

  it('can be injected and cancelled by admins, and appear in the fault list and the journal', async () => {
    await createServing();
    const body = JSON.stringify(partition);
    const path = '/v1/clusters/bees/faults';
    expect((await world.request('POST', path, { token: VIEWER_TOKEN, body })).status).toBe(403);
    const response = await world.request('POST', path, { token: ADMIN_TOKEN, body });
    expect(response.status).toBe(201);
    const first = (await response.json()) as { injectedAtMs: number };
    expect(first).toEqual({
      id: '1',
      fault: partition,
      state: 'active',
      injectedAtMs: expect.any(Number),
      untilMs: first.injectedAtMs + 3_000,
    });
    await inject({ kind: 'pause', nodes: ['peer-2'], forMs: 60_000 });
    expect(await states()).toEqual(['2 active', '1 active']);
    await world.advance(1_000);
    const fault = { cluster: 'bees', fault: '2' };
    const cancelled = await world.client(ADMIN_TOKEN).cancelFault({ params: fault });
    expect(cancelled).toMatchObject({ state: 'cancelled' });
    expect(cancelled).not.toHaveProperty('machines');
    expect(await world.client(ADMIN_TOKEN).cancelFault({ params: fault })).toEqual(cancelled);
    expect((await world.request('DELETE', `${path}/9`, { token: ADMIN_TOKEN })).status).toBe(404);
    await world.advance(2_001);
    expect(await states()).toEqual(['2 cancelled', '1 over']);
    const events = await world.client(VIEWER_TOKEN).listEvents({ params });
    expect(
      events.filter(({ kind }) => kind.startsWith('fault-')).map(({ kind, data }) => [kind, data]),
    ).toEqual([
      ['fault-injected', { fault: '1', kind: 'partition', nodes: 'peer-1', forMs: 3_000 }],
      ['fault-injected', { fault: '2', kind: 'pause', nodes: 'peer-2', forMs: 60_000 }],
      ['fault-ended', { fault: '2', kind: 'pause', cancelled: true }],
      ['fault-ended', { fault: '1', kind: 'partition', cancelled: false }],
    ]);
    const lamports = events.map(({ lamport }) => lamport);
    expect(lamports).toEqual(lamports.toSorted((one, other) => one - other));
  });

  it.each([
    ['an unknown kind', { kind: 'flood', nodes: ['peer-1'] }],
    ['no nodes', { kind: 'crash', nodes: [] }],
    ['no duration', { kind: 'pause', nodes: ['peer-1'] }],
    ['a degradation that sets no conditions', { kind: 'degrade', nodes: ['peer-1'], forMs: 5 }],
    ['a network field in a disk fault', { kind: 'disk', nodes: ['peer-1'], forMs: 5, lossRate: 1 }],
    ['a loss rate above 1', { kind: 'degrade', nodes: ['peer-1'], forMs: 5, lossRate: 1.5 }],
  ])('are rejected with %s', async (_, fault) => {
    await createServing();
    const body = JSON.stringify(fault);
    const response = await world.request('POST', '/v1/clusters/bees/faults', { token: ADMIN_TOKEN, body });
    expect(response.status).toBe(400);
    expect(await response.json()).toMatchObject({ code: 'bad-request' });
  });

  it('that shape traffic need no network in the cluster spec', async () => {
    await createServing({});
    expect(await inject(partition)).toMatchObject({ state: 'active' });
  });
});

describe('a control API', () => {
  it('rejects faults that name it while its address is unknown', async () => {
    world = await createWorld(1, { baseUrl: () => 'http://nowhere.invalid' });
    await createServing();
    expect(world.errors.join()).toContain('faults cannot name the control API');
    await expect(inject({ ...partition, from: ['control-api'] })).rejects.toMatchObject({
      problem: { code: 'fault-not-possible' },
    });
    expect(await inject({ ...partition, from: undefined })).toMatchObject({ state: 'active' });
  });
});

describe('network conditions', () => {
  it('reach a waiting agent as soon as a fault starts or expires', async () => {
    const { peer, other, bootstrap } = await createServing();
    await Promise.all([peer.report(), other.report(), bootstrap.report()]);
    const address = (agent: typeof peer) => agent.launched.config.listen.host;
    const held = peer.report('serving', { waitMs: 60_000 });
    await inject(partition);
    await world.advance(10);
    const commands = (await held).commands!;
    expect(commands.find(({ kind }) => kind === 'set-conditions')).toEqual({
      kind: 'set-conditions',
      base: {},
      faults: [
        {
          id: '1',
          conditions: { paths: [{ with: [address(other)], cut: 'both' }] },
          forMs: 3_000,
          ageMs: expect.any(Number),
        },
      ],
    });
    expect((await other.report()).commands!.map(({ kind }) => kind)).toContain('set-conditions');
    expect((await bootstrap.report()).commands).toBeUndefined();
    const after = peer.report('serving', { waitMs: 60_000 });
    await world.advance(3_000);
    expect((await after).commands!.map(({ kind }) => kind)).not.toContain('set-conditions');
  });

  it('apply the round-trip delay to the address of the control API', async () => {
    const { peer } = await createServing({ network: { latencyMs: 20 } });
    const { commands } = await (async () => {
      peer.revision = '';
      return peer.report();
    })();
    const conditionsCommand = commands!.find((command) => command.kind === 'set-conditions')!;
    expect(conditionsCommand.base.paths).toContainEqual({ with: ['10.9.9.9'], delayMs: 40 });
    expect(conditionsCommand.base.paths).toContainEqual({ with: 'any', delayMs: 20 });
  });
});

it('accepts faults that name the control API once its host name resolves', async () => {
  const named = await createWorld(1, { baseUrl: () => 'https://control-api.internal:7700' });
  await named.client(ADMIN_TOKEN).createCluster({ body: { name: 'bees', network: {} } });
  const body: Injection = { kind: 'partition', nodes: ['control-api'], way: 'both', forMs: 100 };
  const cut = () => named.client(ADMIN_TOKEN).injectFault({ params, body });
  await expect(cut()).rejects.toMatchObject({ problem: { code: 'fault-not-possible' } });
  Object.assign(named.host, { net: { resolve: async () => ['10.64.16.9'] } });
  await named.advance(5_000);
  expect(await cut()).toMatchObject({ state: 'active' });
  expect(named.errors.filter((error) => error.includes('until its address is known'))).toHaveLength(1);
  await Promise.all([named.api.stop(), named.advance(2_000)]);
});

describe('machines', () => {
  it('are marked dead after a crash fault', async () => {
    await createServing();
    await inject({ kind: 'crash', nodes: ['peer-1', 'peer-2'] });
    await world.until(async () => (await world.node('bees', 'peer-2')).state === 'dead');
    expect((await world.node('bees', 'peer-1')).state).toBe('dead');
    expect(await states()).toEqual(['1 over']);
  });

  it('resume on time if the control API restarts during a pause', async () => {
    await createServing({});
    await inject({ kind: 'pause', nodes: ['peer-1'], forMs: 10_000 });
    await world.until(() => world.launcher.paused().length > 0);
    expect(world.launcher.paused()).toEqual(['peer-1']);
    await world.restart(2_000);
    expect(world.launcher.paused()).toEqual(['peer-1']);
    await world.advance(9_000);
    expect(world.launcher.paused()).toEqual([]);
    expect(await states()).toEqual(['1 over']);
  });

  it('resume immediately if the pause expired while the control API was down', async () => {
    await createServing({});
    await inject({ kind: 'pause', nodes: ['peer-1'], forMs: 3_000 });
    await world.until(() => world.launcher.paused().length > 0);
    await world.restart(20_000);
    await world.advance(100);
    expect(world.launcher.paused()).toEqual([]);
  });

  it('resume after a store failure delays the end of the pause', async () => {
    await createServing({});
    await inject({ kind: 'pause', nodes: ['peer-1'], forMs: 1_120 });
    await world.until(() => world.launcher.paused().length > 0);
    const commit = world.store.commit.bind(world.store);
    world.store.commit = async () => {
      throw new StoreError('full');
    };
    // Each failed write makes the next transaction reload the rows.
    for (let step = 0; step < 100; step++) {
      await inject({ kind: 'pause', nodes: ['peer-2'], forMs: 1_000 }).catch(() => undefined);
      await world.advance(50);
    }
    expect(world.errors.filter((error) => error.includes('expire a fault')).length).toBeLessThan(20);
    expect(world.launcher.paused()).toEqual(['peer-1']);
    expect(world.errors.join()).toContain('could not apply or expire a fault');
    world.store.commit = commit;
    await world.advance(1_000);
    expect(world.launcher.paused()).toEqual([]);
  });

  it('are replaced immediately by a restart fault, with an empty disk if requested', async () => {
    const { peer, other } = await createServing();
    await inject({ kind: 'restart', nodes: ['peer-1'], disk: 'lose' });
    await inject({ kind: 'restart', nodes: ['peer-2'], disk: 'keep' });
    await world.until(() => world.launcher.living('peer-1')?.machine.generation === 2);
    await world.until(() => world.launcher.living('peer-2')?.machine.generation === 2);
    expect(world.launcher.living('peer-1')!.emptyDisk).toBe(true);
    expect(world.launcher.living('peer-2')!.emptyDisk).toBeUndefined();
    expect(world.launcher.maxAlive).toBe(1);
    for (const over of [peer, other]) {
      await expect(over.report()).rejects.toMatchObject({ problem: { code: 'generation-over' } });
    }
    const next = await (await world.agent('peer-1')).serve();
    expect(next.id).toEqual({ slot: 'peer-1', generation: 2 });
    const [redeployment] = await world.client(VIEWER_TOKEN).listRedeployments({ params });
    expect(redeployment).toMatchObject({ reason: 'restarted' });
  });
});
