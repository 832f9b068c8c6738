import type { AgentEvent } from '@skep/contract';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { StoreError } from './ports/store.ts';
import { ADMIN_TOKEN, createWorld, VIEWER_TOKEN, type World } from './testing/world.ts';

const spec = { name: 'bees', bootstrap: 3, peers: 2, leaseMs: 5_000, watchdogMs: 15_000 } as const;
const bootstraps = ['bootstrap-1', 'bootstrap-2', 'bootstrap-3'];
const params = { cluster: 'bees' };

let world: World;
beforeEach(async () => {
  world = await createWorld();
});
afterEach(async () => {
  await Promise.all([world.api.stop(), world.advance(2_000)]);
});

async function createServing(overrides: object = {}, owner?: 'run') {
  await world.client(ADMIN_TOKEN).createCluster({ query: { owner }, body: { ...spec, ...overrides } });
  const slots = [...bootstraps, 'peer-1', 'peer-2'];
  const agents = await Promise.all(slots.map(async (slot) => (await world.agent(slot)).serve()));
  return Object.fromEntries(slots.map((slot, index) => [slot, agents[index]!])) as Record<
    string,
    (typeof agents)[0]
  >;
}

/** Advances time while the given agents report once a second. */
async function reporting(agents: readonly { report(): Promise<unknown> }[], durationMs: number) {
  for (let passedMs = 0; passedMs < durationMs; passedMs += 1_000) {
    await Promise.all(agents.map((agent) => agent.report()));
    await world.advance(1_000);
  }
}

describe('a cluster', () => {
  it('launches its nodes and records when they join and serve', async () => {
    const created = await world.client(ADMIN_TOKEN).createCluster({ body: spec });
    expect(created.nodes.map(({ slot, state }) => [slot, state])).toEqual(
      [...bootstraps, 'peer-1', 'peer-2'].map((slot) => [slot, 'launching']),
    );
    const agent = await world.agent('bootstrap-1');
    expect(agent.launched.config).toMatchObject({
      apiUrl: 'http://10.9.9.9',
      role: 'bootstrap',
      generation: 1,
      attempt: 1,
    });
    await agent.serve();
    expect(await world.node('bees', 'bootstrap-1')).toMatchObject({
      state: 'serving',
      heardAgoMs: 0,
      dhtNodes: 1,
    });
    expect(await world.kinds('bees')).toEqual(
      expect.arrayContaining([
        'cluster-created',
        'node-launched bootstrap-1@1',
        'node-joined bootstrap-1@1',
        'node-serving bootstrap-1@1',
      ]),
    );
  });

  it('has a unique key per pair of ring members and a unique join secret per machine', async () => {
    await world.client(ADMIN_TOKEN).createCluster({ body: spec });
    const configs = await Promise.all(
      [...bootstraps, 'peer-1'].map(async (slot) => (await world.agent(slot)).launched.config),
    );
    expect(new Set(configs.map(({ joinSecret }) => joinSecret)).size).toBe(4);
    const keysOf = async (slot: string) => {
      const agent = await world.agent(slot);
      await agent.join();
      const { commands } = await agent.report('joined');
      return commands!.find((command) => command.kind === 'form-ring')?.keys;
    };
    const [first, second, third] = [
      await keysOf('bootstrap-1'),
      await keysOf('bootstrap-2'),
      await keysOf('bootstrap-3'),
    ];
    expect(first).toEqual({ 'bootstrap-2': second!['bootstrap-1'], 'bootstrap-3': third!['bootstrap-1'] });
    expect(second!['bootstrap-3']).toBe(third!['bootstrap-2']);
    expect(new Set([...Object.values(first!), second!['bootstrap-3']]).size).toBe(3);
    expect(await keysOf('peer-1')).toBeUndefined();
  });

  it('retries a launch with the same token while its outcome is unknown', async () => {
    world.launcher.failures = 3;
    await world.client(ADMIN_TOKEN).createCluster({ body: { ...spec, bootstrap: 1, peers: 0 } });
    await world.until(async () => (await world.node('bees', 'bootstrap-1')).machine !== undefined);
    expect(world.launcher.machines.size).toBe(1);
    expect(await world.node('bees', 'bootstrap-1')).toMatchObject({ attempt: 1, state: 'launching' });
  });

  it('starts the next attempt when a machine exits or times out before joining', async () => {
    await world.client(ADMIN_TOKEN).createCluster({ body: { ...spec, bootstrap: 1, peers: 0 } });
    const first = await world.agent('bootstrap-1');
    world.launcher.crash(first.launched.machine, 'exit code 3');
    await world.until(() => world.launcher.living('bootstrap-1')?.machine.attempt === 2);
    const late = await first.join().catch((error) => error.problem.code);
    expect(late).toBe('generation-over');
    await world.advance(61_000);
    await world.until(() => world.launcher.living('bootstrap-1')?.machine.attempt === 3);
    expect(world.launcher.maxAlive).toBe(1);
    expect((await world.kinds('bees')).filter((kind) => kind.startsWith('node-launch-failed'))).toHaveLength(
      2,
    );
  });

  it('stops all machines and frees its name when deleted', async () => {
    await createServing();
    await world.client(ADMIN_TOKEN).deleteCluster({ params });
    await world.until(
      async () => (await world.request('GET', '/v1/clusters/bees', { token: VIEWER_TOKEN })).status === 404,
    );
    expect(await world.launcher.list()).toEqual([]);
    expect(world.launcher.forgotten).toHaveLength(1);
    await world.advance(12_000);
    const kept = (await world.store.list('')).map(({ value }) => Object(value).action);
    expect(kept).toEqual(['createCluster', 'deleteCluster']);
    await world.client(ADMIN_TOKEN).createCluster({ body: spec });
  });

  it('is reported as remaining if deletion at shutdown times out', async () => {
    await createServing({}, 'run');
    world.launcher.stop = () => new Promise(() => undefined);
    let left: readonly string[] | undefined;
    void world.api.deleteEphemeralClusters(30_000).then((names) => {
      left = names;
    });
    await world.advance(29_000);
    expect(left).toBeUndefined();
    await world.advance(2_000);
    expect(left).toEqual(['bees']);
  });

  it.each(['fails', 'succeeds without a response'])('is deleted even if a commit %s', async (which) => {
    await createServing({}, 'run');
    const commit = world.store.commit.bind(world.store);
    let failing = 3;
    world.store.commit = async (writes, events) => {
      const ends = events?.some(({ kind }) => kind === 'cluster-deleting' || kind === 'cluster-deleted');
      if (!ends || failing-- <= 0) return commit(writes, events);
      if (which !== 'fails') await commit(writes, events);
      throw new StoreError('the disk is full');
    };
    let left: readonly string[] | undefined;
    void world.api.deleteEphemeralClusters(30_000).then((names) => {
      left = names;
    });
    await world.advance(10_000);
    expect(left).toEqual([]);
    expect(await world.launcher.list()).toEqual([]);
    expect(world.launcher.forgotten.length).toBeGreaterThan(0);
  });

  it('cannot be created with a name that is in use', async () => {
    await world.client(ADMIN_TOKEN).createCluster({ body: spec });
    const body = JSON.stringify(spec);
    const both = await world.request('POST', '/v1/clusters', { token: ADMIN_TOKEN, body });
    expect(both.status).toBe(409);
    expect(await both.json()).toMatchObject({ code: 'cluster-exists' });
  });
});

describe('joining', () => {
  it('accepts a retry, but rejects another token or the secret of another machine', async () => {
    await world.client(ADMIN_TOKEN).createCluster({ body: spec });
    const agent = await world.agent('peer-1');
    await agent.join();
    await agent.join();
    await expect(agent.join('stolen')).rejects.toMatchObject({ problem: { code: 'join-refused' } });
    const { joinSecret } = (await world.agent('peer-2')).launched.config;
    const forged = {
      machine: { slot: 'peer-1' as const, generation: 1 },
      attempt: 1,
      joinSecret,
      tokenSha256: '0'.repeat(64),
    };
    await expect(agent.client.join({ params, body: forged })).rejects.toMatchObject({
      problem: { code: 'join-refused' },
    });
  });
});

describe('reports', () => {
  it('wait until the commands change, then return within 10 ms', async () => {
    const agents = await createServing();
    const peer = agents['peer-1']!;
    await peer.report();
    let answer: Awaited<ReturnType<typeof peer.report>> | undefined;
    peer.report('serving', { waitMs: 30_000 }).then((given) => {
      answer = given;
    });
    await world.advance(5_000);
    expect(answer).toBeUndefined();
    world.launcher.crash(agents['bootstrap-2']!.launched.machine);
    await world.advance(10);
    expect(answer?.commands?.find(({ kind }) => kind === 'bootstrap-from')).toMatchObject({
      addresses: [
        agents['bootstrap-1']!.launched.config.listen,
        agents['bootstrap-3']!.launched.config.listen,
      ],
    });
  });

  it('return without commands when the long poll times out', async () => {
    const { 'peer-1': peer } = await createServing();
    await peer!.report();
    const held = peer!.report('serving', { waitMs: 1_000 });
    await world.advance(1_000);
    expect((await held).commands).toBeUndefined();
  });

  it('add each event to the journal once and cannot forge control API events', async () => {
    const { 'peer-1': peer } = await createServing();
    const events: AgentEvent[] = [
      { sequence: 1, lamport: 41, kind: 'client-failed', data: { message: 'gone' } },
      { sequence: 2, lamport: 42, kind: 'cluster-deleted', data: {} },
    ];
    expect((await peer!.report('serving', { events })).eventsTaken).toBe(2);
    expect((await peer!.report('serving', { events })).eventsTaken).toBe(2);
    const kinds = await world.kinds('bees');
    expect(kinds.filter((kind) => kind === 'client-failed peer-1@1')).toHaveLength(1);
    expect(kinds.join()).not.toContain('cluster-deleted');
    expect((await peer!.report()).lamport).toBeGreaterThanOrEqual(41);
  });

  it('record in the journal that the agent dropped events', async () => {
    const { 'peer-1': peer } = await createServing();
    await peer!.report('serving', {
      events: [{ sequence: 3, lamport: 1, kind: 'client-failed', data: { message: '' } }],
    });
    expect(await world.kinds('bees')).toContain('events-lost peer-1@1');
  });

  it('do not revert the machine state when they arrive out of order', async () => {
    const { 'peer-1': peer } = await createServing();
    await peer!.report('joined');
    expect((await world.node('bees', 'peer-1')).state).toBe('serving');
    await peer!.report('stopping');
    await peer!.report('serving');
    expect((await world.node('bees', 'peer-1')).state).toBe('stopping');
    const kinds = await world.kinds('bees');
    expect(kinds.filter((kind) => kind === 'node-serving peer-1@1')).toHaveLength(1);
  });

  it('cannot inflate the Lamport clock in one jump or in many steps', async () => {
    const { 'peer-1': peer } = await createServing();
    const push = (lamport: number, sequence: number) =>
      peer!.report('serving', {
        events: [{ sequence, lamport, kind: 'client-failed', data: { message: '' } }],
      });
    await push(Number.MAX_SAFE_INTEGER, 1);
    await world.restart();
    const { lamport } = await peer!.report();
    expect(lamport).toBeLessThan(1_000);
    for (let step = 1; step <= 100; step++) await push(lamport + step * 10_000_000, 1 + step);
    // The clock's limit is 1,000 ticks per ms of the cluster's age plus one minute (`maxLamportTimeAtAge`).
    // That is just over 60 million here. Without the limit, these steps would reach one billion.
    expect((await peer!.report()).lamport).toBeLessThan(100_000_000);
  });

  it('are accepted only from the machine that they describe', async () => {
    const { 'peer-1': one, 'peer-2': other } = await createServing();
    const body = {
      machine: one!.id,
      attempt: 1,
      state: 'serving',
      lamport: 0,
      revision: '',
      waitMs: 0,
      dhtNodes: 0,
      torrents: [],
      events: [],
    } as const;
    await expect(
      other!.client.report({ params, body: { ...body, torrents: [], events: [] } }),
    ).rejects.toMatchObject({ problem: { code: 'forbidden' } });
  });
});

describe('healing', () => {
  it('replaces a dead bootstrap node once, even if the leader asks twice', async () => {
    const agents = await createServing();
    const leader = agents['bootstrap-1']!;
    expect(await leader.acquire(1)).toMatchObject({ granted: true, term: 1 });
    world.launcher.crash(agents['bootstrap-3']!.launched.machine, 'killed by SIGKILL');
    await world.advance(10);
    const received = await leader.report();
    expect(received.commands?.find(({ kind }) => kind === 'apply-deaths')).toEqual({
      kind: 'apply-deaths',
      deaths: [{ machine: { slot: 'bootstrap-3', generation: 1 }, evidence: 'killed by SIGKILL' }],
    });
    const asked = await leader.redeploy('bootstrap-3', 1, 1);
    expect(asked).toMatchObject({ fromGeneration: 1, toGeneration: 2, state: 'stopping', term: 1 });
    expect((await leader.redeploy('bootstrap-3', 1, 1)).id).toBe(asked.id);
    const fresh = await world.agent('bootstrap-3');
    expect(fresh.launched.config.listen).toEqual(agents['bootstrap-3']!.launched.config.listen);
    await fresh.join();
    const { commands } = await fresh.report('joined');
    expect(commands?.find(({ kind }) => kind === 'form-ring')).toMatchObject({
      configuration: {
        version: 2,
        members: expect.arrayContaining([
          expect.objectContaining({ slot: 'bootstrap-3', generation: 2, admittedAtTerm: 1 }),
        ]),
      },
    });
    await fresh.report('serving');
    const [redeployment] = await world.client(VIEWER_TOKEN).listRedeployments({ params });
    expect(redeployment).toMatchObject({ state: 'complete', attempts: 1 });
    expect(redeployment!.times.goneMs).toBeLessThanOrEqual(redeployment!.times.launchedMs!);
    expect(world.launcher.maxAlive).toBe(1);
    const kinds = await world.kinds('bees');
    for (const kind of [
      'node-dead bootstrap-3@1',
      'redeployment-accepted bootstrap-3@2',
      'generation-gone bootstrap-3@1',
      'redeployment-complete bootstrap-3@2',
    ]) {
      expect(kinds.filter((known) => known === kind)).toHaveLength(1);
    }
  });

  it('keeps a node that only the leader cannot reach', async () => {
    const agents = await createServing();
    const [leader, follower, accused] = bootstraps.map((slot) => agents[slot]!);
    await leader!.acquire(1);
    await accused!.report('serving', { term: 1 });
    await follower!.report('serving', { term: 1 });
    await expect(leader!.redeploy('bootstrap-3', 1, 1, 60_000)).rejects.toMatchObject({
      problem: { code: 'still-reporting' },
    });
    await follower!.report('serving', { term: 1, dead: [accused!.id] });
    await leader!.redeploy('bootstrap-3', 1, 1, 60_000);
  });

  it('rejects requests from an old leader and from a replaced machine', async () => {
    const agents = await createServing();
    const [old, fresh, lost] = bootstraps.map((slot) => agents[slot]!);
    await old!.acquire(1);
    await fresh!.acquire(2);
    await expect(old!.redeploy('bootstrap-3', 1, 1)).rejects.toMatchObject({
      problem: { code: 'old-term', current: 2 },
    });
    await expect(old!.redeploy('bootstrap-3', 1, 2)).rejects.toMatchObject({ problem: { code: 'old-term' } });
    expect(await old!.acquire(2)).toEqual({ granted: false, term: 2 });
    await world.advance(6_000);
    await expect(fresh!.redeploy('bootstrap-3', 1, 2)).rejects.toMatchObject({
      problem: { code: 'old-term' },
    });
    await fresh!.acquire(3);
    await expect(fresh!.redeploy('bootstrap-3', 7, 3)).rejects.toMatchObject({
      problem: { code: 'wrong-generation', current: 1 },
    });
    await fresh!.redeploy('bootstrap-3', 1, 3);
    await world.advance(1_000);
    await expect(lost!.report()).rejects.toMatchObject({
      status: 410,
      problem: { code: 'generation-over', current: 2 },
    });
    await expect(lost!.acquire(9)).rejects.toMatchObject({ problem: { code: 'generation-over' } });
    await expect(lost!.redeploy('peer-1', 1, 3)).rejects.toMatchObject({
      problem: { code: 'generation-over' },
    });
  });

  it('ignores terms that are too high for the age of the cluster', async () => {
    const agents = await createServing();
    const [hostile, honest] = bootstraps.map((slot) => agents[slot]!);
    expect(await hostile!.acquire(Number.MAX_SAFE_INTEGER)).toEqual({ granted: false, term: 0 });
    await hostile!.report('serving', { term: Number.MAX_SAFE_INTEGER });
    expect(await honest!.acquire(1)).toMatchObject({ granted: true });
    await honest!.redeploy('bootstrap-3', 1, 1);
    await world.advance(1_000);
    const { commands } = await honest!.report();
    expect(commands?.find((command) => command.kind === 'form-ring')?.configuration.members).toMatchObject(
      [0, 0, 1].map((admittedAtTerm) => ({ admittedAtTerm })),
    );
  });

  it('lets a reporting node shut down, and stops it after the timeout', async () => {
    const agents = await createServing();
    await agents['bootstrap-1']!.acquire(1);
    await agents['peer-1']!.report();
    await agents['bootstrap-1']!.redeploy('peer-1', 1, 1);
    expect((await agents['peer-1']!.report()).commands).toEqual([{ kind: 'stop', reason: 'over' }]);
    await world.advance(2_000);
    expect(world.launcher.living('peer-1')?.machine.generation).toBe(1);
    await world.advance(4_000);
    expect(world.launcher.living('peer-1')?.machine.generation).toBe(2);
    expect(world.launcher.maxAlive).toBe(1);
  });

  it('does not replace a machine that is still being launched', async () => {
    await world.client(ADMIN_TOKEN).createCluster({ body: spec });
    const leader = await (await world.agent('bootstrap-1')).serve();
    await leader.acquire(1);
    await expect(leader.redeploy('bootstrap-2', 1, 1)).rejects.toMatchObject({
      problem: { code: 'not-healed' },
    });
  });

  it('enforces the redeployment budget of a slot', async () => {
    const agents = await createServing({ redeploymentsPerSlot: 1 });
    await agents['bootstrap-1']!.acquire(1);
    await agents['bootstrap-1']!.redeploy('peer-1', 1, 1);
    await world.until(() => world.launcher.living('peer-1')?.machine.generation === 2);
    await (await world.agent('peer-1')).serve();
    await agents['bootstrap-1']!.acquire(2);
    await expect(agents['bootstrap-1']!.redeploy('peer-1', 2, 2)).rejects.toMatchObject({
      status: 429,
      problem: { code: 'budget-exhausted' },
    });
  });

  it('lets a new generation vote only above the highest reported term', async () => {
    const agents = await createServing();
    await agents['bootstrap-1']!.acquire(2);
    await agents['bootstrap-2']!.report('serving', { term: 3 });
    await agents['bootstrap-3']!.report('serving', { term: 4 });
    world.launcher.crash(agents['bootstrap-3']!.launched.machine, 'killed by SIGKILL');
    await world.advance(10);
    await agents['bootstrap-1']!.redeploy('bootstrap-3', 1, 2);
    const fresh = await world.agent('bootstrap-3');
    await fresh.join();
    const { commands } = await fresh.report('joined');
    const form = commands?.find((command) => command.kind === 'form-ring');
    expect(form?.configuration.members[2]).toMatchObject({ generation: 2, admittedAtTerm: 4 });
  });

  it('does not count silence before the next report is due', async () => {
    const agents = await createServing({ reportIntervalMs: 60_000 });
    world.launcher.crash(agents['bootstrap-3']!.launched.machine, 'killed by SIGKILL');
    await world.advance(59_000);
    const replaced = await world.client(VIEWER_TOKEN).listRedeployments({ params });
    expect(replaced.map(({ slot }) => slot)).toEqual(['bootstrap-3']);
  });

  it('uses the watchdog immediately when a majority is confirmed dead', async () => {
    const agents = await createServing();
    await agents['bootstrap-1']!.acquire(4);
    // Stay between two timer ticks, to show that the exit itself triggers the watchdog.
    await world.advance(60);
    for (const slot of ['bootstrap-1', 'bootstrap-2']) world.launcher.crash(agents[slot]!.launched.machine);
    await world.advance(10);
    expect(world.launcher.living('bootstrap-1')?.machine.generation).toBe(2);
    expect(world.launcher.living('bootstrap-2')?.machine.generation).toBe(2);
    const lease = await world.client(VIEWER_TOKEN).getLease({ params });
    expect(lease).toMatchObject({ term: 5, holder: 'watchdog' });
    expect(await agents['bootstrap-3']!.acquire(6)).toMatchObject({ granted: true });
  });

  it('runs the watchdog after each death, but not after its own commits', async () => {
    const agents = await createServing({ redeploymentsPerCluster: 1 });
    await agents['bootstrap-1']!.acquire(4);
    await world.advance(60);
    for (const slot of bootstraps) world.launcher.crash(agents[slot]!.launched.machine);
    await world.advance(10);
    const refused = async () =>
      (await world.kinds('bees')).filter((kind) => kind.startsWith('redeployment-refused')).length;
    // The watchdog runs at the second and the third death, because the ring then has no majority. The budget
    // allows it to replace one of the three machines, so each run has at most two rejected requests.
    expect(await refused()).toBeLessThanOrEqual(4);
    const soFar = await refused();
    await world.advance(100);
    expect(await refused()).toBe(soFar);
  });

  it('waits for the watchdog timeout when only a minority is dead', async () => {
    const agents = await createServing();
    await agents['bootstrap-1']!.acquire(4);
    world.launcher.crash(agents['bootstrap-1']!.launched.machine);
    const others = [agents['bootstrap-2']!, agents['bootstrap-3']!];
    await reporting(others, 19_000);
    expect(world.launcher.living('bootstrap-1')).toBeUndefined();
    await reporting(others, 3_000);
    expect(world.launcher.living('bootstrap-1')?.machine.generation).toBe(2);
  });

  it('shows a node as silent if it has not reported since a restart', async () => {
    const agents = await createServing();
    await world.restart(1_000);
    await reporting([agents['peer-1']!], 3_000);
    const nodes = await world.nodes('bees');
    expect(nodes.filter(({ silent }) => !silent).map(({ slot }) => slot)).toEqual(['peer-1']);
  });

  it('replaces a silent majority, but not right after a restart', async () => {
    const agents = await createServing();
    await reporting([agents['bootstrap-1']!, agents['bootstrap-2']!], 29_000);
    expect(world.launcher.living('bootstrap-3')?.machine.generation).toBe(1);
    const peer = agents['peer-1']!;
    await world.restart(60_000);
    await reporting([peer], 20_000);
    expect(world.launcher.living('bootstrap-3')?.machine.generation).toBe(1);
    await reporting([peer], 20_000);
    expect(bootstraps.map((slot) => world.launcher.living(slot)?.machine.generation)).toEqual([2, 2, 2]);
    expect(world.launcher.maxAlive).toBe(1);
  });

  it('replaces no machine for 60 s (orphanMs) if all fall silent at once', async () => {
    await createServing();
    const living = () => bootstraps.map((slot) => world.launcher.living(slot)?.machine.generation);
    await world.advance(58_000);
    expect(living()).toEqual([1, 1, 1]);
    await world.advance(4_000);
    expect(living()).toEqual([2, 2, 2]);
  });

  it('lets a returning peer delay the replacement of a silent ring, but not for ever', async () => {
    const agents = await createServing();
    const peer = agents['peer-1']!;
    const living = () => bootstraps.map((slot) => world.launcher.living(slot)?.machine.generation);
    await world.advance(55_000);
    // While all machines are silent, the control API assumes that it is cut off itself. Once any machine
    // reports again, the earlier silence no longer counts.
    await reporting([peer], 20_000);
    expect(living()).toEqual([1, 1, 1]);
    // A second outage is no excuse, because a ring without contact would have shut itself down by now.
    await world.advance(10_000);
    expect(living()).toEqual([2, 2, 2]);
  });

  it('replaces one silent member after two watchdog timeouts without a leader', async () => {
    const agents = await createServing();
    const leader = agents['bootstrap-1']!;
    const leading = { report: async () => [await leader.acquire(1), await leader.report()] };
    await reporting([leading, agents['bootstrap-2']!], 60_000);
    await reporting([leader, agents['bootstrap-2']!], 33_000);
    expect(world.launcher.living('bootstrap-3')?.machine.generation).toBe(1);
    await reporting([leader, agents['bootstrap-2']!], 3_000);
    expect(bootstraps.map((slot) => world.launcher.living(slot)?.machine.generation)).toEqual([1, 1, 2]);
  });

  it('notifies the ring of silent machines until they report or are replaced', async () => {
    const agents = await createServing();
    const [leader, silent] = ['bootstrap-1', 'peer-2'].map((slot) => agents[slot]!);
    const others = ['bootstrap-2', 'bootstrap-3', 'peer-1'].map((slot) => agents[slot]!);
    const received = async () => {
      leader!.revision = '';
      const { commands } = await leader!.report();
      return commands?.find((command) => command.kind === 'apply-deaths')?.silent;
    };
    await leader!.acquire(1);
    await reporting([...others, leader!], 8_000);
    expect(await received()).toBeUndefined();
    await reporting([...others, leader!], 1_000);
    const machine = { slot: 'peer-2', generation: 1 };
    const nodes = await world.client(ADMIN_TOKEN).listNodes({ params });
    const { address } = nodes.find(({ slot }) => slot === 'peer-2')!;
    expect(await received()).toEqual([{ machine, silentMs: 9_000, address }]);
    await silent!.report();
    await world.advance(500);
    expect(await received()).toBeUndefined();
    await reporting(
      [...others, { report: async () => [await leader!.acquire(1), await leader!.report()] }],
      9_000,
    );
    expect(await received()).toMatchObject([{ machine }]);
    const asked = await leader!.redeploy('peer-2', 1, 1, 9_000);
    expect(asked).toMatchObject({ cause: 'silence', fromGeneration: 1 });
    await world.advance(500);
    expect(await received()).toBeUndefined();
  });

  it('does not count boot time as silence', async () => {
    const agents = await createServing();
    const leader = agents['bootstrap-1']!;
    await world.client(ADMIN_TOKEN).addNode({ params, body: {} });
    const slow = await world.agent('peer-3');
    await reporting([leader, agents['peer-1']!, agents['peer-2']!], 30_000);
    await slow.join();
    await reporting([leader, agents['peer-1']!, agents['peer-2']!], 1_000);
    leader.revision = '';
    const { commands } = await leader.report();
    expect(commands?.find((command) => command.kind === 'apply-deaths')?.silent).toBeUndefined();
  });

  it('releases only the long polls of ring members when a peer falls silent', async () => {
    const agents = await createServing();
    const [leader, peer, other] = ['bootstrap-1', 'peer-1', 'bootstrap-2'].map((slot) => agents[slot]!);
    await reporting([leader!, peer!], 5_000);
    const answers: string[] = [];
    void leader!.report('serving', { waitMs: 20_000 }).then(() => answers.push('leader'));
    void peer!.report('serving', { waitMs: 20_000 }).then(() => answers.push('peer'));
    await reporting([other!], 3_000);
    expect(answers).toEqual([]);
    await reporting([other!], 1_000);
    expect(answers).toEqual(['leader']);
  });

  it('does not count control API downtime as silence', async () => {
    const agents = await createServing();
    const leader = agents['bootstrap-1']!;
    const silences = async () => {
      leader.revision = '';
      const { commands } = await leader.report();
      return commands?.find((command) => command.kind === 'apply-deaths')?.silent?.length;
    };
    await world.restart(60_000);
    await reporting([leader], 8_000);
    expect(await silences()).toBeUndefined();
    await reporting([leader], 1_000);
    expect(await silences()).toBe(4);
  });
});

describe('a restart', () => {
  it('still heals if the wall clock was set back', async () => {
    const agents = await createServing();
    await agents['bootstrap-1']!.acquire(1);
    const { wallTime } = world.host.clock;
    world.host.clock.wallTime = () => wallTime() - 86_400_000;
    for (const slot of ['bootstrap-1', 'bootstrap-2']) {
      world.launcher.crash(agents[slot]!.launched.machine, 'killed by SIGKILL');
    }
    await world.restart();
    await world.advance(25_000);
    expect(world.launcher.living('bootstrap-1')?.machine.generation).toBe(2);
  });

  it('adopts running machines, detects missed exits and keeps the journal and lease', async () => {
    const agents = await createServing();
    await agents['bootstrap-1']!.acquire(3);
    const before = await world.kinds('bees');
    await Promise.all([world.api.stop(), world.advance(1_500)]);
    world.launcher.crash(agents['peer-2']!.launched.machine);
    await world.restart();
    await world.advance(100);
    expect((await world.kinds('bees')).slice(0, before.length)).toEqual(before);
    expect(await world.node('bees', 'peer-2')).toMatchObject({
      state: 'dead',
      reason: expect.stringContaining('came back'),
    });
    await agents['peer-1']!.report();
    expect(await world.node('bees', 'peer-1')).toMatchObject({ state: 'serving', generation: 1 });
    expect(await agents['bootstrap-1']!.acquire(3)).toMatchObject({ granted: true });
    expect(await agents['bootstrap-2']!.acquire(3)).toEqual({ granted: false, term: 3 });
    expect(world.launcher.machines.size).toBe(5);
  });

  it('resumes pending effects', async () => {
    const agents = await createServing();
    await agents['bootstrap-1']!.acquire(1);
    world.launcher.crash(agents['peer-1']!.launched.machine);
    await world.advance(10);
    await agents['bootstrap-1']!.redeploy('peer-1', 1, 1);
    await world.restart();
    await world.until(() => world.launcher.living('peer-1')?.machine.generation === 2);
    expect(world.launcher.maxAlive).toBe(1);
  });

  it('stops machines that are not in the store', async () => {
    await createServing();
    const [stray] = await world.launcher.list();
    const machine = { ...stray!.machine, generation: 9, token: 'f'.repeat(64) };
    const request = world.launcher.living(stray!.machine.slot)!;
    await world.launcher.launch({ ...request, machine });
    expect(await world.launcher.list()).toHaveLength(6);
    await world.restart();
    await world.advance(100);
    expect(await world.launcher.list()).toHaveLength(5);
  });
});
