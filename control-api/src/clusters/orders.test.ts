import { ClusterSpec, Order, type SelfTestCheck, tableKeys } from '@skep/contract';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { commitLimits, type Json } from '../ports/store.ts';
import { crashAtCommit } from '../testing/dying-store.ts';
import { ADMIN_TOKEN, createWorld, type World } from '../testing/world.ts';
import { Orders } from './orders.ts';

const spec = ClusterSpec.parse({ name: 'bees', bootstrap: 1, peers: 1 });
const create = { kind: 'apply-spec', spec } as const;
const test = { kind: 'run-tests', cluster: 'bees' } as const;

let world: World;
let orders: Orders;
let errors: string[];
beforeEach(async () => {
  world = await createWorld();
  errors = [];
  orders = startOrders();
});
afterEach(async () => {
  orders.stop();
  await Promise.all([world.api.stop(), world.advance(2_000)]);
});

function startOrders(): Orders {
  const started = new Orders(
    {
      clock: world.host.clock,
      store: world.store,
      client: world.client(ADMIN_TOKEN),
    },
    { onError: (message) => errors.push(message) },
  );
  started.start();
  return started;
}

async function submit(id: string, ask: Order['ask'], askedAtMs = world.host.clock.wallTime()): Promise<void> {
  const put = { ask, askedAtMs, state: 'asked' } as unknown as Json;
  await world.store.commit([{ key: tableKeys.order(id), expectedVersion: 0, put }]);
}

async function readOrder(id: string): Promise<Order | undefined> {
  const row = await world.store.get(tableKeys.order(id));
  return row && Order.parse(row.value);
}

async function outcome(id: string): Promise<Order> {
  await world.until(async () => ['done', 'failed'].includes((await readOrder(id))!.state));
  return (await readOrder(id))!;
}

const uids = async () => (await world.client(ADMIN_TOKEN).listClusters({})).map(({ uid }) => uid);

describe('an order to create a cluster', () => {
  it('creates the cluster and returns its uid', async () => {
    await submit('a', create);
    expect(await outcome('a')).toMatchObject({ state: 'done', clusterUid: expect.any(String) });
    expect(await uids()).toEqual([(await readOrder('a'))!.clusterUid]);
  });

  it('succeeds if an identical cluster exists, and fails if its spec differs', async () => {
    await submit('a', create);
    const { clusterUid } = await outcome('a');
    await submit('b', create);
    expect(await outcome('b')).toMatchObject({ state: 'done', clusterUid });
    await submit('c', { ...create, spec: { ...spec, graceMs: 9_000 } });
    expect(await outcome('c')).toMatchObject({
      state: 'failed',
      message: expect.stringMatching(/cannot change grace .*another name/),
    });
    expect(await uids()).toEqual([clusterUid]);
  });

  it('gets a new cluster after a teardown of the old one, and leaves other clusters alone', async () => {
    const other = await world.client(ADMIN_TOKEN).createCluster({ body: { ...spec, name: 'wasps' } });
    await submit('a', create);
    const { clusterUid: old } = await outcome('a');
    await world.store.commit([{ key: tableKeys.closed(old), expectedVersion: 0, put: { closed: true } }]);
    await submit('b', create);
    const { clusterUid } = await outcome('b');
    expect(clusterUid).not.toBe(old);
    expect(await uids()).toEqual([other.uid, clusterUid]);
  });

  it('resizes an existing cluster', async () => {
    await submit('a', create);
    const { clusterUid } = await outcome('a');
    const slots = async () => {
      const nodes = await world.client(ADMIN_TOKEN).listNodes({ params: { cluster: 'bees' } });
      return nodes.filter(({ moving }) => moving !== 'leaving').map(({ slot }) => slot);
    };
    for (const [id, peers, expected] of [
      ['b', 3, ['bootstrap-1', 'peer-1', 'peer-2', 'peer-3']],
      ['c', 1, ['bootstrap-1', 'peer-1']],
    ] as const) {
      await submit(id, { ...create, spec: { ...spec, peers } });
      expect(await outcome(id)).toMatchObject({ state: 'done', clusterUid });
      await world.advance(1_000);
      expect(await slots()).toEqual(expected);
    }
  });

  it('keeps the nodes that an operator has added', async () => {
    await submit('a', create);
    await outcome('a');
    await world.client(ADMIN_TOKEN).addNode({ params: { cluster: 'bees' }, body: { group: 'index' } });
    await submit('b', create);
    await outcome('b');
    await world.advance(1_000);
    expect(await world.node('bees', 'index-1')).toMatchObject({ state: 'launching' });
  });

  // The three commits claim the order, create the cluster and store the result.
  it.each(
    [1, 2, 3].flatMap((at) => [
      [at, false],
      [at, true],
    ]) as [number, boolean][],
  )('creates one cluster despite a crash at commit %i (committed: %s)', async (at, made) => {
    const counts = (writes: readonly { key: string }[]) =>
      writes.some(({ key }) => /^(order|name)\//.test(key));
    await submit('a', create);
    const death = crashAtCommit(world.store, { at, counts, made });
    await world.until(() => death.dead());
    orders.stop();
    death.revive();
    await world.restart();
    orders = startOrders();
    const { state, clusterUid } = await outcome('a');
    expect(state).toBe('done');
    expect(await uids()).toEqual([clusterUid]);
  });

  it('creates one cluster when two control APIs poll for it', async () => {
    const other = startOrders();
    await submit('a', create);
    const { clusterUid } = await outcome('a');
    await world.advance(5_000);
    expect(await uids()).toEqual([clusterUid]);
    other.stop();
  });

  it('is retried after a store failure, dropped if it is expired, and left alone if it is unreadable', async () => {
    const commit = world.store.commit.bind(world.store);
    await submit('a', create);
    await submit('b', create, world.host.clock.wallTime() - 3_600_000);
    await world.store.commit([{ key: tableKeys.order('c'), expectedVersion: 0, put: 'nonsense' }]);
    world.store.commit = async () => {
      throw new Error('full');
    };
    await world.advance(5_000);
    world.store.commit = commit;
    expect((await outcome('a')).state).toBe('done');
    expect(await readOrder('b')).toBeUndefined();
    expect(await world.store.get(tableKeys.order('c'))).toMatchObject({ version: 1 });
    expect(errors.filter((error) => error.includes('order/c is damaged'))).toHaveLength(1);
    expect(errors.join()).toContain('order/a failed, retrying');
    expect(errors.join()).toContain('dropping order/b');
  });
});

describe('an order to run the tests', () => {
  const check: SelfTestCheck = {
    name: 'clock',
    outcome: 'passed',
    detail: 'The clock is correct.',
    tookMs: 3,
  };

  it('returns the results of every node', async () => {
    await submit('a', create);
    await outcome('a');
    const agents = [];
    for (const slot of ['bootstrap-1', 'peer-1']) agents.push(await (await world.agent(slot)).serve());
    await submit('b', test);
    await world.until(async () => (await readOrder('b'))!.state === 'working');
    await world.advance(100);
    for (const agent of agents) {
      agent.revision = '';
      const { commands } = await agent.report();
      const { id } = commands!.find(({ kind }) => kind === 'self-test') as { id: string };
      await agent.report('serving', { selfTest: { id, checks: [check] } });
    }
    expect(await outcome('b')).toMatchObject({
      state: 'done',
      results: [
        { slot: 'bootstrap-1', outcome: 'passed', checks: [check] },
        { slot: 'peer-1', outcome: 'passed', checks: [check] },
      ],
    });
  });

  it('does not run a script again when another control API resumes the order', async () => {
    await submit('a', create);
    await outcome('a');
    const agent = await (await world.agent('peer-1')).serve();
    const id = 'a'.repeat(16);
    const script = { file: 'a.sh', source: 'true', limitMs: 1_000 };
    await submit('b', { kind: 'run-script', cluster: 'bees', test: id, script });
    await world.until(async () => (await world.kinds('bees')).includes('tests-started'));
    orders.stop();
    await agent.report('serving', { scripts: [{ id, checks: [{ ...check, name: 'script' }] }] });
    await world.advance(1_000);
    orders = startOrders();
    expect(await outcome('b')).toMatchObject({
      results: [
        { slot: 'peer-1', outcome: 'passed' },
        { slot: 'bootstrap-1', outcome: 'missing' },
      ],
    });
  });

  it('fails if there is no such cluster', async () => {
    await submit('a', test);
    expect(await outcome('a')).toMatchObject({ state: 'failed', message: expect.stringContaining('bees') });
  });

  it('keeps the failures when it truncates the results', async () => {
    orders.stop();
    const checks = [{ ...check, detail: 'x'.repeat(400) }];
    const results = Array.from({ length: 1_000 }, (_, index) => {
      const outcome = index % 10 === 9 ? ('failed' as const) : ('passed' as const);
      return { slot: `peer-${index + 1}`, generation: 1, outcome, checks };
    });
    const run = { id: 'f'.repeat(16), state: 'done', startedAtMs: 1, untilMs: 2, nodes: 1_000, results };
    const client = { ...world.client(ADMIN_TOKEN), runTests: async () => run, getTests: async () => run };
    orders = new Orders(
      { clock: world.host.clock, store: world.store, client: client as never },
      { onError: () => undefined },
    );
    orders.start();
    await submit('a', test);
    const { results: kept, message } = await outcome('a');
    expect(kept!.filter((result) => result.outcome === 'failed')).toHaveLength(100);
    expect(JSON.stringify(kept).length).toBeLessThan(commitLimits.valueBytes / 3);
    expect(message).toMatch(/of 1000 results are left out/);
  });
});
