/** Mixes changes of a group's members with other requests, failing commands, deaths and older stores. The programs play the model in etcd.ts. */
import { isUpdating, type NodeView } from '@skep/contract';
import type { Row } from '@skep/control-api';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { sized } from '../soak/size.ts';
import { etcdSpec, type Trouble, troubles } from './etcd.ts';
import { ignoreRefusal, Lab, params } from './lab.ts';
import type { ModelDisk } from './machine-members.ts';
import { Promises } from './member-promises.ts';
import { type Bug, plant } from './planted-bugs.ts';

const slot = fc.constantFrom('db-1', 'db-2', 'db-3', 'db-4', 'db-5');
const count = fc.constantFrom(3, 1, 5, 2, 4, 0);
const plain = <Kind extends string>(...kinds: Kind[]) => fc.record({ kind: fc.constantFrom(...kinds) });
const onNode = <Kind extends string>(...kinds: Kind[]) =>
  fc.record({ kind: fc.constantFrom(...kinds), slot });
const apply = fc.record({ kind: fc.constant('apply' as const), count, version: fc.constantFrom(1, 1, 1, 2) });
const trouble = fc.record({
  kind: fc.constant('trouble' as const),
  command: fc.constantFrom('join', 'leave', 'leave', 'forget'),
  trouble: fc.constantFrom(...troubles),
  tries: fc.constantFrom(1, 100, 100),
});
const setback = fc.oneof(
  trouble,
  trouble,
  onNode('break'),
  plain('kill the member', 'kill the runner', 'repair'),
  plain('break the checks', 'copy the store'),
  onNode('stop'),
);
const change = fc.oneof(
  apply,
  apply,
  apply,
  onNode('remove', 'empty disk'),
  onNode('empty disk'),
  plain('add', 'restart programs'),
);
const interruption = fc.oneof(
  change,
  onNode('kill', 'force', 'move', 'start'),
  plain('cancel', 'restart'),
  plain('roll back', 'down'),
  plain('restore', 'lose the store', 'older store'),
);
const action = fc.oneof(setback, change, interruption);
type Action = typeof action extends fc.Arbitrary<infer Value> ? Value : never;

/** Each action comes with the seconds before it. A change takes about 5 s for each member. */
const episode = fc.tuple(
  fc.tuple(fc.constantFrom(5, 0, 1, 15, 30), setback),
  fc.tuple(fc.constant(0), change),
  fc.tuple(fc.integer({ min: 0, max: 16 }), interruption),
);
const calmEpisode = fc.tuple(fc.tuple(fc.constantFrom(30, 30, 5, 0), fc.oneof(apply, change)));
const story = fc
  .oneof(
    { weight: 3, arbitrary: fc.array(episode, { minLength: 1, maxLength: 4 }) },
    { weight: 1, arbitrary: fc.array(calmEpisode, { minLength: 1, maxLength: 5 }) },
  )
  .map((episodes): (readonly [number, Action])[] => episodes.flat());

/** Nothing fails in these actions. */
const calmKinds = [
  'apply',
  'roll back',
  'add',
  'remove',
  'empty disk',
  'restart programs',
  'cancel',
  'restart',
  'copy the store',
];

interface Wanted {
  readonly count: number;
  readonly version: number;
}

/** A node that has died several times counts as `crashing` for a while, even if its program is ready. */
const readySlots = (nodes: readonly NodeView[]) =>
  nodes.filter(({ program }) => program?.state === 'ready').map((node) => node.slot);

class Model {
  readonly #lab: Lab;
  /** The specs that the control API has accepted, with the latest one first. */
  readonly #specs: Wanted[] = [];
  /** The disks of the members that Skep has shown as gone. */
  readonly #retired = new Set<ModelDisk>();
  /** The ids of the disks that a request has asked to empty. */
  readonly #givenUp = new Set<string>();
  readonly #troubles = new Map<string, { trouble: Trouble; tries: number }>();
  /** The slots that an operator has added beyond the count. */
  readonly #addedByHand = new Set<string>();
  /** The victim that dies during the next try of a command. */
  #victim: 'kill the member' | 'kill the runner' | undefined;
  readonly #promises: Promises;
  #copyOfStore: readonly Row[] | undefined;

  constructor(lab: Lab) {
    this.#lab = lab;
    this.#promises = new Promises(lab);
    lab.etcd.troubleOf = ({ name }) => {
      const planned = this.#troubles.get(name);
      if (planned === undefined || planned.tries === 0) return undefined;
      planned.tries -= 1;
      return planned.trouble;
    };
    lab.onLaunch = (name) => {
      this.#promises.noteLaunch(lab.living().get(name)!);
      if (this.#retired.has(lab.living().get(name)!.disk!))
        lab.etcd.violations.push(`${name} starts on the disk of its earlier membership`);
    };
  }

  async pass(seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second++) {
      await this.#lab.pass(1);
      await this.#observe();
      this.#check();
      this.#killVictim();
    }
  }

  async #observe(): Promise<void> {
    const { api, etcd, disks, world } = this.#lab;
    const cluster = await api.getCluster({ params }).catch(ignoreRefusal);
    this.#promises.check(cluster?.update);
    const { names = [], change } = cluster?.members?.db ?? {};
    if (names.length === 0) return;
    // A machine that Skep has begun to stop can no longer record the end of the founding.
    const ready = readySlots(cluster!.nodes.filter(({ state }) => state === 'serving'));
    if (names.every((name) => ready.includes(name))) etcd.hasBeenReady = true;
    for (const [id, disk] of disks) {
      const name = world.launcher.volumes.get(id)?.slot;
      if (etcd.isObsolete(disk) && !names.includes(name!) && !change?.includes('`forget`'))
        this.#retired.add(disk);
    }
  }

  #check(): void {
    const { etcd, disks, world } = this.#lab;
    const tries = [...this.#lab.living().values()].flatMap(({ members }) => members.openTry?.member ?? []);
    if (new Set(tries).size > 1) etcd.violations.push(`two changes are open: ${tries.join(' and ')}`);
    for (const [id, disk] of disks) {
      const mayBeDeleted = !etcd.hasData(disk) || (this.#givenUp.has(id) && etcd.isObsolete(disk));
      if (!mayBeDeleted && !world.launcher.volumes.has(id)) etcd.violations.push(`the disk ${id} is lost`);
    }
    if (etcd.violations.length > 0) throw new Error(etcd.violations[0]);
  }

  #killVictim(): void {
    const living = this.#lab.living();
    const runner = living.values().find(({ members }) => members.openTry);
    if (this.#victim === undefined || runner === undefined) return;
    const run = runner.members.openTry!;
    const victim = this.#victim === 'kill the runner' ? runner : living.get(run.member);
    // The runner dies after the effect of its command, and before its report.
    if (victim === runner) this.#lab.etcd.run(runner, run);
    if (victim) this.#promises.excuse(victim.slot);
    if (victim) this.#lab.world.launcher.crash(victim.agent.launched.machine);
    this.#victim = undefined;
  }

  async apply(wanted: Wanted, isRollback = false): Promise<void> {
    const body = etcdSpec({
      count: wanted.count,
      ready: { command: `check ${wanted.version}`, within: '20s' },
    });
    const { plan } = await this.#lab.api.applySpec({ params, query: { isRollback: `${isRollback}` }, body });
    this.#promises.notePlan(plan);
    if (wanted.count === 0) this.#promises.allowOutage();
    this.#specs.unshift(wanted);
  }

  async perform(step: Action): Promise<unknown> {
    const lab = this.#lab;
    const { api, world } = lab;
    this.#promises.notePlan();
    this.#promises.isCalm &&= calmKinds.includes(step.kind);
    if ('slot' in step && ['kill', 'stop', 'force', 'break'].includes(step.kind))
      this.#promises.excuse(step.slot);
    if (['down', 'restore', 'lose the store', 'older store'].includes(step.kind))
      this.#promises.allowOutage();
    switch (step.kind) {
      case 'apply':
        return this.apply(step);
      case 'roll back':
        return this.apply(this.#specs[1] ?? this.#specs[0]!, true);
      case 'cancel':
        await api.cancelUpdate({ params }).catch(ignoreRefusal);
        return api.cancelOperations({ params });
      case 'add':
        return this.#addedByHand.add((await api.addNode({ params, body: { group: 'db' } })).slot);
      case 'down':
        return api.deleteCluster({ params });
      case 'remove':
        return api.removeNode({ params: { ...params, slot: step.slot } });
      case 'empty disk':
        await api.startUpdate({ params, body: { nodes: step.slot, emptyDisk: true } });
        for (const { id, slot: name, assignment } of world.launcher.volumes.values())
          if (name === step.slot && !assignment) this.#givenUp.add(id);
        return undefined;
      case 'kill':
        return api.killNode({ params: { ...params, slot: step.slot } });
      case 'stop':
        return api.stopNode({ params: { ...params, slot: step.slot } });
      case 'start':
        return api.startNode({ params: { ...params, slot: step.slot } });
      case 'force':
        return api.redeployNode({ params: { ...params, slot: step.slot } });
      case 'restart programs':
        return api.restartNodes({ params, body: { nodes: 'db' } });
      case 'move':
        return this.#move(step.slot);
      case 'restore':
        return this.#restore();
      case 'break the checks':
        lab.etcd.brokenChecks = [`check ${this.#specs[0]!.version}`];
        return this.pass(8);
      case 'copy the store':
        return this.#copyStore();
      case 'older store':
        return this.#copyOfStore && lab.restoreStore(this.#copyOfStore);
      case 'lose the store':
        return lab.restoreStore([]);
      case 'break':
        lab.etcd.broken = [step.slot];
        return undefined;
      case 'kill the member':
      case 'kill the runner':
        this.#victim = step.kind;
        return undefined;
      case 'repair':
        return this.#repair();
      case 'restart':
        return world.restart(1_000);
      case 'trouble':
        return this.#troubles.set(step.command, { ...step });
    }
  }

  /** An empty disk needs a quorum of the others, so an operator gives it only to one of three ready members. */
  async #move(name: string): Promise<void> {
    if (!(await this.#isAtRest()) || this.#lab.etcd.names.length < 3) return;
    await this.#lab.api.restoreNodes({ params, body: { nodes: [{ slot: name, from: null }], start: true } });
  }

  /** The model of etcd has no past, so each node gets its own disk again. */
  async #restore(): Promise<void> {
    const { api } = this.#lab;
    const disks = await api.listDisks({});
    const nodes = disks.filter(({ state }) => state === 'in-use').map(({ slot, id }) => ({ slot, from: id }));
    if (await this.#isAtRest()) await api.restoreNodes({ params, body: { nodes, start: true } });
  }

  async #copyStore(): Promise<void> {
    if (await this.#isAtRest()) this.#copyOfStore = await this.#lab.world.store.list('');
  }

  async #isAtRest(): Promise<boolean> {
    const { nodes, update, members } = await this.#lab.api.getCluster({ params });
    const isReady = nodes.length > 0 && readySlots(nodes).length === nodes.length;
    return isReady && !isUpdating(update) && members?.db?.change === undefined;
  }

  #repair(): void {
    this.#lab.etcd.brokenChecks = [];
    this.#troubles.clear();
    this.#victim = undefined;
    this.#lab.etcd.broken = [];
  }

  /** Ends the trouble. An apply may still fail for an earlier cause, so it is repeated. */
  async converge(wanted: Wanted): Promise<void> {
    const { api } = this.#lab;
    this.#repair();
    let problem: string | undefined;
    for (let attempt = 0; attempt < 3; attempt++) {
      await this.#startAll();
      await this.apply(wanted).catch(ignoreRefusal);
      await this.pass(10);
      await this.#startAll();
      for (let second = 0; second < 1_000 && (await this.#isUpdating()); second += 5) await this.pass(5);
      problem = await this.#difference(wanted);
      if (problem === undefined) return;
    }
    const update = await api.getUpdate({ params }).catch(ignoreRefusal);
    throw new Error(`The group does not converge: ${problem} Its update says: ${update?.message}`);
  }

  async #startAll(): Promise<void> {
    const { api } = this.#lab;
    for (const { slot, stop } of (await api.listNodes({ params }).catch(ignoreRefusal)) ?? [])
      if (stop) await api.startNode({ params: { ...params, slot } }).catch(ignoreRefusal);
  }

  async #isUpdating(): Promise<boolean> {
    return isUpdating(await this.#lab.api.getUpdate({ params }).catch(ignoreRefusal));
  }

  async #difference(wanted: Wanted): Promise<string | undefined> {
    const { api, etcd } = this.#lab;
    const cluster = await api.getCluster({ params }).catch(ignoreRefusal);
    const update = await api.getUpdate({ params }).catch(ignoreRefusal);
    if (cluster === undefined) return 'It has no cluster.';
    if (update && update.state !== 'complete') return `Its update is ${update.state}.`;
    const { names, change } = cluster.members!.db!;
    if (change !== undefined) return change;
    const counted = Array.from({ length: wanted.count }, (_, index) => `db-${index + 1}`);
    const byHand = names.filter((name) => this.#addedByHand.has(name));
    const expected = [...new Set([...counted, ...byHand])].sort().join(' ');
    const lists = {
      'The members in Skep': names,
      'The members in etcd': etcd.names,
      'The nodes': cluster.nodes.map((node) => node.slot),
      'The ready nodes': readySlots(cluster.nodes),
    };
    const wrong = Object.entries(lists).find(([, list]) => list.toSorted().join(' ') !== expected);
    return wrong && `${wrong[0]} are ${wrong[1].join(' ')}, and not ${expected}.`;
  }
}

/** After an older store, a launch waits until the machine that the store has lost has given up the disk. */
const waitsForUnlisted = /the store does not list|still has the disk of/;

const firstCount = fc.constantFrom(3, 1, 5);
const lastCount = fc.constantFrom(3, 1, 5, 2);
const keepsOneQuorum = (bug?: Bug) =>
  fc.asyncProperty(firstCount, story, lastCount, async (first, steps, last) => {
    const lab = await Lab.open();
    try {
      if (bug) plant(lab, bug);
      const model = new Model(lab);
      await model.apply({ count: first, version: 1 });
      for (const [seconds, step] of steps) {
        await model.pass(seconds);
        await model.perform(step).catch(ignoreRefusal);
      }
      await model.pass(5);
      await model.converge({ count: last, version: 1 });
      expect(lab.world.errors.filter((error) => !waitsForUnlisted.test(error))).toEqual([]);
    } finally {
      await lab.close();
    }
  });

it('a group keeps one quorum through any changes of its members', () =>
  fc.assert(keepsOneQuorum(), { numRuns: sized(15, 50) }));

it('stops no member without `leave` while the only node that stays waits for an empty disk', () => {
  const steps = [
    [1, { kind: 'break the checks' }],
    [30, { kind: 'empty disk', slot: 'db-1' }],
    [16, { kind: 'roll back' }],
  ] as const;
  return fc.assert(keepsOneQuorum(), { numRuns: 1, examples: [[3, [...steps], 1]], endOnFailure: true });
});

const ignoreLimit: Bug = ({ update }) => {
  if (update && !update.request) Object.assign(update, { request: { maxUnavailable: '100%' } });
};
const takeRequestsForDeaths: Bug = ({ redeployments }) => {
  if (redeployments?.cause === 'operator') Object.assign(redeployments, { cause: 'silence' });
};
/** A member that returns after a pause then passes `leave` and `join`. */
const doubtReturningMembers: Bug = ({ slots, about }) => {
  if (slots && about && slots.batch > 0 && slots.numberInGroup === 3)
    Object.assign(slots, { departure: { kind: 'renew', isEmpty: true } });
};

/** A search needs hundreds of stories for some of these bugs, so each gets the same one: a new version, and a pause at each size. */
const sizes = ([3, 0, 3, 1, 0, 3] as const).map(
  (size) => [45, { kind: 'apply', count: size, version: 2 }] as const,
);

it.each([
  ['an update ignores maxUnavailable', ignoreLimit, 'goes down while'],
  ['an update takes a planned replacement for a death', takeRequestsForDeaths, 'failed without a cause'],
  ['a member returns with an empty disk', doubtReturningMembers, 'another disk than the plan'],
])('finds the planted bug that %s', async (_, bug, promise) => {
  const { errorInstance } = await fc.check(keepsOneQuorum(bug), {
    numRuns: 1,
    examples: [[3, sizes, 3]],
    endOnFailure: true,
  });
  expect(String(errorInstance)).toContain(promise);
});
