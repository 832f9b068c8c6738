import {
  ClusterSpec,
  formatMachineId,
  isUpdating,
  type NewUpdate,
  prefixOf,
  type Report,
  type RunProgram,
  runsProgram,
} from '@skep/contract';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { TorrentRow } from '../decisions/state/rows.ts';
import type { Json } from '../ports/store.ts';
import { ADMIN_TOKEN, createWorld, FakeAgent } from '../testing/world.ts';

const params = { cluster: 'bees' };
const infoHash = 'a'.repeat(40);
const film = { infoHash, name: 'film.mp4', lengthBytes: 1_000_000 };
const counters = {
  downloadRate: 0,
  uploadRate: 0,
  downloadedBytes: 0,
  uploadedBytes: 0,
  wastedBytes: 0,
  peers: 1,
};
const holding = (haveBytes: number): Partial<Report> => ({
  torrents: [
    { ...film, ...counters, haveBytes, state: haveBytes < film.lengthBytes ? 'downloading' : 'seeding' },
  ],
});

/** What a machine does in one second. Fields replace those of a healthy report. */
type Behaviour = (machine: {
  slot: string;
  image: string;
  seconds: number;
}) => 'crash' | 'silent' | Partial<Report> | false;

/** A serving cluster with the image v1, on a runner whose machines lose their disks. */
async function serving(fields: object, behaviour: Behaviour = () => false) {
  const world = await createWorld();
  onTestFinished(async () => {
    await Promise.all([world.api.stop(), world.advance(2_000)]);
  });
  const api = world.client(ADMIN_TOKEN);
  const agents = new Map<string, { agent: FakeAgent; image: string; seconds: number }>();
  /** The latest command of each slot's program. */
  const commands = new Map<string, RunProgram>();
  const specWith = (changes = {}) =>
    ClusterSpec.parse({ name: 'bees', bootstrap: 1, peers: 0, ...fields, ...changes });

  async function act(agent: FakeAgent, behaviour: ReturnType<Behaviour>): Promise<void> {
    if (behaviour === 'crash') return world.launcher.crash(agent.launched.machine);
    if (behaviour === 'silent') return;
    const { slot } = agent.id;
    const { specVersion, env } = commands.get(slot) ?? {};
    const state = env?.MODE === 'bad' ? ('failed' as const) : ('ready' as const);
    const program = runsProgram(slot) && {
      program: { state, starts: specVersion ?? 1, specVersion, appliedFaults: [], metrics: {} },
    };
    await agent.join();
    const fields = {
      index: { rows: 0, isCaughtUp: true },
      ...holding(film.lengthBytes),
      ...program,
      ...behaviour,
    };
    const answer = await agent.report('serving', { term: 1, ringVersion: 1_000, fields });
    for (const command of answer.commands ?? [])
      if (command.kind === 'run-program') commands.set(slot, command);
    if (prefixOf(slot) !== 'bootstrap') return;
    const { held, holder, term } = await api.getLease({ params });
    if (!held) await agent.acquire(term + 1);
    else if (holder === formatMachineId(agent.id))
      await agent.client.requestLease({ params, body: { action: 'renew', holder: agent.id, term } });
  }

  const cluster = {
    world,
    api,
    commands,
    image: 'v1',
    behaviour,
    /** The sets of machines that were starting at the same time, in order. */
    batches: [] as string[],
    async pass(seconds: number) {
      for (let second = 0; second < seconds; second++) {
        await world.advance(1_000);
        for (const [token, { alive, request }] of [...world.launcher.machines]) {
          const known = agents.get(token) ?? {
            agent: new FakeAgent(world, request),
            image: cluster.image,
            seconds: 0,
          };
          agents.set(token, { ...known, seconds: known.seconds + 1 });
          // The control API refuses the calls of a machine that it has replaced.
          if (alive)
            await act(known.agent, cluster.behaviour({ ...known, slot: request.machine.slot })).catch(
              () => undefined,
            );
        }
      }
    },
    async finish() {
      for (;;) {
        const update = await api.getUpdate({ params });
        const batch = update.starting.join(' ');
        if (batch !== '' && batch !== cluster.batches.at(-1)) cluster.batches.push(batch);
        if (!isUpdating(update)) return update;
        await cluster.pass(1);
      }
    },
    start(image: string, body: NewUpdate = {}) {
      cluster.image = image;
      return api.startUpdate({ params, body });
    },
    async update(image: string, body: NewUpdate = {}) {
      await cluster.start(image, body);
      return cluster.finish();
    },
    async deploy(changes: object, query: { rollingUpdate?: 'false'; declaredAtMs?: number } = {}) {
      await cluster.pass(1);
      const { update } = await api.applySpec({
        params,
        query: { ...query, owner: 'stack' },
        body: specWith(changes),
      });
      return update && cluster.finish();
    },
    machines: async () =>
      (await world.nodes('bees'))
        .filter(({ moving }) => moving !== 'leaving')
        .map(formatMachineId)
        .join(' '),
    outdated: async () =>
      (await world.nodes('bees')).filter(({ outdated }) => outdated).map(({ slot }) => slot),
    async addFilm(more: Partial<TorrentRow> = {}) {
      const put = { ...film, magnet: 'magnet:', seeds: [], leeches: 'all', ...more } as unknown as Json;
      await world.store.commit([{ key: `cluster/${uid}/torrents/${infoHash}`, expectedVersion: 0, put }]);
      await world.api.refresh();
      await cluster.pass(1);
    },
  };
  Object.assign(world.launcher, {
    abilities: {
      losesDisks: true,
      runsPrograms: true,
      runsImages: true,
      readsImages: true,
      placesMachines: true,
    },
    baseRevision: async () => ({ image: cluster.image }),
  });
  const { uid } = await api.createCluster({ query: { owner: 'stack' }, body: specWith() });
  await cluster.pass(2);
  return cluster;
}

const programs = (store: object = {}) => ({
  bootstrap: 0,
  peers: 0,
  groups: { store: { count: 2, image: 'store:1', ...store } },
});

it('a cluster cannot ask for more zones than its deployment has', async () => {
  const { api, world } = await serving({});
  Object.assign(world.launcher, { zones: ['a', 'b'] });
  const create = (zones: number) =>
    api.createCluster({ query: {}, body: ClusterSpec.parse({ name: 'wasps', placement: { zones } }) });
  await expect(create(3)).rejects.toThrow('asks for 3 zones, but the deployment has 2');
  await expect(create(2)).resolves.toMatchObject({ spec: { placement: { zones: 2 } } });
});

describe('a rolling update', () => {
  it('shows the outdated machines, and replaces them in order without a spare one', async () => {
    const cluster = await serving({ bootstrap: 3, index: 2, peers: 7 });
    expect(await cluster.outdated()).toEqual([]);
    cluster.image = 'v2';
    await cluster.pass(31);
    expect(await cluster.outdated()).toHaveLength(12);
    expect(await cluster.update('v2')).toMatchObject({ state: 'complete', pending: [] });
    expect(cluster.batches.join(', ').replaceAll('@2', '')).toBe(
      'bootstrap-2, bootstrap-3, bootstrap-1, index-1, index-2, peer-1, peer-2 peer-3, peer-4 peer-5, peer-6 peer-7',
    );
    expect([await cluster.outdated(), cluster.world.launcher.maxAlive]).toEqual([[], 1]);
  });

  it('does not start for a newer default AMI, but the cluster lists the nodes that lack it', async () => {
    const cluster = await serving({ peers: 1 });
    const { api, world } = cluster;
    const release = (defaultAmi: string) =>
      Object.assign(world.launcher, { baseRevision: async () => ({ image: 'v1', defaultAmi }) });
    release('ami-1');
    await cluster.update('v1', { nodes: 'all' });
    expect(await api.getCluster({ params })).not.toHaveProperty('newerAmi');
    release('ami-2');
    await cluster.pass(31);
    const { newerAmi, update } = await api.getCluster({ params });
    expect(newerAmi).toEqual({ id: 'ami-2', slots: ['bootstrap-1', 'peer-1'] });
    expect([update, await cluster.outdated()]).toEqual([undefined, []]);
    await cluster.update('v1', { nodes: 'all' });
    expect(await api.getCluster({ params })).not.toHaveProperty('newerAmi');
  });

  it('replaces one group of peers after another, although their slots alternate', async () => {
    const cluster = await serving({
      peers: 10,
      maxUnavailable: 2,
      groups: { a: { count: 5 }, b: { count: 5 } },
    });
    expect(await cluster.update('v2')).toMatchObject({ state: 'complete', pending: [] });
    expect(cluster.batches.join(', ').replace(/peer-|@2/g, '')).toBe(
      'bootstrap-1, 1, 3 5, 7 9, 2, 4 6, 8 10',
    );
  });

  it.each<[string, Behaviour, RegExp]>([
    ['crashes before it joins', () => 'crash', /peer-1@2 could not start \(exit code 1\)/],
    [
      'crashes after five seconds',
      ({ seconds }) => seconds === 5 && 'crash',
      /peer-1@2 has ended \(exit code 1\)/,
    ],
    [
      'never gets its torrent',
      () => holding(0),
      /peer-1@2 did not become healthy within 5m. It does not have film.mp4/,
    ],
  ])('stops at the first machine if that %s, also when it is repeated', async (_, behaviour, message) => {
    const cluster = await serving({ peers: 3 });
    await cluster.addFilm();
    cluster.behaviour = (machine) =>
      machine.image === 'bad' && machine.slot !== 'bootstrap-1' && behaviour(machine);
    expect(await cluster.update('bad')).toMatchObject({
      state: 'failed',
      message: expect.stringMatching(message),
      log: 'log of peer-1@2',
    });
    expect(await cluster.update('bad')).toMatchObject({ state: 'failed', pending: ['peer-2@1', 'peer-3@1'] });
    expect(await cluster.update('v1')).toMatchObject({ state: 'complete' });
    expect(await cluster.outdated()).toEqual([]);
    expect(await cluster.machines()).toContain('peer-2@1 peer-3@1');
  });

  it('gives a slow download all the time that it needs', async () => {
    const cluster = await serving({ peers: 2 });
    await cluster.addFilm();
    cluster.behaviour = ({ image, seconds }) =>
      image === 'v2' && holding(Math.min(film.lengthBytes, seconds * 2_500));
    expect(await cluster.update('v2', { nodes: 'peer-1' })).toMatchObject({
      state: 'complete',
      done: ['peer-1@2'],
    });
  });

  it('replaces a dead machine first, and lets the healthy ones wait for it', async () => {
    const cluster = await serving({ peers: 2 });
    await cluster.api.killNode({ params: { ...params, slot: 'peer-2' } });
    await cluster.update('v2');
    expect(cluster.batches).toEqual(['peer-2@2', 'bootstrap-1@2', 'peer-1@2']);
  });

  it('waits while another node heals', async () => {
    const cluster = await serving({ peers: 2 });
    await cluster.api.killNode({ params: { ...params, slot: 'peer-2' } });
    await cluster.start('v1', { nodes: 'peer-1' });
    await cluster.pass(20);
    expect(await cluster.api.getUpdate({ params })).toMatchObject({
      pending: ['peer-1@1'],
      message: expect.stringContaining('peer-2@1 is dead'),
    });
    await cluster.api.redeployNode({ params: { ...params, slot: 'peer-2' } });
    expect(await cluster.finish()).toMatchObject({ state: 'complete' });
  });

  it('goes on after a restart of the control API, but only when the nodes report again', async () => {
    const cluster = await serving({ bootstrap: 3, peers: 1, orphanMs: 3_600_000 });
    await cluster.start('v2');
    await cluster.pass(8);
    await cluster.world.restart(600_000);
    await cluster.world.advance(120_000);
    expect(await cluster.machines()).toBe('bootstrap-1@1 bootstrap-2@2 bootstrap-3@1 peer-1@1');
    expect(await cluster.finish()).toMatchObject({ state: 'complete' });
    expect(await cluster.machines()).toBe('bootstrap-1@2 bootstrap-2@2 bootstrap-3@2 peer-1@2');
  });

  it('follows a newer revision', async () => {
    const cluster = await serving({ peers: 3 });
    await cluster.start('v2');
    await cluster.pass(25);
    cluster.image = 'v3';
    expect(await cluster.finish()).toMatchObject({ id: 1, state: 'complete' });
    expect(await cluster.machines()).toBe('bootstrap-1@3 peer-1@3 peer-2@2 peer-3@2');
    expect(await cluster.outdated()).toEqual([]);
  });

  it('does not go back to the old revision if the launcher answers out of order', async () => {
    const cluster = await serving({ peers: 2 });
    const slow = Promise.withResolvers<{ image: string }>();
    const answers = [slow.promise];
    const baseRevision = async () => answers.pop() ?? { image: cluster.image };
    Object.assign(cluster.world.launcher, { baseRevision });
    while (answers.length > 0) await cluster.pass(1);
    const started = cluster.start('v2');
    await cluster.pass(1);
    slow.resolve({ image: 'v1' });
    await started;
    expect(await cluster.finish()).toMatchObject({ state: 'complete' });
    expect(await cluster.machines()).toBe('bootstrap-1@2 peer-1@2 peer-2@2');
  });

  it('extends the time limit of a download even if a report is late just then', async () => {
    const cluster = await serving({ peers: 2 });
    await cluster.addFilm();
    cluster.behaviour = ({ image, seconds }) =>
      image === 'v2' &&
      (seconds > 290 && seconds < 305 ? 'silent' : holding(Math.min(film.lengthBytes, seconds * 3_000)));
    expect(await cluster.update('v2', { nodes: 'peer-1' })).toMatchObject({ state: 'complete' });
  });

  it('refuses a second update, and finishes its open replacement when it is cancelled', async () => {
    const cluster = await serving({ peers: 2 });
    await cluster.start('v1', { nodes: 'all' });
    await cluster.pass(1);
    expect(await cluster.start('v1', { nodes: 'all' })).toMatchObject({ id: 1 });
    await expect(cluster.start('v1', { nodes: 'peer' })).rejects.toThrow('has not ended');
    await cluster.api.cancelUpdate({ params });
    expect(await cluster.finish()).toMatchObject({ state: 'cancelled', done: ['bootstrap-1@2'] });
    expect(await cluster.machines()).toBe('bootstrap-1@2 peer-1@1 peer-2@1');
  });

  it.each([
    [1, {}, 'last copy of film.mp4, on peer-1. Add a peer'],
    [
      2,
      { settings: { stopped: true, uploadBytesPerSecond: 0, downloadBytesPerSecond: 0 } },
      'Resume the torrent',
    ],
  ])('replaces nothing if %i peers could not keep a torrent', async (peers, torrent, message) => {
    const cluster = await serving({ peers });
    await cluster.addFilm(torrent);
    expect(await cluster.update('v2')).toMatchObject({
      state: 'failed',
      message: expect.stringContaining(message),
    });
    expect(await cluster.machines()).not.toContain('@2');
  });

  it('replaces the only peer if the control API keeps its torrent', async () => {
    const cluster = await serving({ peers: 1 });
    await cluster.addFilm({ isKept: true });
    expect(await cluster.update('v2')).toMatchObject({ state: 'complete' });
  });

  it('takes at most half of the copies at once', async () => {
    const cluster = await serving({ peers: 6 });
    await cluster.addFilm();
    await cluster.update('v1', { nodes: 'peer', maxUnavailable: '100%' });
    expect(cluster.batches.slice(0, 2)).toEqual(['peer-1@2', 'peer-2@2 peer-3@2 peer-4@2']);
  });

  it('replaces programs one at a time, and not for a new image of Skep alone', async () => {
    const cluster = await serving(programs());
    expect(await cluster.update('v2')).toMatchObject({ state: 'complete' });
    expect(cluster.batches).toEqual([]);
    expect(await cluster.update('v2', { nodes: 'store' })).toMatchObject({ state: 'complete' });
    expect(cluster.batches).toEqual(['store-2@2', 'store-1@2']);
  });

  it('stops if a program keeps restarting, although it is ready in between', async () => {
    const cluster = await serving(programs());
    cluster.behaviour = ({ image, seconds }) =>
      image === 'v2' && {
        program: {
          state: 'ready',
          starts: Math.ceil(seconds / 4),
          failures: { count: Math.ceil(seconds / 4), lastAgoMs: 0 },
          appliedFaults: [],
          metrics: {},
        },
      };
    const line = JSON.stringify({ time: '2027-01-02T10:00:00Z', message: 'output', line: 'Unknown option' });
    Object.assign(cluster.world.launcher, { logs: async () => `${line}\n`.repeat(99).slice(-4_000) });
    expect(await cluster.update('v2', { nodes: 'store' })).toMatchObject({
      state: 'failed',
      pending: ['store-1@1'],
      log: 'Unknown option',
    });
  });
});

describe('a deployment', () => {
  it('keeps the nodes that an operator has added, until a higher count adopts them', async () => {
    const cluster = await serving({ peers: 2 });
    for (const group of ['others', 'index']) await cluster.api.addNode({ params, body: { group } });
    expect(await cluster.deploy({})).toBeUndefined();
    await cluster.deploy({ peers: 3, bootstrap: 3 });
    expect(await cluster.machines()).toBe(
      'bootstrap-1@1 bootstrap-2@1 bootstrap-3@1 index-1@1 peer-1@1 peer-2@1 peer-3@1',
    );
    await cluster.deploy({ peers: 1 });
    expect(await cluster.machines()).toBe('bootstrap-1@1 index-1@1 peer-1@1');
  });

  it('resizes groups by their shares and their counts', async () => {
    const cluster = await serving({ peers: 2, groups: { half: { count: '50%' } } });
    const groups = async () =>
      (await cluster.world.nodes('bees'))
        .flatMap(({ role, group, moving }) => (moving || role !== 'peer' ? [] : group))
        .join(' ');
    for (const peers of [4, 6]) await cluster.deploy({ peers });
    expect(await groups()).toBe('others half half others half others');
    await cluster.deploy({ peers: 4, groups: { half: { count: 1 } } });
    expect(await groups()).toBe('others half others others');
  });

  it('changes the instance types, unless it leaves that to the operator', async () => {
    const cluster = await serving({ peers: 1, placement: { instanceTypes: ['t4g.small'] } });
    const changes = { placement: { instanceTypes: ['c7g.large'] } };
    expect(await cluster.deploy(changes, { rollingUpdate: 'false' })).toBeUndefined();
    expect(await cluster.outdated()).toEqual(['bootstrap-1', 'peer-1']);
    await cluster.deploy(changes);
    expect((await cluster.world.nodes('bees')).map(({ placement }) => placement?.instanceType)).toEqual([
      'c7g.large',
      'c7g.large',
    ]);
  });

  it('removes and adds nothing with a bad image, so its rollback has only one machine to restore', async () => {
    const cluster = await serving({ bootstrap: 3, peers: 2 });
    cluster.behaviour = ({ image }) => image === 'bad' && 'crash';
    cluster.image = 'bad';
    expect(await cluster.deploy({ peers: 1, index: 1 })).toMatchObject({ state: 'failed' });
    cluster.image = 'v1';
    expect(await cluster.deploy({})).toMatchObject({ state: 'complete' });
    expect(await cluster.machines()).toMatch(
      /^bootstrap-1@1 bootstrap-2@\d bootstrap-3@1 peer-1@1 peer-2@1$/,
    );
  });

  it('fails at a full quota, and fills the refused slot when it is repeated', async () => {
    const cluster = await serving({ peers: 1 });
    cluster.world.launcher.quota = 2;
    cluster.image = 'v2';
    const refused = await cluster.deploy({ peers: 2 });
    expect(refused).toMatchObject({
      done: ['bootstrap-1@2', 'peer-1@2'],
      message: expect.stringContaining('quota is full'),
    });
    cluster.world.launcher.quota = 3;
    expect(await cluster.deploy({ peers: 2 })).toMatchObject({ state: 'complete', done: ['peer-2@2'] });
  });

  it('does not remove the last copy of a torrent', async () => {
    const cluster = await serving({ peers: 2 });
    await cluster.addFilm({ leeches: ['peer-2'] });
    expect(await cluster.deploy({ peers: 1 })).toMatchObject({
      state: 'failed',
      message: expect.stringContaining('last copy'),
    });
    expect(await cluster.machines()).toContain('peer-2@1');
  });

  it('gives programs a new image, and the old one in the rollback', async () => {
    const cluster = await serving(programs());
    const images = async () =>
      (await cluster.world.nodes('bees')).map(({ revision }) => revision?.groupImage);
    await cluster.deploy(programs({ image: 'store:2' }));
    expect(await images()).toEqual(['store:2', 'store:2']);
    await cluster.deploy({});
    expect(await images()).toEqual(['store:1', 'store:1']);
  });

  it('restarts programs in turn for a new command and env', async () => {
    const cluster = await serving(programs({ env: { OLD: 1 } }));
    const changed = { command: 'serve', env: { MODE: 'new' } };
    expect(await cluster.deploy(programs(changed))).toMatchObject({ state: 'complete' });
    expect(cluster.batches).toEqual(['store-2@1', 'store-1@1']);
    expect([...cluster.commands.values()].map(({ command, env }) => ({ command, env }))).toEqual([
      changed,
      changed,
    ]);
    expect(await cluster.outdated()).toEqual([]);
  });

  it('gives a bad env to one program only, and restores that on its machine', async () => {
    const cluster = await serving(programs({ env: { MODE: 'old' } }));
    const modes = () =>
      [...cluster.commands.values()].map(({ env, specVersion }) => [env!.MODE, specVersion]);
    expect(await cluster.deploy(programs({ env: { MODE: 'bad' } }))).toMatchObject({ state: 'failed' });
    expect(await cluster.update('v1')).toMatchObject({ state: 'failed' });
    expect(modes()).toEqual([
      ['old', 1],
      ['bad', 2],
    ]);
    expect(await cluster.deploy({})).toMatchObject({ state: 'complete' });
    expect(modes()).toEqual([
      ['old', 1],
      ['old', 3],
    ]);
    expect(await cluster.machines()).toBe('store-1@1 store-2@1');
  });

  it('does not take a program that has not restarted for an updated one', async () => {
    const cluster = await serving(programs());
    cluster.behaviour = () => ({ program: { state: 'ready', starts: 1, appliedFaults: [], metrics: {} } });
    expect(await cluster.deploy(programs({ command: 'serve' }))).toMatchObject({
      state: 'failed',
      message: expect.stringContaining('has not restarted'),
    });
  });

  it('can leave a restart to the operator', async () => {
    const cluster = await serving(programs());
    await cluster.deploy(programs({ command: 'serve' }), { rollingUpdate: 'false' });
    expect(await cluster.outdated()).toEqual(['store-1', 'store-2']);
    expect(await cluster.update('v1')).toMatchObject({ done: ['store-2@1', 'store-1@1'] });
  });

  it('fails early, and with the log, if the programs of a new cluster keep failing', async () => {
    const cluster = await serving(programs(), ({ seconds }) => ({
      state: 'joined',
      program: {
        state: 'failed',
        starts: seconds,
        failures: { count: seconds, lastAgoMs: 0 },
        appliedFaults: [],
        metrics: {},
      },
    }));
    expect(await cluster.deploy({})).toMatchObject({ state: 'failed', log: 'log of store-1@1' });
  });

  it('does not ask an outdated machine to start an image that it does not have', async () => {
    const cluster = await serving(programs());
    await cluster.deploy(programs({ image: 'store:2' }), { rollingUpdate: 'false' });
    await cluster.pass(1);
    expect(cluster.commands.get('store-1')).toMatchObject({ image: 'store:1' });
  });

  it('does not start again when its request is repeated, and gives way to a later one', async () => {
    const cluster = await serving({ peers: 1 });
    for (const _ of [1, 2])
      expect(await cluster.deploy({ peers: 2 }, { declaredAtMs: 1 })).toMatchObject({ id: 1 });
    await cluster.deploy({}, { declaredAtMs: 2 });
    await expect(cluster.deploy({ peers: 2 }, { declaredAtMs: 1 })).rejects.toThrow('A later deployment');
  });
});
